package import StellarCore

/// Which app settings a daemon can read. Nodes announce their level in gossip.
///
/// Every node reads every app, to route its traffic. So a setting may be stored only when all nodes have its level.
package enum FeatureLevel {
    /// A service setting that the nodes below a level cannot read.
    package struct Setting: Sendable {
        var name: String
        var level: UInt32
        var isUsed: @Sendable (Service) -> Bool
    }

    /// Version 0.6 has level 1. A release that adds ``settings`` raises it by one.
    package static let current: UInt32 = 1

    /// The settings that were added after level 1.
    package static let settings: [Setting] = []

    /// Explains why a node could not read an app; nil if all of them can.
    package static func objection(to app: App, among nodes: [NodeView], settings: [Setting] = settings) -> String? {
        for service in app.services {
            for setting in settings where setting.isUsed(service) {
                guard let node = nodes.first(where: { $0.featureLevel ?? current < setting.level }) else { continue }
                return
                    "\(app.name).\(service.name) uses \(setting.name), but the version of Stellar on \(node.id) is too old "
                    + "for that; upgrade all nodes first: \(Remedy("cluster", "upgrade"))"
            }
        }
        return nil
    }
}

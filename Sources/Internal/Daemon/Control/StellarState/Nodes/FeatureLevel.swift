package import StellarCore

/// Which app settings and records a daemon understands. Nodes announce their level in gossip, and store it
/// in ``NodeInfo`` for the time that they are offline.
///
/// Every node reads every app, to route its traffic. So a setting may be stored only when all nodes have its level.
package enum FeatureLevel {
    /// The level of version 0.6.
    static let first: UInt32 = 1

    /// Version 0.7 has level 2. A release that adds something that older nodes would mishandle raises it by one.
    package static let current: UInt32 = 2

    /// The settings that were added after level 1. A member of a nested object states its level in its row.
    package static let settings: [AddedSetting] =
        [
            AddedSetting(name: "keep_logs (the logging driver none)", level: 2) { !$0.keepsLogs }
        ] + AddedSetting.nestedFields

    /// Explains why a node could not read an app; nil if all of them can.
    package static func objection(to app: App, among nodes: [NodeView], settings: [AddedSetting] = settings) -> String?
    {
        for service in app.services {
            for setting in settings where setting.isUsed(service) {
                let use: String = "\(app.name).\(service.name) uses \(setting.name)"
                if let objection = objection(to: use, needing: setting.level, among: nodes) { return objection }
            }
        }
        return nil
    }

    /// Names the first of `nodes` that is too old for something; nil if none is.
    ///
    /// - Parameter use: A clause that says what needs the level, such as `shop.web uses tty`.
    package static func objection(to use: String, needing level: UInt32, among nodes: [NodeView]) -> String? {
        nodes.first { $0.featureLevel ?? current < level }.map {
            "\(use), but the version of Stellar on \($0.id) is too old for that; upgrade all nodes first: \(Remedy("cluster", "upgrade"))"
        }
    }
}

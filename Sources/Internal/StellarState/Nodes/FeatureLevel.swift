package import StellarCore

/// Which app settings a daemon can read. Nodes announce their level in gossip, and version 0.4.0 has level 0.
///
/// Every node reads every app, to route its traffic. So a setting may be stored only when all nodes have its level.
package enum FeatureLevel {
    package static let current: UInt32 = 1

    /// Whether all of these nodes have level 1: they merge amendments and choices, and keep apps in their groups.
    package static func hasLevelOne(among nodes: [NodeView]) -> Bool {
        nodes.allSatisfy { $0.featureLevel ?? current >= 1 }
    }

    /// Explains why a node could not read an app; nil if all of them can.
    package static func objection(to app: App, among nodes: [NodeView]) -> String? {
        for service in app.services {
            for setting in settings(of: service) where setting.isUsed {
                guard let node = nodes.first(where: { $0.featureLevel ?? current < setting.level }) else { continue }
                return
                    "\(app.name).\(service.name) uses \(setting.name), but the version of Stellar on \(node.id) is too old "
                    + "for that; upgrade all nodes first: sctl cluster upgrade"
            }
        }
        return nil
    }

    private static func settings(of service: Service) -> [(name: String, level: UInt32, isUsed: Bool)] {
        let hasVolume = service.volumes.contains { !$0.isOfImage }
        return [
            ("backup.replaces", 1, service.backup.commands?.replaces != nil),
            ("standby.start_alone_after", 1, service.standby?.startAloneAfter != nil),
            ("a GPU or another CDI device", 1, service.devices.contains(where: \.isCDI)),
            ("a secret with uid 0", 1, service.secrets.contains { $0.uid == 0 }),
            ("backup_exclude", 1, !service.backupExclusions.isEmpty),
            ("start_first with a volume", 1, hasVolume && service.update.order == .startFirst),
        ]
    }
}

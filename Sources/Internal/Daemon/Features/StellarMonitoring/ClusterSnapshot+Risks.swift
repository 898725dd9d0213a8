package import StellarAPI
import StellarCore
import StellarPlanning
import StellarState
import SwiftProtobuf

extension ClusterSnapshot {
    /// The services and volumes that would not survive the failure of a single node.
    package var risks: [MonitorRisk] { services.compactMap(risk) + volumes.compactMap { risk($0.report) } }

    /// What the loss of all nodes would mean. It names no node.
    package var totalLossRisk: MonitorRisk {
        .with {
            $0.subject = "cluster"
            $0.effect = backups?.lastSuccess == nil || backups?.outcomes[.damage] != nil ? "lost" : "stale"
            $0.detail =
                backups.map { [$0.problem(now: now), $0.summary(now: now)].compactMap(\.self).joined(separator: " ") }
                ?? "Nightly backups are off. Turn them on with: \(Remedy("backups", "setup", "URL"))"
        }
    }

    /// A service is at risk if all of its running replicas are on one node.
    private func risk(_ service: ServiceState) -> MonitorRisk? {
        let homes = Set(service.replicas.filter { [.ready, .crashing].contains($0.condition) }.map(\.node))
        guard homes.count == 1, let home = homes.first else { return nil }
        let obstacle = obstacleToMoving(service.spec, in: service.group, from: home)
        return .with {
            $0.node = home
            $0.subject = service.name
            $0.effect = obstacle == nil ? "interrupted" : "down"
            $0.detail =
                obstacle.map { "It cannot be rescheduled, because \($0)." }
                ?? "It is rescheduled after \(GoDuration.format(service.spec.lostAfter)) if another node has room."
        }
    }

    private func obstacleToMoving(_ service: Service, in group: String?, from home: String) -> String? {
        let others = nodes.filter { $0.isUp && $0.name != home }
        if let reason = service.reasonToStay { return reason }
        if service.lostAfter == .zero { return "lost_after turns rescheduling off" }
        if others.allSatisfy(\.isDraining) { return "there is no other node" }
        if let group, others.allSatisfy({ $0.isDraining || $0.group != group }) {
            return "the group \(group) has no other node"
        }
        return service.runsOnce && others.count * 2 <= nodes.count ? "it needs a majority of the nodes" : nil
    }

    private func risk(_ volume: VolumeReport) -> MonitorRisk? {
        guard volume.primary?.hasData == true, let primary = volume.primary?.node else { return nil }
        let up = Set(nodes.filter(\.isUp).map(\.name))
        let copies = volume.copies.filter { up.contains($0.node) }
        var risk = MonitorRisk()
        risk.subject = "\(volume.volume)"
        risk.effect = volume.backup == nil ? "lost" : "stale"
        let restore = volume.backup.map {
            " You can restore its backup (\(RelativeTime.format(.seconds(min(max(now &- $0.time, 1), 1 << 32)))) old)."
        }
        guard up.contains(primary) else {
            guard copies.count == 1 else { return nil }
            risk.node = copies[0].node
            risk.detail = "This is the only reachable copy, because \(primary) is down." + (restore ?? "")
            return risk
        }
        risk.node = primary
        if let copy = copies.first {
            risk.effect = "stale"
            risk.detail = "You can promote \(VolumeReport.describe(copy, now: now))."
        } else {
            risk.detail =
                "No other live node has a copy." + (restore ?? " Give its service a standby copy, or back it up.")
        }
        return risk
    }
}

package import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Chooses the node for an export, an import or an upload of files. That node runs the same checks again.
extension VolumeCommands {
    /// The volume that a name stands for, and the node of its primary. Throws unless that primary is usable.
    package func primary(named name: String) async throws -> (volume: VolumeID, node: String) {
        let report = try await finder.report(named: name)
        guard report.condition == .ready, let home = report.primary?.node else {
            throw AppError(.unavailable, report.problem(now: context.clock.unixSeconds) ?? "")
        }
        return (report.volume, home)
    }

    /// The volume that a name stands for, and the node whose data a backup reads.
    ///
    /// - Parameter node: nil is the primary's node. A backup never falls back to a copy by itself.
    package func backupSource(_ name: String, on node: String?) async throws -> (volume: VolumeID, node: String) {
        let report = try await finder.report(named: name)
        if let node { return (report.volume, node) }
        guard report.condition == .ready, let home = report.primary?.node else {
            let copy = report.others.first.map {
                ". To back up \(VolumeReport.describe($0, now: context.clock.unixSeconds)), add --node \($0.node)"
            }
            throw AppError(.failedPrecondition, (report.problem(now: context.clock.unixSeconds) ?? "") + (copy ?? ""))
        }
        return (report.volume, home)
    }

    /// The volume that a name stands for, and the node that a restore writes to.
    ///
    /// - Parameter node: nil is the primary's node. Another node is allowed only if there is no usable primary.
    package func restoreTarget(_ name: String, on node: String?) async throws -> (volume: VolumeID, node: String) {
        let report = try await finder.report(named: name)
        let volume = report.volume
        let home = report.primary?.node ?? ""
        if let node, node != home { try await finder.checkSite(of: volume, allows: node, isRestore: true) }
        switch report.condition {
        case .ready:
            guard node ?? home == home else {
                throw AppError(
                    .failedPrecondition,
                    "the primary of volume \(volume) is on \(home). Restore it there, or move it first: "
                        + "\(Remedy("volumes", "move", volume, "--to", node ?? ""))"
                )
            }
            try finder.checkUnused(volume)
            return (volume, home)
        case .missing: return (volume, node ?? home)
        case .unreachable, .conflict:
            if let node { return (volume, node) }
            let reason = home.isEmpty ? "has several primaries" : "is on \(home), which is unreachable"
            throw AppError(.failedPrecondition, "volume \(volume) \(reason). Choose the node to restore to with --node")
        case .deleted:
            throw AppError(
                .notFound,
                "volume \(volume) was deleted. Create it first: \(Remedy("volumes", "create", volume))"
            )
        }
    }
}

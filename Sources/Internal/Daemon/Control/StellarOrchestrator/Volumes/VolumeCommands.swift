package import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// The `sctl volumes` commands. They check the request against the whole cluster, and pass it to the node that has the data.
///
/// A `name` is a volume, or an app, service or replica, which stands for its volumes. All methods throw ``AppError``.
package struct VolumeCommands: Sendable {
    /// The result of a command.
    package struct Outcome: Sendable, Hashable {
        package var volumes: [VolumeID]
        /// The node that has the volumes' data after the command.
        package var node: String
        /// Warnings and hints for the user.
        package var notes: [String] = []
    }

    let context: OrchestratorContext
    let requester: Requester

    var finder: VolumeFinder { VolumeFinder(context: context, requester: requester) }
    var dispatcher: VolumeDispatcher { VolumeDispatcher(context: context, requester: requester) }

    /// Creates an empty volume named `name` on `node`, or on this node if `node` is nil.
    package func create(_ name: String, on node: String?) async throws -> Outcome {
        let volume = try Self.newName(name)
        try finder.checkAccess(to: [volume])
        await context.witnesses.catchUp(volume.app)
        try await finder.checkSite(of: volume, allows: node ?? context.node.id)
        try await dispatcher.perform(.create, [volume], on: node ?? context.node.id) { _ in }
        return Outcome(volumes: [volume], node: node ?? context.node.id)
    }

    /// Renames a volume that no replica is using.
    ///
    /// - Parameter newName: a full name in the same app, or just its last part for a shared volume.
    package func rename(_ name: String, to newName: String) async throws -> Outcome {
        let report = try await finder.report(named: name)
        let target = VolumeID(newName).flatMap { $0.isOfImage ? $0 : nil }
        let renamed = try target ?? Self.newName(newName.contains(".") ? newName : "\(report.volume.app).\(newName)")
        guard renamed.app == report.volume.app else {
            throw AppError(
                .invalidArgument,
                "cannot rename a volume into another app; use \(Remedy("volumes", "export")) and import"
            )
        }
        guard report.condition == .ready, let node = report.primary?.node else {
            throw AppError(.failedPrecondition, report.problem(now: context.clock.unixSeconds) ?? "")
        }
        try finder.checkUnused(report.volume)
        try await dispatcher.perform(.rename(to: renamed), [report.volume], on: node) { _ in }
        return Outcome(volumes: [renamed], node: node)
    }

    /// Moves a volume's data to the trash.
    ///
    /// - Parameter others: More volumes of the same app. Each node gets one request for all of them.
    /// - Parameter node: nil deletes the volume with all of its copies. Otherwise only that node's copy or diverged data is deleted.
    /// - Parameter isPermanent: whether the user has agreed to lose the data. Otherwise the trash must have room for it.
    /// - Returns: one outcome for each node.
    package func delete(
        _ name: String,
        and others: [String] = [],
        on node: String?,
        isPermanent: Bool = false
    ) async throws -> [Outcome] {
        let reports: [VolumeReport] = try await reports(deleting: name, and: others)
        var (deleted, tombstones): ([(node: String, volume: VolumeID)], [VolumeClaim]) = ([], [])
        // The primaries go first, so that a failure never leaves a volume without its copies.
        var (primaries, copies): ([String: [VolumeID]], [String: [VolumeID]]) = ([:], [:])
        for report in reports {
            for holder in try nodes(deleting: report, on: node) {
                deleted.append((holder, report.volume))
                guard let home = report.primary, home.node == holder else {
                    copies[holder, default: []].append(report.volume)
                    continue
                }
                if node == nil, report.isOnForgottenNode {
                    // A node that was removed with `sctl node remove` cannot record the deletion, so this node does.
                    tombstones.append(
                        VolumeClaim(
                            volume: report.volume,
                            id: home.id,
                            epoch: home.epoch &+ 1,
                            generation: 1,
                            node: nil
                        )
                    )
                } else {
                    primaries[holder, default: []].append(report.volume)
                }
            }
        }
        let steps: [(key: String, value: [VolumeID])] = [primaries, copies].flatMap { $0.sorted { $0.key < $1.key } }
        for (holder, _) in steps { _ = try await context.availableNode(holder) }
        if !tombstones.isEmpty {
            do { try await context.store.write(tombstones.map(\.write)) } catch { throw AppError(of: error) }
            context.cache.refresh(reports[0].volume.app)
        }
        for (holder, volumes) in steps {
            try await dispatcher.perform(.delete(isPermanent: isPermanent), volumes, on: holder) { _ in }
        }
        var seen: Set<String> = []
        return deleted.map(\.node).filter { seen.insert($0).inserted }.map { holder in
            Outcome(volumes: deleted.filter { $0.node == holder }.map(\.volume), node: holder)
        }
    }

    private func reports(deleting name: String, and others: [String]) async throws -> [VolumeReport] {
        let first: VolumeReport = try await finder.report(named: name)
        guard first.volume.description == name else {
            throw AppError(.invalidArgument, "specify the full name of the volume to delete: \(first.volume)")
        }
        guard !others.isEmpty else { return [first] }
        let names: Set<String> = Set(others).subtracting([name])
        let all: [VolumeReport] = context.cache.volumeReports(of: first.volume.app, nodes: await context.nodes())
        let more: [VolumeReport] = all.filter { names.contains($0.volume.description) }
        guard more.count == names.count, more.count < VolumeRequest.maximumVolumes else {
            let limit: Int = VolumeRequest.maximumVolumes
            throw AppError(
                .invalidArgument,
                "name up to \(limit) existing volumes of \(first.volume.app), by their full names"
            )
        }
        try finder.checkAccess(to: more.map(\.volume))
        return [first] + more
    }

    /// The nodes whose data a delete moves to the trash. Throws if the delete is not allowed.
    func nodes(deleting report: VolumeReport, on node: String?) throws -> [String] {
        let volume = report.volume
        if node == nil, report.condition == .conflict {
            throw AppError(.failedPrecondition, report.problem(now: context.clock.unixSeconds) ?? "")
        }
        let home = report.primary?.node
        // The primary's node may have lost the primary, and hold only a copy or diverged data. That can be deleted.
        if let node, node == home, !report.others.contains(where: { $0.node == node }) {
            throw AppError(
                .failedPrecondition,
                "\(node) has the primary of volume \(volume), not a copy. To see which nodes have copies: \(Remedy("volumes", "list", volume))"
            )
        }
        if node == nil { try finder.checkUnused(volume) }
        return node.map { [$0] } ?? [home].compactMap { $0 } + report.others.map(\.node).filter { $0 != home }
    }

    private static func newName(_ name: String) throws -> VolumeID {
        guard let volume = VolumeID(name), !volume.isOfImage else {
            throw AppError(
                .invalidArgument,
                "invalid volume name \"\(name)\": write it as APP.VOLUME, with letters, digits and hyphens. "
                    + "For a Compose volume, replace underscores with hyphens"
            )
        }
        return volume
    }
}

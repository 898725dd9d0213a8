import StellarCore
import StellarPlanning
import StellarState

extension VolumeCommands {
    /// Permanently deletes a volume and its data in the trash. The space is free when this returns.
    ///
    /// - Parameters:
    ///   - node: Limits the command to one node's data.
    ///   - isTrashOnly: Keeps the volume and its copies.
    ///   - isConfirmed: If false, only throws an error that says what would be deleted.
    /// - Returns: The nodes that had data.
    package func purge(_ name: String, on node: String?, isTrashOnly: Bool, isConfirmed: Bool) async throws -> [String]
    {
        guard let volume = VolumeID(name) else {
            throw AppError(.invalidArgument, "specify the full name of the volume to delete, such as shop.data")
        }
        try finder.checkAccess(to: [volume])
        await context.witnesses.catchUp(volume.app)
        let trash = context.store.trashedVolumes().filter {
            $0.item.status.volume == volume && node ?? $0.node == $0.node
        }
        let alternative = trash.isEmpty ? "" : ". To delete only its data in the trash, add --trash-only"
        let holders: [String]
        do {
            holders = isTrashOnly ? [] : try await nodes(deleting: volume, on: node)
        } catch let error as AppError {
            throw AppError(error.code, error.message + alternative)
        }
        let nodes = Set(holders + trash.map(\.node)).sorted()
        guard !nodes.isEmpty else {
            throw AppError(
                .notFound,
                "no matching data for \"\(name)\" (see: \(Remedy("volumes", "list", "--trash", "--all-apps")))"
            )
        }
        guard isConfirmed else {
            var parts = trash.map {
                "the data on \($0.node) that was \($0.item.reason.rawValue) at \(WallClock.rfc3339($0.item.time))"
            }
            if !holders.isEmpty { parts.insert("its current data on \(holders.joined(separator: " and "))", at: 0) }
            let backup = context.store.lastBackup(of: volume).map { "You can still restore \($0)" }
            throw AppError(
                .failedPrecondition,
                "nothing was changed, because this permanently deletes data of volume \(volume): "
                    + "\(parts.joined(separator: "; ")). \(backup ?? "No backup of the volume is known")"
                    + "\(holders.isEmpty ? "" : alternative). To continue, add --yes"
            )
        }
        if !holders.isEmpty { _ = try await delete(name, on: node, isPermanent: true) }
        try await emptyTrash(of: volume, on: nodes)
        return nodes
    }

    /// Returns no nodes if the data has been deleted already.
    private func nodes(deleting volume: VolumeID, on node: String?) async throws -> [String] {
        let reports = context.cache.volumeReports(of: volume.app, nodes: await context.nodes())
        guard let report = reports.first(where: { $0.volume == volume }) else { return [] }
        let hasData = report.holders.contains { node ?? $0.node == $0.node }
        return hasData || node == nil && report.condition != .deleted ? try nodes(deleting: report, on: node) : []
    }

    /// A node that fails does not keep the others from freeing their space.
    private func emptyTrash(of volume: VolumeID, on nodes: [String]) async throws {
        let available = await context.nodes().availableIDs
        var failures: [AppError] = []
        for node in nodes where available.contains(node) || !context.store.isForgotten(node) {
            do {
                try await dispatcher.perform(.purge, [volume], on: node) { _ in }
            } catch let error as AppError {
                failures.append(AppError(error.code, "\(node) (\(error.message))"))
            }
        }
        guard let first = failures.first else { return }
        throw AppError(
            first.code,
            "the trash still has data of volume \(volume) on \(failures.map(\.message).joined(separator: " and ")). "
                + "To try again: \(Remedy("volumes", "delete", volume, "--purge", "--trash-only"))"
        )
    }
}

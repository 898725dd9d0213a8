package import StellarAPI
public import StellarCore
import SwiftProtobuf

/// The result of a change to volumes.
public struct VolumeChange: Sendable, Hashable {
    /// The full names of the volumes.
    public let volumes: [String]
    /// The node that has the data now. After a deletion: each node that had it.
    public let nodes: [String]
    /// Warnings and advice for the user.
    public let notes: [String]

    package init(_ outcome: VolumeOutcome) {
        volumes = outcome.volumes
        nodes = outcome.nodes
        notes = outcome.notes
    }
}

/// The progress of a volume's copy or move.
public struct VolumeTransfer: Sendable, Hashable {
    /// The current step.
    public let step: VolumeStep
    /// The volume's full name; nil if the step is not about one volume.
    public let volume: String?
    /// The bytes sent so far in this step, or for `copied`, the size of the volume.
    public let sentBytes: UInt64
}

// A call that can lose data is refused with the code `failedPrecondition` until it is confirmed. The error says what would
// be lost, and so is the plan of the change.
extension ClusterClient {
    /// Receives the progress of a copy or a move, one event at a time and in order.
    public typealias TransferProgress = @Sendable (VolumeTransfer) async -> Void

    /// Creates an empty volume, `APP.VOLUME`, on a node or on the connected one. A deploy creates its volumes by itself.
    @discardableResult
    public func createVolume(_ volume: String, on node: String? = nil) async throws -> VolumeChange {
        VolumeChange(try await call(timeout: Self.queryTimeout) { try await $0.volumes.create(volume, on: node ?? "") })
    }

    /// Gives a volume that no replica is using another name in the same app.
    @discardableResult
    public func renameVolume(_ volume: String, to newName: String) async throws -> VolumeChange {
        VolumeChange(
            try await call { try await $0.volumes.rename(.with { ($0.name, $0.newName) = (volume, newName) }) }
        )
    }

    /// Moves a volume and its copies to the trash, or only one node's copy. The trash keeps data for a day if space allows.
    @discardableResult
    public func deleteVolume(_ volume: String, on node: String? = nil) async throws -> VolumeChange {
        VolumeChange(try await call { try await $0.volumes.delete(volume, on: node ?? "") })
    }

    /// Moves volumes to the trash, with one call for each app unless that fails.
    ///
    /// - Returns: The error for each volume that is left.
    package func deleteVolumes(_ volumes: [String]) async throws -> [(volume: String, error: StellarError)] {
        let apps: [String: [String]] = Dictionary(grouping: Set(volumes).sorted()) { VolumeID($0)?.app ?? "" }
        let deleted: [[String]] = try await concurrently(apps.keys.sorted()) { app in
            guard let own = apps[app]?.prefix(1000), own.count > 1 else { return [] }
            let request: VolumeDeleteRequest = .with { ($0.name, $0.others) = (own[0], Array(own.dropFirst())) }
            return (try? await self.call { try await $0.volumes.delete(request) })?.volumes ?? []
        }
        return try await concurrently(Set(volumes).subtracting(deleted.joined()).sorted()) { volume in
            do {
                try await self.deleteVolume(volume)
                return nil
            } catch let error as StellarError {
                // The first call may have deleted it before it failed.
                return error.code == .notFound ? nil : (volume: volume, error: error)
            }
        }
        .compactMap(\.self)
    }

    /// Permanently deletes a volume and its data in the trash, on all nodes or on one. This needs the `admin` role.
    ///
    /// - Throws: `StellarError` with the code `failedPrecondition`, which lists the data, unless `acceptingDataLoss` is true.
    @discardableResult
    public func purgeVolume(
        _ volume: String,
        on node: String? = nil,
        trashOnly: Bool = false,
        acceptingDataLoss: Bool
    ) async throws -> VolumeChange {
        var request = VolumePurgeRequest()
        request.name = volume
        request.node = node ?? ""
        request.trashOnly = trashOnly
        request.confirmed = acceptingDataLoss
        return VolumeChange(try await call { try await $0.volumes.purge(request) })
    }

    /// Makes data in the trash the volume's primary: the newest, or a ``TrashedVolume/item``.
    ///
    /// - Throws: `StellarError` with the code `failedPrecondition` if that replaces data, or the item was not the last
    ///   primary, unless `acceptingDataLoss` is true.
    @discardableResult
    public func undeleteVolume(
        _ volume: String,
        item: String? = nil,
        acceptingDataLoss: Bool = false
    ) async throws -> VolumeChange {
        var request = VolumeUndeleteRequest()
        request.name = volume
        request.item = item ?? ""
        request.confirmed = acceptingDataLoss
        return VolumeChange(try await call { try await $0.volumes.undelete(request) })
    }

    /// Makes a standby copy the primary: the one on a node, or the newest that is reachable.
    ///
    /// - Throws: `StellarError` with the code `failedPrecondition`, which says what would be lost, unless `acceptingDataLoss` is true.
    @discardableResult
    public func promoteVolume(
        _ volume: String,
        on node: String? = nil,
        acceptingDataLoss: Bool
    ) async throws -> VolumeChange {
        let request = VolumeReplaceRequest.with {
            ($0.name, $0.node, $0.confirmed) = (volume, node ?? "", acceptingDataLoss)
        }
        return VolumeChange(try await call { try await $0.volumes.promote(request) })
    }

    /// Replaces a volume with an empty one, on a node or on its current one.
    ///
    /// - Throws: `StellarError` with the code `failedPrecondition`, which says what would be lost, unless `acceptingDataLoss` is true.
    @discardableResult
    public func resetVolume(
        _ volume: String,
        on node: String? = nil,
        acceptingDataLoss: Bool
    ) async throws -> VolumeChange {
        let request = VolumeReplaceRequest.with {
            ($0.name, $0.node, $0.confirmed) = (volume, node ?? "", acceptingDataLoss)
        }
        return VolumeChange(try await call { try await $0.volumes.reset(request) })
    }

    /// Creates or updates a crash-consistent copy of a volume on another node. Its replicas keep running.
    @discardableResult
    public func copyVolume(
        _ volume: String,
        to node: String,
        progress: @escaping TransferProgress = { _ in }
    ) async throws -> VolumeChange {
        try await transfer(.with { ($0.name, $0.node) = (volume, node) }, progress) { try await $0.copy($1, $2) }
    }

    /// Moves a volume and its replicas, which stop while the last changes are sent. Cancelling the task cancels the move.
    ///
    /// - Parameters:
    ///   - volume: The volume, or the app, service or replica that uses it. Volumes that must share a node move together.
    ///   - node: The new node; nil lets the scheduler choose.
    ///   - acceptingRisks: Whether to move even if that makes a port public, or changes the app's group.
    ///   - progress: Receives the progress.
    /// - Returns: The volumes that have moved, and their node.
    @discardableResult
    public func moveVolume(
        _ volume: String,
        to node: String? = nil,
        acceptingRisks: Bool = false,
        progress: @escaping TransferProgress = { _ in }
    ) async throws -> VolumeChange {
        let request = VolumeCopyRequest.with { ($0.name, $0.node, $0.confirmed) = (volume, node ?? "", acceptingRisks) }
        return try await transfer(request, progress) { try await $0.move($1, $2) }
    }

    private func transfer(
        _ request: VolumeCopyRequest,
        _ progress: @escaping TransferProgress,
        with method: (APIClient.Volumes, VolumeCopyRequest, (VolumeCopyResponse) async -> Void) async throws -> Void
    ) async throws -> VolumeChange {
        var outcome: VolumeOutcome?
        try await call { api in
            try await method(api.volumes, request) { response in
                if response.hasOutcome { outcome = response.outcome }
                guard let step = VolumeStep(rawValue: response.step) else { return }
                await progress(VolumeTransfer(step: step, volume: response.volume.nonEmpty, sentBytes: response.bytes))
            }
        }
        if let outcome { return VolumeChange(outcome) }
        throw StellarError(
            .unknown,
            "the daemon did not report a result (see: \(Remedy("volumes", "list", request.name)))"
        )
    }
}

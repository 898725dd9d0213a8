import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

extension Reconciler {
    /// Runs `body`, a step of starting a replica, only if the replica may use its volumes on this node. Otherwise throws a
    /// `SlotFailure` that shows the replica as waiting.
    func withVolumes<Result: Sendable>(
        of slot: Slot,
        starts: Bool = true,
        _ body: @Sendable () async throws -> Result
    ) async throws -> Result {
        let ids = slot.service.volumeIDs(of: slot.id)
        guard !ids.isEmpty else { return try await body() }
        // Just after startup, wait briefly for the cluster's volume claims: an operator may have promoted another node's copy
        // while this node was down, which makes the local data stale.
        await receiveRecords(within: recordsWait)
        do {
            return try await volumes.using(ids, starting: starts ? slot.service : nil, by: .daemon, body)
        } catch let error as VolumeUnavailable {
            throw SlotFailure(slot.id, error).waiting
        }
    }

    /// Stops the replicas that use the volumes `ids`, and shows `reason` in their status. The caller must first make the
    /// volumes unavailable, or the replicas will start again.
    ///
    /// - Throws: if a container still uses a volume afterwards.
    func stopUsers(of ids: [VolumeID], because reason: String) async throws {
        try await recover()
        await stop(try await volumes.disk.users(of: ids).filter { !$0.isTemporary }, because: reason)
        // Stop any remaining containers directly. Just after daemon startup, a replica's state machine may not know about the
        // running process yet, and then ignores the stop request.
        for id in try await volumes.disk.users(of: ids) where !id.isTemporary {
            try await runner.stop(
                id,
                grace: machines[id]?.desired?.slot.service.stopGracePeriod ?? Service.defaultStopGracePeriod
            )
        }
        if let user = try await volumes.disk.users(of: ids).first {
            throw StellarError(
                .failedPrecondition,
                "\(user.isTemporary ? "the job or \(Remedy("run")) container " : "")\(user) is still using volume \(ids[0])"
            )
        }
    }

    /// Carries out a volume request (such as copy, move or delete) on this node, and returns the store entries that describe
    /// the app's volumes afterwards. See ``AppNode/perform(_:_:)``.
    nonisolated func perform(
        _ request: VolumeRequest,
        by requester: Requester,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> [StoreEntry] {
        let app = try request.validatedApp()
        try await volumes.record(request.known.claims, of: app)
        func trashItems() -> [String] {
            store.rows(in: Tables.volumeTrash, under: node.id).filter { $0.value.status.volume.app == app }.map(
                \.key.child
            )
        }
        let earlierItems = trashItems()
        var entries: [StoreEntry] = []
        if request.action.isInternal {
            try await volumes.edit(request.action, request.volumes, by: requester)
        } else {
            try await recover()
            entries = try await volumes.operations.withLock(app) {
                switch request.action {
                case .copy(let target):
                    return try await sender(request.volumes, to: target, by: requester, progress).copy()
                case .move(let target):
                    return try await sender(request.volumes, to: target, by: requester, progress).move()
                default:
                    try await volumes.edit(request.action, request.volumes, by: requester)
                    return []
                }
            }
            try? await store.take(entries)
        }
        let named = Set(request.volumes + store.volumeCatalog(of: app).volumes).sorted()
        let items = Set(earlierItems + trashItems()).sorted()
        entries += items.compactMap { store.entry(NestedKey(node.id, $0), in: Tables.volumeTrash) }
        return entries + store.volumeClaimEntries(of: app)
            + named.compactMap { store.entry(NestedKey(node.id, $0), in: Tables.volumes) }
    }

    private nonisolated func sender(
        _ ids: [VolumeID],
        to name: String,
        by requester: Requester,
        _ progress: @escaping VolumeProgressHandler
    ) async throws -> VolumeSender {
        let target = await volumes.nodes.nodes().first { $0.id == name } ?? .unknown(name)
        guard target.isReachable else {
            throw StellarError(.unavailable, "\(node.id) cannot reach \(name): \(target.standing)")
        }
        return VolumeSender(reconciler: self, volumes: ids, target: target, requester: requester, progress: progress)
    }
}

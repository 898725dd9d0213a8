package import Logging
package import StellarCore
package import StellarPlanning
package import StellarState
import StellarStore
package import StellarSystem
import Synchronization

/// Keeps the volumes on this node's disk in line with the cluster's claims, and decides whether a container may use them.
///
/// The disk is the source of truth: every decision starts by reading the volume statuses from disk, and the cluster store is
/// updated afterwards. So a crash or a failed write cannot leave stale state in memory.
package actor VolumeKeeper {
    nonisolated let node: String
    nonisolated let cache: LiveAppCache
    package nonisolated let disk: any VolumeBackend
    nonisolated let nodes: any NodeDirectory
    nonisolated let clock: HostClock
    nonisolated let events: EventLog
    private let policy: PrivilegePolicy
    private var random: RandomSource
    /// Runs the background check of the volumes. The check also runs periodically, because an operator may unmount the disk or
    /// delete volume directories at any time.
    private nonisolated let controller: Controller
    /// Per-app lock, held while a volume's status changes or a container starts, so that the two never overlap.
    private let lock = KeyedLock<String>()
    /// Per-app lock that runs user operations on volumes (such as copy, move and restore) one at a time. An operation can hold
    /// this lock for hours.
    nonisolated let operations = KeyedLock<String>()
    /// Maps each volume in the last phase of a move to its target node. No container may start with these volumes.
    private(set) var leaving: [VolumeID: String] = [:]
    /// For each volume being received from another node: the token of the transfer that may write to the staging directory, and
    /// the time of that transfer's last activity.
    var incoming: [VolumeID: (token: String, time: ContinuousClock.Instant)] = [:]
    /// The ``VolumeClaim/id`` of each primary that containers may use before this node has synced with another one.
    var confirmed: Set<String> = []
    /// When the daemon started, and with it the wait for that sync.
    let startTime: ContinuousClock.Instant
    /// The spec of each replica here that has completed, for the ``StepLog`` of its volumes.
    private nonisolated let completed: Mutex<[ContainerID: SpecificationHash]> = Mutex([:])
    /// By the id of the trash item.
    private var trashTimer = ExpiryTimer<String>(lifetime: TrashedVolume.retention)
    /// What the background check last saw of each app, and when it next checks all apps. Until then, it skips unchanged ones.
    private var checked: (apps: [String: CheckInput], until: ContinuousClock.Instant)

    /// The state that triggers the background check of an app.
    private struct CheckInput: Equatable {
        var desired: DesiredApp?
        var catalog: VolumeCatalog
        var published: [StoreEntry]?
        var onDisk: Set<VolumeStatus>
        var completed: [ContainerID: SpecificationHash]
        var hasSynced: Bool

        /// The release that is being rolled out, once the store has synced.
        var rollout: Release.ID? { hasSynced && desired?.rollout != nil ? desired?.release.id : nil }
    }

    package init(
        node: String,
        cache: LiveAppCache,
        disk: any VolumeBackend,
        nodes: any NodeDirectory,
        policy: PrivilegePolicy,
        events: EventLog,
        random: RandomSource,
        clock: HostClock,
        logger: Logger
    ) {
        self.node = node
        self.cache = cache
        self.disk = disk
        self.nodes = nodes
        self.policy = policy
        self.events = events
        self.random = random
        self.clock = clock
        startTime = clock.now
        checked = ([:], startTime)
        controller = Controller(
            failure: "cannot update the volumes",
            interval: Reconciler.period,
            clock: clock,
            logger: logger
        )
    }

    nonisolated var store: any StoreBackend { cache.store }
    /// Errors from the background check of the volumes, shown by `sctl cluster health`.
    package nonisolated var problems: [String] { controller.problems }

    /// Returns 16 random hexadecimal digits, for use as the id of a claim, transfer or trash item.
    package func newToken() -> String { String(random.next() | 1 << 63, radix: 16) }

    // MARK: Containers

    /// Notes that a replica with volumes has completed, or with nil, that it has not.
    nonisolated func setCompletion(of replica: ContainerID, to specification: SpecificationHash?) {
        let earlier: SpecificationHash? = completed.withLock { exchange(&$0[replica], with: specification) }
        if specification != nil, specification != earlier { controller.wake() }
    }

    func completedReplicas(of app: String) -> [ContainerID: SpecificationHash] {
        completed.withLock { $0.filter { $0.key.app == app } }
    }

    /// Runs `body`, which starts a container, only if this node has the primary of every volume in `volumes`. Creates new
    /// volumes first. The volumes' statuses cannot change while `body` runs.
    ///
    /// - Parameter undeployed: The container's service, if that comes from `requester` and not from the app.
    /// - Throws: ``VolumeUnavailable``, or `StellarError` if the app may not use a volume.
    package func using<Result: Sendable>(
        _ volumes: [VolumeID],
        starting service: Service? = nil,
        forUndeployed undeployed: Service? = nil,
        by requester: Requester,
        _ body: @Sendable () async throws -> Result
    ) async throws -> Result {
        guard let app = volumes.first?.app else { return try await body() }
        // This comes first, so that the claims that are read below are at least as new as the sync.
        let hasSynced = await waitForClaims(of: volumes)
        return try await changing(app) { local in
            for volume in volumes {
                if let target = leaving[volume] {
                    throw VolumeUnavailable(message: "volume \(volume) is moving to \(target)")
                }
                try await createIfNew(volume, &local)
                guard var status = local.primary(volume) else { throw await unavailable(volume, local) }
                if !hasSynced { try await checkConfirmed(status) }
                // An app deployed without the admin role must not mount an admin-only volume. Check again here, because the
                // node that accepted the deploy may not have known that the volume is admin-only.
                if undeployed == nil, cache.current.apps[app]?.isRestricted == true {
                    try status.checkAccess(by: .restricted)
                }
                try status.checkAccess(by: requester)
                if let undeployed, policy.needsAdmin(containerOf: undeployed) { try await protect(&status, &local) }
                if status.awaitsDump, cache.current.apps[app]?.restore == nil {
                    // The operator has chosen to use the volume as it is.
                    status.awaitsDump = false
                    try await write(status, &local)
                }
                try await applySeed(to: volume, local, starting: service)
                if let service {
                    try await recordUpgrade(by: service, in: status, &local)
                    try await forgetCompletion(of: service, in: volume, &local)
                }
            }
            let result: Result = try await body()
            if let service { await recordSeeds(of: service, in: volumes, &local) }
            return result
        }
    }

    func createIfNew(_ volume: VolumeID, _ local: inout LocalVolumes) async throws {
        guard let claim = local.catalog.primary(of: volume), claim.node == node, !claim.hasData,
            local.statuses[volume] == nil, try await !disk.hasEverHad(claim.id)
        else { return }
        let diskID = try await disk.diskID()
        guard claim.disk.map({ $0 == diskID }) ?? store.hasSynced else { return }
        var status = VolumeStatus(claim: claim.next(on: node), role: .primary, createdAt: clock.unixSeconds)
        status.needsAdmin = needsAdmin(volume) ?? false
        status.mounts = cache.current.apps[volume.app]?.app.mounts(of: volume) ?? []
        // The volume takes the place of a deleted one, and no deploy is preparing it.
        if claim.epoch > 0, volume.getsSteps, cache.current.apps[volume.app]?.rollout == nil {
            status = status.withoutPast
        }
        try await disk.install(.empty, as: status, displaced: .none)
        local.update(status)
        // Publish the claim before a container writes to the new volume, so that the cluster knows the volume has data and
        // never creates it empty again.
        try await publish(volume.app, local)
    }

    func unavailable(_ volume: VolumeID, _ local: LocalVolumes) async -> VolumeUnavailable {
        let members: [NodeView] = await nodes.nodes()
        let report = VolumeReport(
            volume,
            catalog: local.catalog,
            holders: store.volumes(of: volume.app).filter { $0.node != node }
                + local.statuses.values.map { NodeVolume(node: node, status: $0) },
            available: members.availableIDs,
            store: store,
            site: cache.site(of: volume.app, among: members)
        )
        if let problem = report.problem(now: clock.unixSeconds) { return VolumeUnavailable(message: problem) }
        guard let home = report.primary?.node, home != node else {
            return VolumeUnavailable(
                message:
                    "\(node) will not create an empty volume \(volume), because it has a record of earlier data. "
                    + "To use that data: "
                    + "\(Remedy("volumes", "promote", volume, "--node", node)). To start empty: \(Remedy("volumes", "reset", volume))"
            )
        }
        return VolumeUnavailable(
            message:
                "volume \(volume) is on \(home), not on \(node). To move it: \(Remedy("volumes", "move", volume, "--to", node))"
        )
    }

    /// Blocks containers from starting with `volumes` while the volumes move to node `target`. A nil `target` lifts the block.
    func setLeaving(_ volumes: [VolumeID], for target: String?) async {
        await lock.withUncancelledLock(volumes[0].app) { for volume in volumes { leaving[volume] = target } }
    }

    // MARK: Reading and publishing

    /// Reads the state of the app's volumes from disk and passes it to `body`, while holding the per-app lock. Afterwards
    /// publishes the volume statuses and claims to the cluster store, even if `body` throws.
    func changing<Result>(_ app: String, _ body: (inout LocalVolumes) async throws -> Result) async throws -> Result {
        try await lock.withLock(app) {
            // The trash is needed too: if the store could not be written, a trash item has this node's only record of a move
            // or delete.
            var local = LocalVolumes(
                node: node,
                statuses: try await disk.volumes(of: app),
                trash: try await disk.trashed().filter { $0.status.volume.app == app },
                catalog: cache.volumeCatalog(of: app)
            )
            try await settle(&local)
            await recordMounts(of: app, &local)
            let result: Swift.Result<Result, any Error>
            do { result = .success(try await body(&local)) } catch { result = .failure(error) }
            // Publishing can fail on a full disk, which must not fail a change that is already on disk. The background check
            // publishes again and reports the error.
            try? await publish(app, local)
            return try result.get()
        }
    }

    /// Updates the volume statuses on disk: each role to match the cluster's claims, and each `needsAdmin` flag to match the
    /// services that use the volume.
    func settle(_ local: inout LocalVolumes) async throws {
        for status in local.roleChanges(now: clock.unixSeconds) {
            try await write(status, &local)
            if status.role == .diverged {
                events.add(
                    .volumeDiverged,
                    of: status.volume.app,
                    "the data of \(status.volume) on \(node) has diverged",
                    fields: ["volume": "\(status.volume)"]
                )
            }
        }
        for var status in local.statuses.values.sorted(by: { $0.volume < $1.volume }) {
            guard !status.isUnidentified, let mark = needsAdmin(status.volume), mark != status.needsAdmin else {
                continue
            }
            status.needsAdmin = mark
            try await write(status, &local)
        }
    }

    /// Makes a volume that only a privileged service uses admin-only, as a deploy of that service would.
    private func protect(_ status: inout VolumeStatus, _ local: inout LocalVolumes) async throws {
        let desired: DesiredApp? = cache.current.apps[status.volume.app]
        guard desired?.specs.contains(where: { !$0.services(using: status.volume).isEmpty }) == true else {
            status.needsAdmin = true
            return try await write(status, &local)
        }
        guard desired?.isRestricted == true else { return }
        throw StellarError(
            .aborted,
            "a login without the admin role has just deployed a service with volume \(status.volume)"
        )
    }

    func write(_ status: VolumeStatus, _ local: inout LocalVolumes) async throws {
        try await disk.write(status)
        local.update(status)
    }

    /// Whether the volume should be admin-only, because an admin has deployed a privileged service that uses it. Returns nil if
    /// the current flag must stay: the app is gone, was not deployed by an admin, or does not use the volume.
    private func needsAdmin(_ volume: VolumeID) -> Bool? {
        guard let desired = cache.current.apps[volume.app], !desired.isRestricted else { return nil }
        let services: [Service] = desired.release.services(using: volume)
        return services.isEmpty ? nil : services.contains(where: policy.needsAdmin(containerOf:))
    }

    func publish(_ app: String, _ local: LocalVolumes) async throws {
        let rows = store.rows(in: Tables.volumes, under: node, prefix: app + ".")
        let published = Dictionary(rows.map { ($0.value.volume, $0.value) }) { first, _ in first }
        let changed = Set(published.keys).union(local.statuses.keys).filter { published[$0] != local.statuses[$0] }
        try await record(
            local.ownClaims,
            of: app,
            with: changed.sorted().map { Tables.volumes.put(local.statuses[$0], at: NestedKey(node, $0)) }
        )
    }

    /// Writes to the cluster store those `claims` that it does not have yet. The changes in `other` go into the same write.
    func record(_ claims: [VolumeClaim], of app: String, with other: [StoreChange] = []) async throws {
        let stored = store.volumeCatalog(of: app)
        let changes = other + VolumeCatalog(claims).claims.filter(stored.isNew).map(\.write)
        guard !changes.isEmpty else { return }
        try await store.write(changes)
        cache.refresh(app)
    }

    func publishTrash() async throws {
        let items = Dictionary(try await disk.trashed().map { ($0.id, $0) }) { first, _ in first }
        let published = store.rows(in: Tables.volumeTrash, under: node).map(\.key.child)
        let changed = Set(published).symmetricDifference(items.keys).sorted()
        if !changed.isEmpty {
            try await store.write(changed.map { Tables.volumeTrash.put(items[$0], at: NestedKey(node, $0)) })
        }
    }

    // MARK: Background work

    /// Checks this node's volumes whenever claims, volumes or apps change, and periodically. Runs until cancelled.
    ///
    /// - Parameter fence: Called with volumes that are no longer the primary. It must stop the containers that use them.
    nonisolated func run(fence: @escaping @Sendable ([VolumeID]) async throws -> Void) async {
        await controller.run(on: [
            store.changes(in: Tables.volumeClaims), store.changes(in: Tables.volumes), cache.changes(),
        ]) {
            try await self.reconcile(fence: fence)
        }
    }

    private func reconcile(fence: @Sendable ([VolumeID]) async throws -> Void) async throws {
        try? await confirmVolumesInUse()
        if clock.now >= checked.until { checked = ([:], clock.now + Reconciler.period) }
        controller.wake(at: checked.until)
        let onDisk = Dictionary(
            grouping: try await disk.trashed().map(\.status) + disk.volumes(of: nil),
            by: \.volume.app
        )
        let published = Dictionary(grouping: store.entries(in: Tables.volumes)) {
            Tables.volumes.key(of: $0)?.child.app
        }
        let own = store.entries(in: Tables.volumes, under: node).compactMap { Tables.volumes.key(of: $0)?.child.app }
        let apps = Set(onDisk.keys).union(own)
        // Remember an error and throw it at the end, so that one app's failure (on a full disk, for example) does not prevent
        // the cleanup of the other apps' volumes and trash.
        var failure: (any Error)?
        for app in apps.sorted() {
            let input = CheckInput(
                desired: cache.current.apps[app],
                catalog: cache.volumeCatalog(of: app),
                published: published[app],
                onDisk: Set(onDisk[app] ?? []),
                completed: completedReplicas(of: app),
                hasSynced: store.hasSynced
            )
            // A rollout also depends on the volumes' contents.
            if checked.apps[app] == input, input.desired?.rollout == nil { continue }
            // Each step of a rollout wakes the keeper, and hashing the services once is enough.
            let isUseRecorded = input.rollout != nil && input.rollout == checked.apps[app]?.rollout
            checked.apps[app] = nil
            do {
                // Take the lock twice. Stopping a replica waits for its start, which needs the lock, and must not be delayed by
                // a slow or failed cleanup.
                let fenced = try await changing(app) { $0.fenced }
                if !fenced.isEmpty { try await fence(fenced) }
                try await changing(app) { local in
                    try await cleanUp(&local, of: app)
                    try await publish(app, local)
                    try await updateSeeds(of: app, &local)
                    if !isUseRecorded { try await recordUse(by: app, &local) }
                }
                checked.apps[app] = input
            } catch {
                failure = error
            }
        }
        await discardAbandonedTransfers()
        try await store.update(node, in: Tables.volumeDisks, to: try await disk.diskID())
        try await publishTrash()
        if let failure { throw failure }
    }

    /// Deletes the staged data of senders that have gone silent: after a day, or after a minute if the disk has no room.
    private func discardAbandonedTransfers() async {
        for (volume, transfer) in incoming.sorted(by: { $0.key < $1.key })
        where clock.now - transfer.time > .seconds(60) {
            let hasRoom = (try? await disk.withRoom(for: 0, of: volume) {}) != nil
            if !hasRoom || clock.now - transfer.time > TrashedVolume.retention { await discard(transfer.token) }
        }
    }

    /// Moves the old data of volumes that moved to another node into the trash. Then purges trash items that have expired, or
    /// earlier if disk space is low. Data is kept while its volume's primary is unreachable or missing, because it may then be
    /// the only copy.
    ///
    /// - Parameter accepted: Volumes whose new node has just confirmed that it has the primary. They are passed directly,
    ///   because the store cannot record the confirmation if this node's disk is full.
    func cleanUp(_ local: inout LocalVolumes, of app: String, accepted: [VolumeID] = []) async throws {
        let available = await nodes.nodes().availableIDs
        let (holders, catalog) = (store.volumes(of: app), local.catalog)
        func isSafe(_ volume: VolumeID) -> Bool {
            let report = VolumeReport(volume, catalog: catalog, holders: holders, available: available, store: store)
            return accepted.contains(volume) || report.condition == .deleted
                || report.condition == .ready && report.others.count < report.holders.count
        }
        let handedOver = local.statuses.values.filter { $0.role == .copy && !$0.handover.isEmpty }
        for status in handedOver.sorted(by: { $0.volume < $1.volume }) where isSafe(status.volume) {
            // If the volume is configured to have standby copies, keep the old primary's data as one, unless disk space is low.
            if cache.current.apps[app]?.standby(of: status.volume) != nil, await !disk.isLowOnSpace() { continue }
            try await moveToTrash(status, .moved, &local)
        }
        let trash = try await disk.trashed().sorted { ($0.time, $0.id) < ($1.time, $1.id) }
        let expired = trashTimer.expired(
            among: Dictionary(trash.map { ($0.id, $0.time) }, uniquingKeysWith: max),
            on: clock
        )
        // Until a restore has ended, the data that it replaced may be the only one that works.
        let isNeeded = cache.current.apps[app]?.restore.map { $0.undoBackup == nil } ?? false
        var isLow: Bool = trash.isEmpty ? false : await disk.isLowOnSpace()
        for item in trash where item.status.volume.app == app && (isLow || expired.contains(item.id)) {
            guard !isNeeded || item.status.awaitsDump, isSafe(item.status.volume) else { continue }
            try await disk.purge(item.id)
            isLow = await disk.isLowOnSpace()
            let reason = expired.contains(item.id) ? "it had expired" : "the disk is nearly full"
            events.add(
                .volumePurged,
                of: app,
                "the \(item.reason) data of \(item.status.volume) was purged from the trash on \(node), because \(reason)",
                fields: ["volume": "\(item.status.volume)"]
            )
        }
    }

    func trashItem(_ status: VolumeStatus, _ reason: TrashedVolume.Reason) -> TrashedVolume {
        TrashedVolume(id: newToken(), status: status, reason: reason, time: clock.unixSeconds)
    }

    func moveToTrash(_ status: VolumeStatus, _ reason: TrashedVolume.Reason, _ local: inout LocalVolumes) async throws {
        try await disk.trash(trashItem(status, reason))
        local.remove(status.volume)
    }
}

/// A container cannot start because this node does not have the primary of one of its volumes.
package struct VolumeUnavailable: DaemonError, Sendable {
    package var code: StellarError.Code { .failedPrecondition }
    package var message: String
}

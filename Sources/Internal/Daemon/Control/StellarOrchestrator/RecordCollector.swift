import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// Deletes the records of an app that a later command has made obsolete, and unused files.
///
/// Writes can arrive in any order. A node that received the deletion before the later command would briefly go back to an older
/// state. So the node that ran the command deletes the records, and only after every node has that command. A dead node is not
/// waited for with the rollouts that began after its death, or these would pile up until it is removed.
struct RecordCollector {
    /// How long the collector waits before each run. The delay batches the writes of a deploy, and spaces out retries.
    private static let delay = Duration.seconds(15)
    /// How often to scan for obsolete records if nothing changes. Polling is needed because no change feed reports that the
    /// store has purged an app's tombstone.
    private static let period = Duration.seconds(3600)
    /// How long to wait for the other nodes to confirm which writes they have.
    private static let confirmationTimeout = Duration.seconds(3)

    let context: OrchestratorContext

    func run() async {
        let controller = Controller(
            failure: "cannot delete obsolete records",
            interval: Self.period,
            clock: context.clock,
            logger: context.logger
        )
        let store = context.store
        let feeds = [
            store.changes(in: Tables.apps), store.changes(in: Tables.rollouts), store.changes(in: Tables.placements),
            store.changes(in: Tables.confirmed), store.changes(in: Tables.history),
            store.changes(in: Tables.overrides), store.changes(in: Tables.removals),
        ]
        let files = FileCollector()
        let secrets = Mutex(ExpiryTimer<StoreEntry>(lifetime: TrashedVolume.retention))
        await controller.run(on: feeds) {
            try await context.clock.sleep(for: Self.delay)
            try await correctHistory()
            if try await !settleRemovals() { controller.wake() }
            let expired = files.expired(in: store, now: context.clock.now) + secrets.withLock { expiredSecrets(&$0) }
            if !expired.isEmpty { try await store.write(expired.map { StoreChange($0, nil) }, durability: .lazy) }
            if files.isWaiting { controller.wake(after: FileCollector.checkInterval) }
            let hasSynced = store.hasSynced
            if try await !collect() || !hasSynced { controller.wake() }
        }
    }

    private func expiredSecrets(_ timer: inout ExpiryTimer<StoreEntry>) -> [StoreKey] {
        let rows = context.store.rows(in: Tables.secretTrash)
        let times = Dictionary(rows.map { ($0.entry, $0.value.createdAt) }, uniquingKeysWith: max)
        guard case let expired = timer.expired(among: times, on: context.clock), !expired.isEmpty else { return [] }
        // Data is of no use without its passwords, so they stay as long as any of it does.
        let apps = Set(context.store.trashedVolumes().map(\.item.status.volume.app))
        return rows.filter { expired.contains($0.entry) && !apps.contains($0.key.parent) }.map(\.entry.key)
    }

    /// Deletes the obsolete records that this node is responsible for.
    ///
    /// - Returns: false if obsolete records remain because a node has not confirmed the later command yet.
    private func collect() async throws -> Bool {
        let store = context.store
        let obsolete = ObsoleteRecords(in: store)
        guard !obsolete.entries.isEmpty else { return true }
        let states = await store.waitConverged(obsolete.command, within: Self.confirmationTimeout)
        let behind = Set(states.filter { $0.state != .reached }.map(\.node))
        let absences = await context.nodes().filter { behind.contains($0.id) && !$0.isAlive }.map(\.lastSeen)
        guard absences.count == behind.count else { return false }
        let lastSeen = absences.min().map { context.clock.unixSeconds - $0.components.seconds }
        // An override is the only record of its command, so make sure that its app has not been deployed again.
        var uncertain: Set<String> = []
        for app in Set(obsolete.entries.compactMap { Tables.overrides.key(of: $0)?.parent }).sorted()
        where await !context.witnesses.confirmUpToDate(app) || store.contains(app, in: Tables.apps) {
            uncertain.insert(app)
        }
        let unchanged = obsolete.entries.filter { entry in
            if let app = Tables.overrides.key(of: entry)?.parent, uncertain.contains(app) { return false }
            let isUnknown = lastSeen.map { Tables.rollouts.key(of: entry)?.revision.time ?? 0 > $0 } ?? true
            return isUnknown && store.entry(entry.key.bucket, entry.key.key) == entry
        }
        guard !unchanged.isEmpty else { return behind.isEmpty && uncertain.isEmpty }
        try await store.write(unchanged.map { StoreChange($0.key, nil) }, durability: .lazy)
        return behind.isEmpty && uncertain.isEmpty
    }

    private func allNodesHaveWrites(upTo stamp: StoreStamp) async -> Bool {
        await context.store.waitConverged(stamp, within: Self.confirmationTimeout).allSatisfy { $0.state == .reached }
    }

    /// Gives an app its history back if its deletion was lost, and forgets the deletions that can no longer be lost.
    ///
    /// The node that deleted the app does this, or any node if that one was removed.
    ///
    /// - Returns: false if a node may still have a deploy that overrides a deletion.
    private func settleRemovals() async throws -> Bool {
        let store = context.store
        let machines = store.machines
        let own = store.entries(in: Tables.removals).filter { $0.origin == store.node || !machines.contains($0.origin) }
        var isSettled = true
        for app in Set(own.compactMap { Tables.removals.key(of: $0)?.parent }).sorted() {
            let entries = own.filter { Tables.removals.key(of: $0)?.parent == app }
            let stamp = entries.filter { $0.origin == store.node }.map(\.stamp).max() ?? .zero
            isSettled = isSettled && store.hasSynced && store.absentMembers.isEmpty
            if isSettled { isSettled = await allNodesHaveWrites(upTo: stamp) }
            if isSettled { isSettled = await context.witnesses.confirmUpToDate(app) }
            var obsolete = isSettled ? entries : []
            var changes: [StoreChange] = []
            context.cache.refresh(app)
            if let desired = context.cache.current.apps[app] {
                let lost = AppRemoval.overridden(by: desired, in: store).filter { entries.contains($0.entry) }
                changes = AppRemoval.restoreHistory(from: lost, of: desired, in: store)
                obsolete.removeAll(where: lost.map(\.entry).contains)
            }
            changes += obsolete.map { StoreChange($0.key, nil) }
            if !changes.isEmpty { try await store.write(changes) }
        }
        return isSettled
    }

    /// Clears the failure mark in the app history for a revision whose rollout succeeded. A node on the other side of a
    /// network partition may have marked the same revision as failed.
    private func correctHistory() async throws {
        let cache = context.cache.current
        for (name, desired) in cache.apps where desired.hasSucceeded && desired.release.stop == nil {
            guard cache.versions[name]?.status?.origin == context.node.id else { continue }
            let changes = AppHistory(of: name, in: context.store).mark(desired.release, failure: "")
            if !changes.isEmpty { try await context.store.write(changes) }
        }
    }
}

/// The obsolete records of apps that this node must delete.
struct ObsoleteRecords: Sendable, Hashable {
    var entries: [StoreEntry] = []
    /// The stamp of the latest command that made ``entries`` obsolete. Every node must have received this node's writes up
    /// to this stamp before the entries are deleted.
    var command = StoreStamp.zero
}

extension ObsoleteRecords {
    init(in store: some StoreBackend) {
        for entry in store.entries(in: Tables.rollouts) {
            guard let key = Tables.rollouts.key(of: entry) else { continue }
            add(entry, of: key.app, writtenAfter: key.revision, in: store) { _ in
                store.records(of: key.app)?.needs(entry) != true
            }
            // Without a deploy, the changes of a secret would pile up.
            guard let records = key.sequel == nil ? nil : store.records(of: key.app), let status = records.status,
                status.origin == store.node, key.revision == records.statusKey.revision,
                key.command < records.version.command
            else { continue }
            entries.append(entry)
            command = max(command, status.stamp)
        }
        for entry in store.entries(in: Tables.overrides) {
            guard let key = Tables.overrides.key(of: entry) else { continue }
            add(entry, of: key.parent, writtenAfter: .init(stamp: .zero, origin: ""), in: store) { $0.value == nil }
        }
        // Collect the confirmed-state records of deleted apps. Such a record is left behind if a rollout finishes on one
        // node after another node has deleted the app.
        for entry in store.entries(in: Tables.confirmed) {
            add(entry, of: entry.key.key, writtenAfter: .init(stamp: .zero, origin: ""), in: store) { $0.value == nil }
        }
        for row in store.rows(in: Tables.placements) {
            let (replica, entry) = (row.key, row.entry)
            add(entry, of: replica.app, writtenAfter: row.value.command, in: store) { revision in
                guard revision.value != nil else { return true }
                // Delete a placement record only if its replica no longer exists. Otherwise the delete could overwrite a
                // move that another node writes for the replica at the same time.
                guard let desired = Tables.apps.row(revision)?.value, let seen = desired.placementVersions[replica]
                else { return false }
                return desired.assignment[replica] == nil && seen == AppVersion.Write(entry)
            }
        }
    }

    private mutating func add(
        _ entry: StoreEntry,
        of app: String,
        writtenAfter earlier: AppVersion.Write,
        in store: some StoreBackend,
        isReplacedBy: (StoreEntry) -> Bool
    ) {
        guard let revision = store.entry(app, in: Tables.apps) else {
            // The app's tombstone has been purged, so the node that deleted the app is unknown. The node that wrote the
            // obsolete record deletes it instead.
            if entry.origin == store.node, store.hasSynced { entries.append(entry) }
            return
        }
        let current = AppVersion.Write(revision)
        guard revision.origin == store.node, earlier < current, isReplacedBy(revision) else { return }
        entries.append(entry)
        command = max(command, revision.stamp)
    }
}

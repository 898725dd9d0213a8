import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Deletes the records of an app that a later command has made obsolete, and unused files.
///
/// Writes can arrive in any order. A node that received the deletion before the later command would briefly go back to an older
/// state. So the node that ran the command deletes the records, and only after every node has that command.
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
            store.changes(in: Tables.amendments), store.changes(in: Tables.choices), store.changes(in: Tables.removals),
        ]
        let files = FileCollector()
        await controller.run(on: feeds) {
            try await context.clock.sleep(for: Self.delay)
            try await correctHistory()
            if try await !settleRemovals() { controller.wake() }
            let expired = files.expired(in: store, now: context.clock.now) + expiredRestorePoints
            if !expired.isEmpty { try await store.write(expired.map { StoreChange($0, nil) }, durability: .lazy) }
            if files.isWaiting { controller.wake(after: FileCollector.checkInterval) }
            let hasSynced = store.hasSynced
            if try await !collect() || !hasSynced { controller.wake() }
        }
    }

    private var expiredRestorePoints: [StoreKey] {
        // A node that is cut off may have missed another attempt.
        guard context.store.hasSynced, context.store.absentMembers.isEmpty else { return [] }
        return context.store.rows(in: Tables.restorePoints).filter {
            $0.value.hasExpired(for: context.cache.current.apps[$0.value.app], now: context.clock.unixSeconds)
        }.map(\.entry.key)
    }

    /// Deletes the obsolete records that this node is responsible for.
    ///
    /// - Returns: false if obsolete records remain because a node has not confirmed the later command yet.
    private func collect() async throws -> Bool {
        let store = context.store
        let obsolete = ObsoleteRecords(in: store)
        guard !obsolete.entries.isEmpty else { return !obsolete.awaitsWrites }
        guard await allNodesHaveWrites(upTo: obsolete.command) else { return false }
        let unchanged = obsolete.entries.filter { store.entry($0.key.bucket, $0.key.key) == $0 }
        try await store.write(unchanged.map { StoreChange($0.key, nil) }, durability: .lazy)
        return !obsolete.awaitsWrites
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
        for (name, desired) in cache.apps where desired.rollout == nil && desired.rollbackReason.isEmpty {
            guard cache.versions[name]?.status?.origin == context.node.id else { continue }
            let changes = AppHistory(of: name, in: context.store).mark(desired, failure: "")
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
    /// Whether more records may turn out to be obsolete once the writes of another node have arrived.
    var awaitsWrites = false
}

extension ObsoleteRecords {
    init(in store: some StoreBackend) {
        for entry in store.entries(in: Tables.rollouts) {
            guard let key = Tables.rollouts.key(of: entry) else { continue }
            add(entry, of: key.app, writtenAfter: key.command, in: store) { _ in true }
        }
        for entry in store.entries(in: Tables.amendments) {
            guard let key = Tables.amendments.key(of: entry) else { continue }
            add(entry, of: key.app, writtenAfter: key.revision, in: store) { _ in true }
        }
        for entry in store.entries(in: Tables.choices) {
            guard let key = Tables.choices.key(of: entry) else { continue }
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
        // Ask first, because the command may arrive between two reads.
        let hasArrived = store.hasWrites(of: earlier.origin, upTo: earlier.stamp)
        guard let revision = store.entry(app, in: Tables.apps) else {
            // The app's tombstone has been purged, so the node that deleted the app is unknown. The node that wrote the
            // obsolete record deletes it instead.
            if entry.origin == store.node, store.hasSynced { entries.append(entry) }
            return
        }
        let current = AppVersion.Write(revision)
        guard revision.origin == store.node, earlier != current, isReplacedBy(revision) else { return }
        if earlier > current {
            // The command is a valid amendment, a void one, or has not arrived yet. A node may have overwritten its amendment.
            let isValid = store.entries(in: Tables.amendments, prefix: app + "/").contains {
                $0.origin == earlier.origin && $0.stamp >= earlier.stamp
                    && Tables.amendments.key(of: $0)?.revision ?? current >= current
            }
            guard !isValid else { return }
            guard hasArrived else {
                awaitsWrites = true
                return
            }
        }
        entries.append(entry)
        command = max(command, revision.stamp)
    }
}

import StellarCore
import StellarState
import StellarStorage
import StellarStore
import StellarSystem

/// Deletes the rollout statuses and placement records that a later command has made obsolete.
///
/// Writes can arrive in any order. A node that received the deletion before the later command would briefly go back to an older
/// state. So the node that ran the command deletes the records, and only after every node has that command.
struct RecordCollector {
    /// How often to look for obsolete records.
    static let period = Duration.seconds(15)
    /// How long to wait for the other nodes to confirm which writes they have.
    private static let confirmationTimeout = Duration.seconds(3)

    let context: OrchestratorContext

    /// This runs on a timer because it waits for the other nodes' confirmations, which have no change feed.
    func run() async {
        let controller = Controller(
            failure: "cannot delete obsolete records",
            interval: Self.period,
            clock: context.clock,
            logger: context.logger
        )
        await controller.run(waitsFirst: true) {
            try await correctHistory()
            try await collect()
        }
    }

    private func collect() async throws {
        let store = context.store
        let obsolete = ObsoleteRecords(in: store)
        guard !obsolete.entries.isEmpty,
            await store.waitConverged(obsolete.command, within: Self.confirmationTimeout).allSatisfy({
                $0.state == .reached
            })
        else { return }
        let unchanged = obsolete.entries.filter { store.entry($0.key.bucket, $0.key.key) == $0 }
        try await store.write(unchanged.map { StoreChange($0.key, nil) }, durability: .lazy) { _ in }
    }

    /// Clears the failure that an isolated node recorded for a revision whose rollout succeeded elsewhere.
    private func correctHistory() async throws {
        let cache = context.cache.current
        for (name, desired) in cache.apps where desired.rollout == nil && desired.rollbackReason.isEmpty {
            guard cache.versions[name]?.status?.origin == context.node.id else { continue }
            let changes = AppHistory.mark(desired, failure: "", in: context.store)
            if !changes.isEmpty { try await context.store.write(changes) }
        }
    }
}

/// The obsolete records that one node is responsible for.
struct ObsoleteRecords: Sendable, Hashable {
    var entries: [StoreEntry] = []
    /// Every node must have this node's writes up to this stamp before the entries are deleted.
    var command = StoreStamp.zero
}

extension ObsoleteRecords {
    init(in store: some StorePort) {
        for entry in store.entries(in: Tables.rollouts) {
            guard let key = Tables.rollouts.key(of: entry) else { continue }
            add(entry, of: key.app, writtenAfter: key.command, in: store) { _ in true }
        }
        // A rollout can finish on one node after another has deleted the app.
        for entry in store.entries(in: Tables.confirmed) {
            add(entry, of: entry.key.key, writtenAfter: .init(stamp: .zero, origin: ""), in: store) { $0.value == nil }
        }
        for row in store.rows(in: Tables.placements) {
            let (key, entry) = (row.key, row.entry)
            add(entry, of: key.replica.app, writtenAfter: row.value.command, in: store) { revision in
                guard revision.value != nil else { return true }
                // A record that is still in use stays: its deletion could overwrite a concurrent move.
                guard let desired = Tables.apps.row(revision)?.value, let seen = desired.placementVersions[key.replica]
                else { return false }
                return key.generation < seen.generation
                    || desired.assignment[key.replica] == nil && seen.write == AppVersion.Write(entry)
            }
        }
    }

    private mutating func add(
        _ entry: StoreEntry,
        of app: String,
        writtenAfter earlier: AppVersion.Write,
        in store: some StorePort,
        isReplacedBy: (StoreEntry) -> Bool
    ) {
        guard let revision = store.entry(app, in: Tables.apps) else {
            // The store has already purged the app's tombstone, so the record's own node cleans up.
            if entry.origin == store.node, store.hasSynced { entries.append(entry) }
            return
        }
        guard revision.origin == store.node, earlier < AppVersion.Write(revision), isReplacedBy(revision) else {
            return
        }
        entries.append(entry)
        command = max(command, revision.stamp)
    }
}

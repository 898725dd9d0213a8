package import StellarStore

extension ReplicatedStore: StoreBackend {
    package var received: any StoreBackend { ReceivedView(store: self) }
}

/// See ``StoreBackend/received``. Only reads differ from the store's own.
private struct ReceivedView: StoreBackend {
    let store: ReplicatedStore

    func entry(_ bucket: String, _ key: String) -> StoreEntry? { store.receivedEntry(StoreKey(bucket, key)) }
    func entries(_ bucket: String, prefix: String) -> [StoreEntry] { store.receivedEntries(bucket, prefix: prefix) }
    func changes(in bucket: String) -> StoreFeed { store.receivedChanges(in: bucket) }

    var received: any StoreBackend { self }
    var node: String { store.node }
    var hasUnsavedEntries: Bool { store.hasUnsavedEntries }
    var hasSynced: Bool { store.hasSynced }
    var hasExchanged: Bool { store.hasExchanged }
    var absentMembers: [String] { store.absentMembers }

    func take(_ entries: [StoreEntry]) async throws { try await store.take(entries) }
    func forget(_ name: String) { store.forget(name) }
    func seen() -> [String: StoreStamp] { store.seen() }
    func hasWrites(of origin: String, upTo stamp: StoreStamp) -> Bool { store.hasWrites(of: origin, upTo: stamp) }
    func sync(with names: [String]) async { await store.sync(with: names) }

    func write(
        _ changes: [StoreChange],
        durability: Database.Durability,
        alongside: (@Sendable (Connection) throws -> Void)?
    ) async throws -> [StoreEntry] {
        try await store.write(changes, durability: durability, alongside: alongside)
    }

    func waitConverged(_ stamp: StoreStamp, within limit: Duration) async -> [StoreConvergence] {
        await store.waitConverged(stamp, within: limit)
    }
}

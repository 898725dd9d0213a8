package import StellarStore
package import StellarSystem

/// The replicated key-value store, implemented by ``ReplicatedStore``. Most code should use it through ``Tables``.
///
/// The store is eventually consistent. A write is durable on this node when it returns, and the latest write of a key
/// wins everywhere. Reads come from this node's copy in memory and never block.
package protocol StoreBackend: Sendable {
    /// This node's name, which is recorded as the origin of its writes.
    var node: String { get }

    /// The entry of a key, which may be a tombstone.
    func entry(_ bucket: String, _ key: String) -> StoreEntry?

    /// The entries whose keys start with `prefix`, in byte order, without tombstones.
    func entries(_ bucket: String, prefix: String) -> [StoreEntry]

    /// Writes replicated changes and node-local data in one transaction.
    ///
    /// - Parameters:
    ///   - changes: The replicated changes, if any. Each gets its own stamp.
    ///   - durability: `lazy` skips the flush, for data that is written again after a crash.
    ///   - alongside: Writes node-local data. It may run twice, so it must have no other side effects.
    /// - Returns: The new entries, in the order of `changes`.
    /// - Throws: `StorageError`, `StoreError` if a limit is exceeded, or the error of `alongside`. Nothing is written
    ///   then.
    @discardableResult
    func write(
        _ changes: [StoreChange],
        durability: Database.Durability,
        alongside: (@Sendable (Connection) throws -> Void)?
    ) async throws -> [StoreEntry]

    /// Durably merges entries received from another node. Entries older than the local ones are ignored.
    func take(_ entries: [StoreEntry]) async throws

    /// The changes to a bucket from now on, including deletes and this node's own writes.
    func changes(in bucket: String) -> StoreFeed

    /// A view that also has the entries that this node has received but cannot save, because its disk is full or read-only.
    ///
    /// Use it only to route traffic. A restart loses those entries, so nothing lasting may depend on them.
    var received: any StoreBackend { get }

    /// Whether ``received`` differs from the store.
    var hasUnsavedEntries: Bool { get }

    /// Whether this node has completed a full sync with a live node since startup, or is the only live node.
    var hasSynced: Bool { get }

    /// Whether this node has compared its data with another node's since startup.
    var hasExchanged: Bool { get }

    /// The names of the nodes that replicate the store and are currently down.
    var absentMembers: [String] { get }

    /// Tells the store that the node `name` will not come back, so that the store no longer waits for that node to sync.
    func forget(_ name: String)

    /// For each other node, the stamp up to which it has acknowledged this node's writes.
    func seen() -> [String: StoreStamp]

    /// Waits until every live node has received this node's writes up to `stamp`, and contacts the nodes that are behind.
    ///
    /// - Parameter limit: The timeout. When it expires, the result shows which nodes are still behind.
    func waitConverged(_ stamp: StoreStamp, within limit: Duration) async -> [StoreConvergence]

    /// Whether this store has all writes of a node up to a stamp. ``take(_:)`` alone does not make this true.
    func hasWrites(of origin: String, upTo stamp: StoreStamp) -> Bool

    /// Exchanges all writes with these nodes, without gossip. It gives up after two seconds.
    func sync(with names: [String]) async
}

extension StoreBackend {

    @discardableResult
    package func write(
        _ changes: [StoreChange],
        durability: Database.Durability = .durable
    ) async throws -> [StoreEntry] {
        try await write(changes, durability: durability, alongside: nil)
    }

    /// Writes changes, and waits for the live nodes to receive them, so that the next command can go to any node.
    ///
    /// If gossip has not delivered them within `limit`, they are sent directly to the nodes that respond. The others get them later.
    package func writeAndReplicate(_ changes: [StoreChange], within limit: Duration = .seconds(3)) async throws {
        guard !changes.isEmpty, let stamp = try await write(changes).map(\.stamp).max() else { return }
        let behind = await waitConverged(stamp, within: limit).filter { $0.state == .behind }
        if !behind.isEmpty { await sync(with: behind.map(\.node)) }
    }

    /// Waits until ``hasExchanged`` is true, the timeout expires, or `expectsPeers` returns false.
    package func waitForExchange(within timeout: Duration, clock: HostClock, while expectsPeers: () async -> Bool) async
    {
        let end = clock.now + timeout
        while !hasExchanged, clock.now < end, await expectsPeers() {
            guard (try? await clock.sleep(for: .milliseconds(100))) != nil else { return }
        }
    }
}

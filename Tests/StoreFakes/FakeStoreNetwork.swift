import Logging
package import StellarStore
import StellarTestKit
import Synchronization

extension ReplicatedStore {
    /// Opens a store for a node with no peers.
    package static func alone(_ database: Database, node: String) async throws -> ReplicatedStore {
        try await open(database, node: node, logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
    }
}

/// Stores of several nodes on real databases, with a network between them that a test can disturb.
package final class FakeStoreNetwork: Sendable {
    private struct State {
        var stores: [String: ReplicatedStore] = [:]
        var listeners: [String: @Sendable (StoreGossipEvent) -> Void] = [:]
        var isGossipLost = false
        var deaf: Set<String> = []
        var dead: Set<String> = []
        /// The number of frames to deliver in the next exchange, or nil for no limit.
        var frames: Int?
        var exchanges = 0
    }

    private let state = Mutex(State())

    /// The number of exchanges started.
    package var exchanges: Int { state.withLock { $0.exchanges } }

    /// Whether gossip messages are dropped.
    package var isGossipLost: Bool {
        get { state.withLock { $0.isGossipLost } }
        set { state.withLock { $0.isGossipLost = newValue } }
    }

    /// Drops all further gossip messages to this node.
    package func deafen(_ name: String) { _ = state.withLock { $0.deaf.insert(name) } }

    /// Makes the next exchange fail after this many frames.
    package func breakNextExchange(after frames: Int) { state.withLock { $0.frames = frames } }

    /// Marks a node as dead in the list of all members.
    package func declareDead(_ name: String) { _ = state.withLock { $0.dead.insert(name) } }

    /// The transport through which a node reaches its peers.
    package func peers(of name: String) -> any StoreTransport { FakeStoreTransport(network: self, node: name) }

    package func store(_ name: String) -> ReplicatedStore? { state.withLock { $0.stores[name] } }

    /// Runs `body` while the stores of these nodes are running.
    package static func with(
        _ names: [String],
        _ body: (FakeStoreNetwork, [String: ReplicatedStore]) async throws -> Void
    ) async throws {
        try await TemporaryDirectory.with { path in
            let network = FakeStoreNetwork()
            var databases: [Database] = []
            var stores: [String: ReplicatedStore] = [:]
            for name in names {
                let database = try await Database.open(path: "\(path)/\(name).db")
                databases.append(database)
                stores[name] = try await ReplicatedStore.alone(database, node: name)
            }
            let made = stores
            network.state.withLock { $0.stores = made }
            for (name, store) in stores { store.connect(FakeStoreTransport(network: network, node: name)) }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for (name, store) in stores {
                    group.addTask { await store.run() }
                    group.addTask {
                        await store.synchronize(
                            gossip: FakeStoreGossip(network: network, node: name),
                            peers: FakeStoreTransport(network: network, node: name)
                        )
                    }
                }
                defer { group.cancelAll() }
                try await body(network, stores)
            }
            for database in databases { await database.close() }
        }
    }

    fileprivate func listen(_ name: String, _ report: @escaping @Sendable (StoreGossipEvent) -> Void) {
        let others = state.withLock { state in
            state.listeners[name] = report
            return state.stores.keys.filter { $0 != name }
        }
        for other in others { report(.alive(other)) }
    }

    fileprivate func deliver(_ message: [UInt8], to names: [String]?, from sender: String) {
        let listeners = state.withLock { state in
            state.isGossipLost
                ? []
                : state.listeners.filter { name, _ in
                    !state.deaf.contains(name) && names?.contains(name) ?? (name != sender)
                }.map(\.value)
        }
        for report in listeners { report(.message(message)) }
    }

    fileprivate func others(of name: String) -> [StorePeer] {
        state.withLock { state in
            state.stores.keys.filter { $0 != name }.sorted().map { other in
                StorePeer(name: other, state: state.dead.contains(other) ? .dead : .alive)
            }
        }
    }

    /// Starts an exchange, and returns its frame limit.
    fileprivate func begin() -> Int? {
        state.withLock { state in
            state.exchanges += 1
            defer { state.frames = nil }
            return state.frames
        }
    }
}

private struct FakeStoreGossip: StoreGossip {
    var network: FakeStoreNetwork
    var node: String

    func listen(_ report: @escaping @Sendable (StoreGossipEvent) -> Void) async {
        network.listen(node, report)
        let (never, continuation) = AsyncStream.makeStream(of: Void.self)
        await withTaskCancellationHandler {
            for await _ in never {}
        } onCancel: {
            continuation.finish()
        }
    }

    func broadcast(_ message: [UInt8], about subject: String) async {
        network.deliver(message, to: nil, from: node)
    }

    func send(_ message: [UInt8], to name: String) async { network.deliver(message, to: [name], from: node) }
}

private struct FakeStoreTransport: StoreTransport {
    var network: FakeStoreNetwork
    var node: String

    func others() async -> [StorePeer] { network.others(of: node) }

    func exchange<Outcome: Sendable>(
        with name: String,
        _ body: @Sendable (StoreChannel) async throws -> Outcome
    ) async throws -> Outcome {
        guard let other = network.store(name) else { throw StorePeerError(.unavailable, "\(name) is not there") }
        let (caller, called) = StoreChannel.pair(frames: network.begin())
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                do {
                    try await other.answer(on: called, from: node)
                    called.finish()
                } catch {
                    called.finish()
                    throw error
                }
            }
            let outcome: Outcome
            do {
                outcome = try await body(caller)
            } catch {
                caller.finish()
                throw error
            }
            try await group.waitForAll()
            return outcome
        }
    }

    func seen(
        _ origin: String,
        by names: [String],
        limit: Duration
    ) async -> [String: Result<StoreStamp, StorePeerError>] {
        var answers: [String: Result<StoreStamp, StorePeerError>] = [:]
        for name in names { answers[name] = network.store(name).map { .success($0.stamp(of: origin)) } }
        return answers
    }
}

extension StoreChannel {
    /// Creates the two ends of a stream.
    ///
    /// - Parameter frames: The total number of frames, in both directions, after which the stream fails.
    package static func pair(frames: Int? = nil) -> (StoreChannel, StoreChannel) {
        let (there, toThere) = AsyncStream.makeStream(of: [UInt8].self)
        let (back, toBack) = AsyncStream.makeStream(of: [UInt8].self)
        let gate = FrameGate(frames)
        @Sendable func end(_ out: AsyncStream<[UInt8]>.Continuation, _ incoming: AsyncStream<[UInt8]>) -> StoreChannel {
            StoreChannel(
                send: { bytes in
                    guard gate.pass() else {
                        toThere.finish()
                        toBack.finish()
                        throw StorePeerError(.unavailable, "the stream broke")
                    }
                    out.yield(bytes)
                },
                receive: {
                    for await bytes in incoming { return bytes }
                    return nil
                },
                finish: { out.finish() }
            )
        }
        return (end(toThere, back), end(toBack, there))
    }
}

/// Counts frames down.
private final class FrameGate: Sendable {
    private let left: Mutex<Int?>

    init(_ frames: Int?) { left = Mutex(frames) }

    func pass() -> Bool {
        left.withLock { left in
            guard let some = left else { return true }
            guard some > 0 else { return false }
            left = some - 1
            return true
        }
    }
}

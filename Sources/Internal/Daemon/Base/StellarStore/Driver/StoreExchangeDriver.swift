import Logging
import StellarSystem
import Synchronization

/// Runs one exchange over a stream. It reads and writes concurrently, so that the two sides cannot deadlock on flow
/// control.
actor StoreExchangeDriver {
    /// An exchange fails if it makes no progress for this long.
    static let timeout = Duration.seconds(30)

    private enum Step {
        case send([UInt8])
        case more
        case finish
    }

    private var exchange: StoreExchange
    private let channel: StoreChannel
    private let store: ReplicatedStore
    private let (steps, plan) = AsyncStream.makeStream(of: Step.self)
    private let clock: HostClock
    private var lastProgress: ContinuousClock.Instant
    private var isFinished = false
    /// Why some of the peer's entries could not be saved.
    private var storageError: StorageError?

    init(_ exchange: StoreExchange, on channel: StoreChannel, store: ReplicatedStore) {
        self.exchange = exchange
        self.channel = channel
        self.store = store
        clock = store.clock
        lastProgress = clock.now
    }

    /// Runs the exchange until both sides have sent everything.
    ///
    /// - Throws: ``StorePeerError``, ``StoreWireError``, or `StorageError` if this node cannot store the entries.
    func run() async throws {
        try await perform(exchange.start())
        try await withThrowingTaskGroup(of: Bool.self) { group in
            group.addTask {
                try await self.read()
                return true
            }
            group.addTask {
                try await self.write()
                return true
            }
            group.addTask {
                try await self.watch()
                return false
            }
            defer { group.cancelAll() }
            var done = 0
            while done < 2, let isDone = try await group.next() { done += isDone ? 1 : 0 }
        }
    }

    private func read() async throws {
        while let bytes = try await channel.receive() {
            lastProgress = clock.now
            try await perform(try exchange.receive(bytes))
        }
        guard isFinished else { throw StorePeerError(.unavailable, "the store sync ended early") }
    }

    private func write() async throws {
        for await step in steps {
            switch step {
            case .send(let bytes): try await channel.send(bytes)
            case .more: try await perform(exchange.next())
            case .finish:
                channel.finish()
                return
            }
            lastProgress = clock.now
        }
    }

    /// A watchdog that throws if the exchange stalls. It never returns normally.
    private func watch() async throws {
        while true {
            try await clock.sleep(for: Self.timeout / 6)
            if clock.now - lastProgress > Self.timeout {
                throw StorePeerError(
                    .timedOut,
                    "the store sync made no progress for \(Self.timeout.components.seconds) seconds"
                )
            }
        }
    }

    private func perform(_ effects: [StoreExchangeEffect]) async throws {
        for effect in effects {
            switch effect {
            case .send(let bytes): plan.yield(.send(bytes))
            case .more: plan.yield(.more)
            case .store(let input):
                try await save(input)
                lastProgress = clock.now
                try await perform(exchange.stored())
            case .finished:
                isFinished = true
                plan.yield(.finish)
            }
        }
    }

    /// If entries cannot be saved, the exchange still receives the rest as ``UnsavedEntries``. It then fails, before this
    /// node would claim to have them.
    private func save(_ input: StoreInput) async throws {
        if case .exchanged = input {
            do { try await store.submit(input) } catch let error as StorageError { storageError = error }
        } else if let storageError {
            throw storageError
        } else {
            try await store.submit(input)
        }
    }

    /// The current state of the exchange, for the machine.
    var state: StoreExchange { exchange }
}

extension ReplicatedStore {
    /// The maximum number of concurrent incoming exchanges. Each keeps a few messages in memory.
    package static let maximumIncomingExchanges = 8
    /// The limit per host, so that one host cannot starve the others. A node opens one at a time, plus one after a lost
    /// connection.
    package static let maximumIncomingExchangesOfHost = 2

    /// The number of open incoming exchanges.
    package var incomingExchanges: Int { state.withLock { $0.incomingExchanges.values.reduce(0, +) } }

    /// Syncs this store with another node's. Afterwards, each has all entries of both.
    ///
    /// - Throws: ``StorePeerError``; `StorageError`.
    package func exchange(with name: String, isFull: Bool, peers: any StoreTransport) async throws {
        let exchange = state.withLock { $0.machine.exchange(with: name, isFull: isFull) }
        let result: Result<StoreExchange, any Error>
        do {
            result = .success(try await peers.exchange(with: name) { try await self.speak(exchange, on: $0) })
        } catch {
            result = .failure(error)
        }
        let (outcome, isFailed) = (try? result.get()).map { ($0, false) } ?? (exchange, true)
        update { $0.machine.exchangeEnded(outcome, failed: isFailed, now: StoreTime(clock), using: &$0.random) }
        _ = try result.get()
    }

    /// Syncs this store with a node that a client has named.
    ///
    /// - Throws: ``StorePeerError``: `notFound`, `unavailable`.
    package func compare(with name: String) async throws {
        guard let peers = state.withLock({ $0.peers }), await peers.others().contains(where: { $0.name == name }) else {
            throw StorePeerError(.notFound, "no other node is named \"\(name)\"")
        }
        try await exchange(with: name, isFull: false, peers: peers)
    }

    /// Syncs this store with several nodes in parallel, for when gossip has been too slow. Failures are ignored.
    package func sync(with names: [String]) async {
        await withTaskGroup(of: Bool.self) { group in
            for name in names {
                group.addTask {
                    try? await self.compare(with: name)
                    return true
                }
            }
            group.addTask { [clock] in
                try? await clock.sleep(for: Self.syncLimit)
                return false
            }
            for _ in names { guard await group.next() == true else { break } }
            group.cancelAll()
        }
    }

    /// Whether this store has all writes of a node up to a stamp.
    package func hasWrites(of origin: String, upTo stamp: StoreStamp) -> Bool {
        state.withLock { $0.machine.vector[origin] >= stamp }
    }

    /// Short, as a user waits for a command.
    private static let syncLimit = Duration.seconds(2)

    /// Hands this node's last writes to another node before shutdown. Otherwise the cluster would lack them until this
    /// node is back.
    package func handOver(to peers: any StoreTransport) async {
        let stamp = ownStamp
        guard stamp > .zero, !seen().values.contains(where: { $0 >= stamp }) else { return }
        try? await clock.withTimeout(Self.handOverLimit) {
            let alive = await peers.others().filter { $0.state == .alive }
            for peer in self.shuffled(alive).prefix(Self.handOverTries) {
                if (try? await self.exchange(with: peer.name, isFull: false, peers: peers)) != nil { return }
            }
        }
    }

    private func shuffled(_ peers: [StorePeer]) -> [StorePeer] {
        state.withLock { peers.shuffled(using: &$0.random) }
    }

    /// Short, as an operator waits for the daemon to stop.
    private static let handOverLimit = Duration.seconds(3)
    private static let handOverTries = 3

    /// Serves an exchange that another node has opened.
    ///
    /// - Parameter host: Any string that identifies the remote host.
    /// - Throws: ``StorePeerError`` with `unavailable` if ``maximumIncomingExchanges`` or
    ///   ``maximumIncomingExchangesOfHost`` is reached.
    package func answer(on channel: StoreChannel, from host: String) async throws {
        let exchange = try state.withLock { state in
            let (all, own) = (state.incomingExchanges.values.reduce(0, +), state.incomingExchanges[host] ?? 0)
            guard all < Self.maximumIncomingExchanges, own < Self.maximumIncomingExchangesOfHost else {
                throw StorePeerError(.unavailable, "this node is already serving \(all) store syncs; try another node")
            }
            state.incomingExchanges[host] = own + 1
            return state.machine.exchange()
        }
        var outcome = exchange
        var isFailed = true
        defer {
            update { state in
                let left = (state.incomingExchanges[host] ?? 1) - 1
                state.incomingExchanges[host] = left > 0 ? left : nil
                state.machine.exchangeEnded(outcome, failed: isFailed, now: StoreTime(clock), using: &state.random)
            }
        }
        outcome = try await speak(exchange, on: channel)
        isFailed = false
    }

    private func speak(_ exchange: StoreExchange, on channel: StoreChannel) async throws -> StoreExchange {
        let driver = StoreExchangeDriver(exchange, on: channel, store: self)
        try await driver.run()
        return await driver.state
    }
}

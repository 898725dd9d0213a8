public import Logging
public import NIOCore
public import NIOPosix
public import ServiceLifecycle
import StellarCore
import StellarSystem
import Synchronization

/// A cluster member that tracks the other members, announces itself, and reconnects to lost peers.
///
/// The node speaks the protocol of HashiCorp's memberlist (SWIM with the Lifeguard extensions) over UDP datagrams and
/// TCP streams on one port. Invalid messages are dropped and never stop the node.
///
/// Subscribe to ``events()`` and ``messages()``, call ``start()``, and then call ``run()`` in a task or a `ServiceGroup`. A
/// node runs only once. All methods are safe to call from any task.
///
/// Joining, sending, broadcasting and updating metadata throw `StellarError` with code `failedPrecondition` before the node
/// has started, and after it has left or stopped.
public final class GossipNode: ServiceLifecycle.Service {
    /// The time between attempts to rebind a closed socket.
    static let retryInterval = Duration.seconds(1)

    private let configuration: GossipNodeConfiguration
    private let store: KnownPeersFile?
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let loop: NIOLoopBoundBox<GossipLoop>
    private let eventReaders = GossipReaders<GossipNodeEvent>()
    private let messageReaders = GossipReaders<[UInt8]>()
    private let saveRequests: AsyncStream<Void>
    /// Serializes binding and closing the sockets.
    private let socketLock = AsyncLock()
    private let hasStarted = Atomic(false)
    private let hasRun = Atomic(false)

    /// Creates a node without binding any sockets.
    ///
    /// - Parameters:
    ///   - configuration: The node's name, addresses and keys.
    ///   - eventLoopGroup: The node uses one loop of this group, which must outlive it. A busy loop delays responses to probes.
    ///   - logger: Receives membership changes, and warnings about dropped packets.
    /// - Throws: `StellarError` with code `invalidArgument` if a setting is invalid.
    public init(
        _ configuration: GossipNodeConfiguration,
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "stellar.gossip")
    ) throws {
        let declared = try configuration.checked()
        let eventLoop = eventLoopGroup.next()
        let (saveRequests, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        self.configuration = configuration
        store = configuration.knownPeersPath.map { KnownPeersFile(path: $0) }
        self.eventLoop = eventLoop
        self.logger = logger
        self.saveRequests = saveRequests
        loop = NIOLoopBoundBox.makeBoxSendingValue(
            GossipLoop(
                configuration,
                declared: declared,
                eventLoop: eventLoop,
                logger: logger,
                events: eventReaders,
                messages: messageReaders,
                saveRequested: continuation
            ),
            eventLoop: eventLoop
        )
    }

    deinit {
        // Only run() closes the sockets otherwise.
        if hasStarted.load(ordering: .relaxed), !hasRun.load(ordering: .relaxed) {
            eventLoop.execute { [loop] in loop.value.stop() }
        }
        eventReaders.finish()
        messageReaders.finish()
    }

    // MARK: Running

    /// Binds the UDP and TCP sockets and starts contacting peers. ``run()`` calls this method if necessary.
    ///
    /// Calling it again has no effect. Call ``run()`` afterwards.
    ///
    /// - Returns: The advertised endpoint, with the actual port if the configured one is 0.
    /// - Throws: `StellarError` with code `alreadyExists` if the port is in use, `notFound` if this host does not have the
    ///   address, `permissionDenied` for a privileged port, `failedPrecondition` if the node has stopped, or `unavailable`.
    ///   No socket remains bound after an error.
    @discardableResult
    public func start() async throws -> GossipEndpoint {
        try await socketLock.withLock { try await bind() }
    }

    private func bind() async throws -> GossipEndpoint {
        guard await onLoop({ $0.isStopped }) == false else { throw StellarError.nodeStopped }
        if let endpoint = await onLoop({ $0.isBound ? $0.machine?.own.endpoint : nil }) ?? nil { return endpoint }
        do {
            // Reuse the previous endpoint, if any, because peers expect to find this node there.
            let before = await onLoop { $0.bound } ?? nil
            let sockets = try await GossipSockets.bind(before ?? configuration.bind, to: loop)
            hasStarted.store(true, ordering: .relaxed)
            let known = before == nil ? await load() : []
            let loop = loop
            return try await eventLoop.submit { loop.value.began(sockets, known: known) }.get()
        } catch {
            let text = "\(error)"
            _ = await onLoop { $0.problem = text }
            throw error
        }
    }

    private func load() async -> [KnownPeer] {
        guard let store else { return [] }
        do {
            return try await store.load()
        } catch {
            logger.error(
                "cannot load the known peers; using only the configured peers",
                metadata: ["reason": "\(error)"]
            )
            return []
        }
    }

    /// Runs the node until a graceful shutdown or until the task is cancelled, and then finishes the feeds and returns.
    ///
    /// On a graceful shutdown, the node leaves the cluster first. Cancellation closes the sockets without notifying peers, so
    /// they report a failure unless you have called ``leave(within:)``. If a socket closes unexpectedly, the node tries to
    /// rebind it every second.
    ///
    /// - Throws: The errors of ``start()``, or `StellarError` with code `failedPrecondition` on a second call.
    public func run() async throws {
        guard !hasRun.exchange(true, ordering: .relaxed) else {
            throw StellarError(.failedPrecondition, "a gossip node can run only once; create a new node")
        }
        defer {
            eventReaders.finish()
            messageReaders.finish()
        }
        do {
            try await start()
        } catch {
            await stop()
            throw error
        }
        async let saving: Void = saveOnRequest()
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await self.keepBound() }
            group.addTask { if (try? await gracefulShutdown()) != nil { await self.leave() } }
            await group.next()
            group.cancelAll()
            await stop()
        }
        await saving
    }

    private func keepBound() async {
        while !Task.isCancelled {
            if let sockets = await sockets() {
                await untilClosed(sockets)
            } else {
                try? await Task.sleep(for: Self.retryInterval)
                guard !Task.isCancelled else { return }
                let before = await onLoop { $0.problem } ?? nil
                do {
                    try await start()
                    logger.notice("gossip sockets are bound again")
                } catch {
                    if before == nil {
                        logger.error("cannot bind the gossip sockets; retrying", metadata: ["reason": "\(error)"])
                    }
                }
            }
        }
    }

    /// Waits until one of the sockets is closed, by ``stop()`` or by an error, and closes the other.
    private func untilClosed(_ sockets: GossipSockets) async {
        sockets.datagrams.closeFuture.whenComplete { _ in sockets.streams.close(promise: nil) }
        sockets.streams.closeFuture.whenComplete { _ in sockets.datagrams.close(promise: nil) }
        await withTaskCancellationHandler {
            try? await sockets.datagrams.closeFuture.get()
            try? await sockets.streams.closeFuture.get()
        } onCancel: {
            sockets.datagrams.close(promise: nil)
        }
    }

    private func stop() async {
        await socketLock.withLock { _ = await onLoop { $0.stop() } }
    }

    private func saveOnRequest() async {
        for await _ in saveRequests { await save() }
        await save()
    }

    private func save() async {
        guard let store, let peers = await onLoop({ $0.takeSaved() }) ?? nil else { return }
        do {
            try await store.save(peers)
        } catch {
            logger.error("cannot save the known peers", metadata: ["reason": "\(error)"])
        }
    }

    /// Leaves the cluster, so that peers do not report a failure or try to reconnect. The node cannot join again.
    ///
    /// The node responds to probes until ``run()`` returns. This method also works in a cancelled task.
    ///
    /// - Parameter limit: The maximum time to wait, clamped to between 0 and 60 seconds.
    /// - Returns: Whether the leave message was sent as often as the protocol requires. It is not acknowledged.
    @discardableResult
    public func leave(within limit: Duration = .seconds(5)) async -> Bool {
        let limit = min(max(limit, .zero), .seconds(60))
        let loop = loop
        let eventLoop = eventLoop
        let sent = eventLoop.flatSubmit { () -> EventLoopFuture<Bool> in
            let promise = eventLoop.makePromise(of: Bool.self)
            let timer = eventLoop.scheduleTask(in: TimeAmount(limit)) { promise.succeed(false) }
            loop.value.leave().whenSuccess { isSent in
                timer.cancel()
                promise.succeed(isSent)
            }
            return promise.futureResult
        }
        return (try? await sent.get()) ?? false
    }

    // MARK: Feeds

    /// Returns a feed of future membership changes. Subscribe before ``start()`` to see every node join.
    public func events() -> GossipFeed<GossipNodeEvent> { eventReaders.feed() }

    /// Returns a feed of future broadcasts and direct messages from other nodes. The protocol does not name the sender.
    public func messages() -> GossipFeed<[UInt8]> { messageReaders.feed() }

    // MARK: State

    /// Returns all known nodes, including this one, sorted by name.
    ///
    /// A dead node is listed until it returns or is removed with ``forget(_:)``. A node that left is listed for
    /// 24 hours. The list is empty before the node starts, and no longer tracks the cluster after it stops.
    public func members() async -> [MemberStatus] { await onLoop { $0.members() } ?? [] }

    /// Returns the connection status of each peer, starting with the configured peers.
    public func peers() async -> [PeerStatus] { await onLoop { $0.peers() } ?? [] }

    /// Returns the round-trip times of the nodes that acknowledged at least one ping, sorted by name.
    package func roundTrips() async -> [RoundTripStatus] { await onLoop { $0.roundTrips() } ?? [] }

    package func counters() async -> GossipNodeCounters {
        await onLoop { GossipNodeCounters(machine: $0.machine?.counters ?? .init(), drops: $0.drops) } ?? .init()
    }

    /// Why the sockets are not bound; nil if they are.
    package func problem() async -> String? {
        guard let problem = await onLoop({ $0.problem }) else { return "the node is not running" }
        return problem
    }

    // MARK: Requests

    /// Updates this node's metadata and announces it to the cluster.
    ///
    /// - Throws: `StellarError` with code `invalidArgument` if the metadata exceeds 512 bytes.
    public func updateMetadata(_ bytes: [UInt8]) async throws {
        try await whileRunning { loop in
            guard loop.machine?.update(metadata: bytes) == true else {
                throw GossipNodeConfiguration.metadataTooLong(bytes.count)
            }
        }
    }

    /// Sends a user message to one live node.
    ///
    /// - Parameters:
    ///   - message: At most 16 MiB over TCP. Over UDP, 1,350 bytes minus the length of the label always fit.
    ///   - name: The name of the receiving node.
    ///   - reliably: If `true`, sends over TCP and returns once the bytes are written. Otherwise sends a UDP datagram, which
    ///     may be lost.
    /// - Throws: `StellarError` with code `notFound` if no live node has the name, `invalidArgument` if the message is too
    ///   long, or `unavailable`. After a `CancellationError`, the message may still arrive.
    public func send(_ message: [UInt8], to name: String, reliably: Bool = false) async throws {
        try await whileRunning { $0.send(message, to: name, reliably: reliably) }.getUnlessCancelled()
    }

    /// Queues a user message for best-effort delivery by gossip.
    ///
    /// The node sends the message a few times (see ``GossipTiming/retransmitMultiplier``) to random members, so a member may
    /// get it several times or not at all. As in memberlist, receivers do not forward it automatically. To reach the whole
    /// cluster, each receiver should broadcast the messages that are new to it. The queue holds 32 KiB, and drops messages
    /// when it is full.
    ///
    /// - Parameters:
    ///   - message: It must fit in one datagram. 1,350 bytes minus the length of the label always fit.
    ///   - subject: A local key, which is not sent. The message replaces any queued message with the same subject.
    /// - Throws: `StellarError` with code `invalidArgument` if the message is too long.
    public func broadcast(_ message: [UInt8], about subject: String) async throws {
        try await whileRunning { loop in
            guard loop.machine?.broadcast(message, about: subject) == true else {
                throw StellarError(
                    .invalidArgument,
                    "cannot broadcast a message of \(message.count) bytes: it does not fit in a datagram"
                )
            }
        }
    }

    /// Makes a single attempt to join the peer at an address. For retries, use ``GossipNodeConfiguration/peers``.
    ///
    /// New nodes become members once they respond to a ping, which can be after this method returns. Wait for
    /// ``GossipNodeEvent/joined(_:)`` before you send to them.
    ///
    /// - Parameter address: `HOST`, `HOST:PORT`, an IPv6 address or `[IPv6]:PORT`. The default port is 7946.
    /// - Returns: The number of nodes in the peer's state.
    /// - Throws: `StellarError` with code `invalidArgument`, or `unavailable` if the peer is unreachable or has another key
    ///   or label. After a `CancellationError`, the attempt continues until ``GossipTiming/streamTimeout``, and may succeed.
    @discardableResult
    public func join(_ address: String) async throws -> Int {
        guard let peer = PeerAddress(address) else {
            throw StellarError(
                .invalidArgument,
                "cannot join \(String(reflecting: address)): use HOST, HOST:PORT, an IPv6 address or [IPv6]:PORT"
            )
        }
        let reached = try await whileRunning { $0.reach(peer, unlessMember: false) }.getUnlessCancelled()
        if case .failed(_, let reason) = reached.outcome {
            throw StellarError(.unavailable, "cannot join \(peer): \(reason)")
        }
        return reached.nodes
    }

    /// Forgets a node that is dead or has left, and stops reconnecting to it. Configured peer addresses are kept.
    ///
    /// - Throws: `StellarError` with code `notFound`, or `failedPrecondition` if the node is alive.
    public func forget(_ name: String) async throws {
        try await eventLoop.submit { [loop] in try loop.value.forget(name) }.get()
    }

    /// Probes a node ahead of schedule, for example because an application connection to it broke.
    ///
    /// This is only a hint. The node is declared dead only if the probes fail.
    package func doubt(_ name: String) async {
        _ = await onLoop { loop in
            loop.machine?.doubt(name, now: GossipClock.now)
            loop.drainEffects()
        }
    }

    /// Sets the nodes that pay for their traffic. They are probed less often, and broadcasts neither reach nor leave them.
    package func setMeteredNodes(_ names: Set<String>) async {
        _ = await onLoop { loop in
            loop.machine?.meteredNodes = names
            loop.rejoin.isMetered = names.contains(loop.configuration.name)
        }
    }

    // MARK: Keys

    /// Returns the encryption keys, primary key first. The result is empty if gossip is not encrypted.
    public func keys() async -> [GossipKey] { await onLoop { $0.codec.keyring?.keys ?? [] } ?? [] }

    /// Adds a decryption key.
    ///
    /// - Throws: `StellarError` with code `failedPrecondition` if gossip is not encrypted.
    public func addKey(_ key: GossipKey) async throws {
        try await changeKeys { $0.add(key) }
    }

    /// Sets the primary key, which encrypts outgoing messages.
    ///
    /// - Throws: `StellarError` with code `failedPrecondition` if gossip is not encrypted, or `notFound` if
    ///   the key was not added.
    public func useKey(_ key: GossipKey) async throws {
        try await changeKeys { try $0.use(key) }
    }

    /// Removes a decryption key.
    ///
    /// - Throws: `StellarError` with code `failedPrecondition` if gossip is not encrypted, or for the
    ///   primary key.
    public func removeKey(_ key: GossipKey) async throws {
        try await changeKeys { try $0.remove(key) }
    }

    private func changeKeys(_ change: @escaping @Sendable (inout Keyring) throws -> Void) async throws {
        let loop = loop
        try await eventLoop.submit {
            guard var keyring = loop.value.codec.keyring else {
                throw StellarError(
                    .failedPrecondition,
                    "cannot change the gossip keys: this node started without a key, so its cluster is not encrypted"
                )
            }
            try change(&keyring)
            loop.value.codec.keyring = keyring
        }.get()
    }

    // MARK: The loop

    /// The sockets; nil while they are not bound.
    func sockets() async -> GossipSockets? { await onLoop { $0.sockets } ?? nil }

    /// Runs `body` and its effects on the event loop. Throws if the node is not running.
    private func whileRunning<R: Sendable>(_ body: @escaping @Sendable (GossipLoop) throws -> R) async throws -> R {
        try await eventLoop.submit { [loop] in
            try loop.value.requireRunning()
            defer { loop.value.drainEffects() }
            return try body(loop.value)
        }.get()
    }

    /// Runs `body` on the event loop. Returns nil if the loop has shut down.
    private func onLoop<R: Sendable>(_ body: @escaping @Sendable (GossipLoop) -> R) async -> R? {
        let loop = loop
        return try? await eventLoop.submit { body(loop.value) }.get()
    }
}

extension StellarError {
    static let nodeStopped = StellarError(.failedPrecondition, "the gossip node has left or stopped; create a new node")
}

extension EventLoopFuture where Value: Sendable {
    /// Waits for the result, or throws `CancellationError`. Cancellation does not stop the operation itself.
    fileprivate func getUnlessCancelled() async throws -> Value {
        let results = AsyncStream { continuation in whenComplete { continuation.yield($0) } }
        for await result in results { return try result.get() }
        throw CancellationError()
    }
}

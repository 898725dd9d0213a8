package import Logging
package import NIOCore
import NIOPosix

/// A cluster member that tracks the other members, announces itself, and reconnects to lost peers.
///
/// The node speaks the protocol of HashiCorp's memberlist (SWIM with the Lifeguard extensions) over UDP datagrams and
/// TCP streams on one port. A single event loop owns its ``MembershipMachine`` and ``Rejoin`` state. Invalid messages
/// are dropped and never stop the node.
///
/// At this layer, peers are authenticated only by the shared cluster keys: anyone who holds a key can send messages
/// about any node. Per-peer authentication would belong in ``GossipLoop/received(_:from:)`` and
/// ``GossipLoop/respond(to:from:)``, before a message reaches the machine.
///
///     let node = try GossipNode(configuration, logger: logger)
///     let events = node.events()
///     async let running: Void = node.run()
///     for await event in events { … }
package final class GossipNode: Sendable {
    /// The time between attempts to rebind a closed socket.
    static let retryInterval = Duration.seconds(1)

    private let configuration: GossipNodeConfiguration
    private let store: (any KnownPeerStorage)?
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let loop: NIOLoopBoundBox<GossipLoop>
    private let eventReaders = GossipReaders<GossipNodeEvent>()
    private let messageReaders = GossipReaders<[UInt8]>()
    private let saveRequests: AsyncStream<Void>

    /// Creates a node without binding any sockets.
    ///
    /// - Parameter store: Persistent storage for known peers. Without it, a restarted node knows only its configured
    ///   peers.
    /// - Throws: ``GossipNodeError`` with code `invalid` if the name, label, metadata or a peer address is invalid.
    package init(
        _ configuration: GossipNodeConfiguration,
        store: (any KnownPeerStorage)? = nil,
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger
    ) throws {
        let declared = try configuration.checked()
        let eventLoop = eventLoopGroup.next()
        let (saveRequests, continuation) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        self.configuration = configuration
        self.store = store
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
        eventReaders.finish()
        messageReaders.finish()
    }

    // MARK: Running

    /// Binds the UDP and TCP sockets and starts contacting peers. ``run()`` calls this method if necessary.
    ///
    /// - Returns: The advertised endpoint.
    /// - Throws: ``GossipNodeError`` with code `portTaken`, `addressMissing`, `notPermitted` or `unavailable`. No
    ///   socket remains bound after an error.
    @discardableResult
    package func start() async throws -> GossipEndpoint {
        if let endpoint = await onLoop({ $0.isBound ? $0.machine?.own.endpoint : nil }) ?? nil { return endpoint }
        do {
            // Reuse the previous endpoint, if any, because peers expect to find this node there.
            let before = await onLoop { $0.bound } ?? nil
            let sockets = try await GossipSockets.bind(before ?? configuration.bind, to: loop)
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

    /// Runs the node until the task is cancelled. Call this method only once.
    ///
    /// Cancellation closes the sockets without notifying or waiting for peers. To leave gracefully, call
    /// ``leave(within:)`` first. If a socket closes unexpectedly, the node tries to rebind it every second and logs any
    /// failure.
    ///
    /// - Throws: ``GossipNodeError`` if the sockets cannot be bound at the start.
    package func run() async throws {
        if await onLoop({ $0.isBound }) != true { try await start() }
        await withDiscardingTaskGroup { group in
            group.addTask { await self.saveOnRequest() }
            await keepBound()
            await stop()
        }
        eventReaders.finish()
        messageReaders.finish()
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
        _ = await onLoop { $0.stop() }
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

    /// Leaves the cluster, so that peers do not try to reconnect. The node responds until ``run()`` is cancelled.
    ///
    /// - Returns: `false` if the leave message did not reach its retransmit limit within `limit`.
    @discardableResult
    package func leave(within limit: Duration) async -> Bool {
        let loop = loop
        let eventLoop = eventLoop
        let sent = eventLoop.flatSubmit { () -> EventLoopFuture<Bool> in
            let promise = eventLoop.makePromise(of: Bool.self)
            let timer = eventLoop.scheduleTask(in: TimeAmount(limit)) { promise.succeed(false) }
            loop.value.leave().whenComplete { _ in
                timer.cancel()
                promise.succeed(true)
            }
            return promise.futureResult
        }
        return (try? await sent.get()) ?? false
    }

    // MARK: Feeds

    /// Returns a feed of future membership changes.
    package func events() -> GossipFeed<GossipNodeEvent> { eventReaders.feed() }

    /// Returns a feed of future user messages from other nodes.
    package func messages() -> GossipFeed<[UInt8]> { messageReaders.feed() }

    // MARK: State

    /// Returns all known nodes, including this one, sorted by name.
    ///
    /// A dead node is listed until it returns or is removed with ``forget(_:)``. A node that left is listed for
    /// ``RejoinConfiguration/leftRetention``.
    package func members() async -> [MemberStatus] { await onLoop { $0.members() } ?? [] }

    /// Returns the connection status of each peer, starting with the configured peers.
    package func peers() async -> [PeerStatus] { await onLoop { $0.peers() } ?? [] }

    /// Returns the round-trip times of the nodes that acknowledged at least one ping, sorted by name.
    package func roundTrips() async -> [RoundTripStatus] { await onLoop { $0.roundTrips() } ?? [] }

    package func counters() async -> GossipNodeCounters { await onLoop { $0.allCounters() } ?? GossipNodeCounters() }

    package func health() async -> GossipHealth { await onLoop { $0.health() } ?? GossipHealth.ended }

    // MARK: Requests

    /// Updates this node's metadata and announces it to the cluster.
    ///
    /// - Throws: ``GossipNodeError`` with code `invalid` if the metadata exceeds 512 bytes.
    package func updateMetadata(_ bytes: [UInt8]) async throws {
        let isTaken = await onLoop { loop in
            defer { loop.drainEffects() }
            return loop.machine?.update(metadata: bytes) ?? false
        }
        if bytes.count > WireLimits.metadata { throw GossipNodeConfiguration.metadataTooLong(bytes.count) }
        if isTaken != true { throw Self.notRunning }
    }

    /// Sends a user message to one live node.
    ///
    /// - Parameter reliably: If `true`, sends over TCP and returns once the bytes are written. Otherwise sends a UDP
    ///   datagram, which may be lost.
    /// - Throws: ``GossipNodeError`` with code `unknownNode`, `unreachable`, or `invalid` if the message is too long.
    package func send(_ message: [UInt8], to name: String, reliably: Bool = false) async throws {
        let loop = loop
        let sent = eventLoop.flatSubmit { loop.value.send(message, to: name, reliably: reliably) }
        try await sent.get()
    }

    /// Queues a user message for delivery by gossip.
    ///
    /// The message is retransmitted as often as a membership update, in the datagram space that those updates leave
    /// free. Receivers get it from ``messages()``. They do not forward it automatically: each receiver should call this
    /// method if the message is new to it.
    ///
    /// - Parameter subject: A deduplication key. The message replaces any queued message with the same subject.
    /// - Throws: ``GossipNodeError`` with code `invalid` if the message does not fit in a datagram, or `unavailable` if
    ///   the node is not running.
    package func broadcast(_ message: [UInt8], about subject: String) async throws {
        let isTaken = await onLoop { loop in
            defer { loop.drainEffects() }
            return loop.machine?.broadcast(message, about: subject)
        }
        guard let isTaken, let isTaken else { throw Self.notRunning }
        if !isTaken {
            throw GossipNodeError(
                .invalid,
                "cannot broadcast a message of \(message.count) bytes: it does not fit in a datagram"
            )
        }
    }

    /// Makes a single attempt to join the peer at an address. The address is not retried later.
    ///
    /// - Parameter address: The peer's address, in a format that ``PeerAddress`` accepts.
    /// - Returns: The number of nodes in the peer's state.
    /// - Throws: ``GossipNodeError`` with code `invalid` or `unreachable`.
    package func join(_ address: String) async throws -> Int {
        guard let peer = PeerAddress(address) else {
            throw GossipNodeError(
                .invalid,
                "cannot join \(String(reflecting: address)): use HOST, HOST:PORT, an IPv6 address or [IPv6]:PORT"
            )
        }
        let loop = loop
        let reached = try await eventLoop.flatSubmit { loop.value.reach(peer, unlessMember: false) }.get()
        if case .failed(_, let reason) = reached.outcome {
            throw GossipNodeError(.unreachable, "cannot join \(peer): \(reason)")
        }
        return reached.nodes
    }

    /// Forgets a node that is dead or has left, and stops reconnecting to it. Configured peer addresses are kept.
    ///
    /// - Throws: ``GossipNodeError`` with code `unknownNode` or `isAlive`.
    package func forget(_ name: String) async throws {
        let code = await onLoop { $0.forget(name) } ?? nil
        switch code {
        case .isAlive:
            throw GossipNodeError(.isAlive, "cannot forget node \(name): it is alive and would rejoin")
        case .unknownNode: throw GossipNodeError(.unknownNode, "cannot forget node \(name): no node has this name")
        default: return
        }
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

    // MARK: Keys

    /// Returns the encryption keys, primary key first. The result is empty if gossip is not encrypted.
    package func keys() async -> [GossipKey] { await onLoop { $0.codec.keyring?.keys ?? [] } ?? [] }

    /// Adds a decryption key.
    ///
    /// - Throws: ``GossipNodeError`` with code `noKeyring` if gossip is not encrypted.
    package func addKey(_ key: GossipKey) async throws {
        try await changeKeys { (keyring) throws(KeyringError) in keyring.add(key) }
    }

    /// Sets the primary key, which encrypts outgoing messages.
    ///
    /// - Throws: ``GossipNodeError`` with code `noKeyring`, or ``KeyringError/isUnknown`` if the key was not added.
    package func useKey(_ key: GossipKey) async throws {
        try await changeKeys { (keyring) throws(KeyringError) in try keyring.use(key) }
    }

    /// Removes a decryption key.
    ///
    /// - Throws: ``GossipNodeError`` with code `noKeyring`, or ``KeyringError/isPrimary`` for the primary key.
    package func removeKey(_ key: GossipKey) async throws {
        try await changeKeys { (keyring) throws(KeyringError) in try keyring.remove(key) }
    }

    private func changeKeys(_ change: @escaping @Sendable (inout Keyring) throws(KeyringError) -> Void) async throws {
        let loop = loop
        try await eventLoop.submit {
            guard var keyring = loop.value.codec.keyring else {
                throw GossipNodeError(
                    .noKeyring,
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

    private static let notRunning = GossipNodeError(.unavailable, "the gossip node is not running")

    /// Runs `body` on the event loop. Returns nil if the loop has shut down.
    private func onLoop<R: Sendable>(_ body: @escaping @Sendable (GossipLoop) -> R) async -> R? {
        let loop = loop
        return try? await eventLoop.submit { body(loop.value) }.get()
    }
}

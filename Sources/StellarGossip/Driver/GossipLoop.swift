import Glibc
internal import Logging
internal import NIOCore
internal import NIOPosix
import StellarCore
import StellarLimits
import SystemPackage

/// Performs I/O for ``MembershipMachine`` and ``Rejoin``. All of its state is confined to one event loop.
///
/// The loop makes no membership decisions. It passes decoded messages to the machine, runs the resulting effects in
/// order, and keeps a single timer for the earliest deadline.
///
/// Peers are authenticated only by the shared cluster keys. Per-peer authentication would belong in ``received(_:from:)``
/// and ``respond(to:from:)``, before a message reaches the machine.
final class GossipLoop {
    /// The maximum number of concurrent inbound streams, as in memberlist. Each holds a file descriptor and a buffer.
    static let maximumInboundStreams = 128
    /// The maximum bytes buffered across all inbound streams. A push/pull of 10,000 nodes is about 2 MB.
    static let maximumKeptBytes = 64 << 20
    /// The delay before known peers are saved, so that a burst of joins causes a single write.
    static let saveDelay = Duration.seconds(1)
    /// How long a name conflict is reported after it was last seen. This exceeds a large cluster's push/pull interval.
    static let conflictMemory = Duration.seconds(300)
    static let maximumConflicts = 64

    let configuration: GossipNodeConfiguration
    let eventLoop: any EventLoop
    let logger: Logger
    let events: GossipReaders<GossipNodeEvent>
    let messages: GossipReaders<[UInt8]>

    var codec: PacketCodec
    var machine: MembershipMachine?
    var rejoin: Rejoin
    var random = SystemRandomNumberGenerator()
    var drops: [DropReason: Int] = [:]
    var conflicts: [String: Conflict] = [:]
    /// Why the sockets are not bound.
    var problem: String?

    /// A second node that uses the same name.
    struct Conflict {
        var other: GossipEndpoint
        var noticed: GossipTime
    }

    private(set) var sockets: GossipSockets?
    /// The current or most recent bound address.
    private(set) var bound: GossipEndpoint?
    private var dropLog = DropLog()
    /// A separate rate limit per log level, so that a flood of joins cannot suppress a failure.
    private var memberLogs: [Logger.Level: LineLimit] = [:]
    private var inboundStreams: [ObjectIdentifier: (channel: any Channel, peer: GossipEndpoint)] = [:]
    private var streamTable = ConnectionTable<ObjectIdentifier>(limit: maximumInboundStreams)
    private var streamBuffers = BufferBudget<ObjectIdentifier>(limit: maximumKeptBytes)
    private var timer: (at: GossipTime, scheduled: Scheduled<Void>)?
    private var leavePromises: [EventLoopPromise<Bool>] = []
    private var hasSentLeave = false
    /// Wakes the task that saves the known peers.
    private let saveRequested: AsyncStream<Void>.Continuation
    private var savedVersion = 0
    private var saveAt: GossipTime?
    /// A save was requested and has not run yet.
    private var isUnsaved = false
    private(set) var isStopped = false

    init(
        _ configuration: GossipNodeConfiguration,
        declared: [PeerAddress],
        eventLoop: any EventLoop,
        logger: Logger,
        events: GossipReaders<GossipNodeEvent>,
        messages: GossipReaders<[UInt8]>,
        saveRequested: AsyncStream<Void>.Continuation
    ) {
        self.configuration = configuration
        self.eventLoop = eventLoop
        self.logger = logger
        self.events = events
        self.messages = messages
        self.saveRequested = saveRequested
        codec = PacketCodec(label: Array(configuration.label.utf8), keyring: configuration.keyring)
        codec.compresses = configuration.compresses
        codec.verifiesIncoming = configuration.verifiesIncoming
        codec.encryptsOutgoing = configuration.encryptsOutgoing
        rejoin = Rejoin(
            name: configuration.name,
            declared: declared,
            configuration: configuration.rejoin,
            now: GossipClock.now
        )
    }

    // MARK: Start and stop

    var isBound: Bool { sockets != nil }

    /// Throws unless the node has started, and has neither left nor stopped.
    func requireRunning() throws {
        guard !isStopped, machine?.isLeaving != true else { throw StellarError.nodeStopped }
        guard machine != nil else {
            throw StellarError(.failedPrecondition, "the gossip node has not started; call start() first")
        }
    }

    /// Adopts newly bound sockets. The first call also starts the membership machine.
    ///
    /// - Returns: The advertised endpoint.
    func began(_ sockets: GossipSockets, known: [KnownPeer]) -> GossipEndpoint {
        self.sockets = sockets
        bound = sockets.bound
        problem = nil
        let now = GossipClock.now
        if machine == nil {
            rejoin.load(known, unixSeconds: GossipClock.unixSeconds, now: now)
            savedVersion = rejoin.version
            machine = MembershipMachine(
                name: configuration.name,
                endpoint: advertised(bound: sockets.bound),
                metadata: configuration.metadata,
                versions: configuration.versions,
                configuration: configuration.timing,
                codecOverhead: codec.overhead,
                now: now,
                using: &random
            )
            machine?.accepts = configuration.accepts
        }
        drainEffects()
        return machine?.own.endpoint ?? sockets.bound
    }

    private func advertised(bound: GossipEndpoint) -> GossipEndpoint {
        if let advertise = configuration.advertise {
            return GossipEndpoint(address: advertise.address, port: advertise.port == 0 ? bound.port : advertise.port)
        }
        guard bound.address.isWildcard else { return bound }
        let isIPv6 = bound.address.ipv4 == nil
        let peers = rejoin.order.compactMap { key -> GossipEndpoint? in
            guard let target = rejoin.targets[key], let address = WireAddress(text: target.address.host) else {
                return nil
            }
            return GossipEndpoint(address: address, port: target.address.port)
        }
        // Documentation addresses (RFC 5737, RFC 3849) stand for any destination. Nothing is sent to them.
        let anywhere = [isIPv6 ? "2001:db8::1" : nil, "192.0.2.1"].compactMap { text in
            text.flatMap { WireAddress(text: $0) }.map { GossipEndpoint(address: $0, port: bound.port) }
        }
        let found =
            (peers.filter { !$0.address.isLoopback } + anywhere).lazy.compactMap { LocalAddress.toReach($0) }.first
            ?? LocalAddress.ofAnyInterface() ?? (isIPv6 ? WireAddress(text: "::1") : WireAddress([127, 0, 0, 1]))
        return GossipEndpoint(address: found ?? bound.address, port: bound.port)
    }

    /// The datagram socket was closed, by ``stop()`` or because of an error.
    func datagramsClosed() {
        sockets = nil
    }

    func stop() {
        isStopped = true
        timer?.scheduled.cancel()
        timer = nil
        sockets?.streams.close(promise: nil)
        // Last, because this calls datagramsClosed(), which clears `sockets`.
        sockets?.datagrams.close(promise: nil)
        sockets = nil
        for stream in inboundStreams.values { stream.channel.close(promise: nil) }
        finishLeaving()
        saveRequested.finish()
    }

    // MARK: Timer

    /// Runs the effects of the machine and the attempts of `Rejoin`, and sets the timer.
    func drainEffects() {
        guard machine != nil, !isStopped else { return }
        let now = GossipClock.now
        while let effects = machine?.takeEffects(), !effects.isEmpty {
            for effect in effects { perform(effect, now: now) }
        }
        startAttempts(now: now)
        requestSave(now: now)
        schedule(now: now)
    }

    private func schedule(now: GossipTime) {
        guard var next = machine?.deadline else { return }
        if let deadline = rejoin.deadline { next = min(next, deadline) }
        if let saveAt { next = min(next, saveAt) }
        if let timer, timer.at <= next { return }
        timer?.scheduled.cancel()
        let wait = TimeAmount(max(next - now, .zero))
        let scheduled = eventLoop.assumeIsolated().scheduleTask(in: wait) { [self] in
            timer = nil
            wake()
        }
        timer = (next, scheduled)
    }

    private func wake() {
        machine?.advance(now: GossipClock.now, using: &random)
        drainEffects()
    }

    private func perform(_ effect: GossipEffect, now: GossipTime) {
        switch effect {
        case .send(let messages, let endpoint, let hasChecksum):
            send(messages, to: endpoint, hasChecksum: hasChecksum)
        case .pingOnStream(let ping, let endpoint, let deadline):
            pingOnStream(ping, to: endpoint, limit: deadline - now)
        case .pushPull(let endpoint):
            pushPull(with: endpoint, isJoin: false).assumeIsolated().whenComplete { [self] result in
                guard case .failure(let error) = result else { return }
                logger.debug(
                    "push/pull failed",
                    metadata: ["stellar.peer": "\(endpoint)", "reason": "\(StreamFailure.text(error))"]
                )
            }
        case .event(let event):
            report(event, now: now)
        case .deliver(let bytes):
            messages.push(bytes)
        }
    }

    // MARK: Datagrams

    func received(_ bytes: [UInt8], from source: GossipEndpoint) {
        guard machine != nil else { return }
        let decoded = codec.decode(bytes[...])
        for error in decoded.errors { dropped(DropReason(error), from: source) }
        let now = GossipClock.now
        reportingUnsound(from: source) {
            for message in decoded.messages { machine?.receive(message, from: source, now: now, using: &random) }
        }
    }

    /// Logs a drop if the machine rejects an alive message during `body`. The machine itself does not log.
    func reportingUnsound<Failure: Error>(
        from peer: GossipEndpoint,
        _ body: () throws(Failure) -> Void
    ) throws(Failure) {
        let before = machine?.counters.unsoundClaims ?? 0
        try body()
        if (machine?.counters.unsoundClaims ?? 0) > before { dropped(.unsound, from: peer) }
    }

    /// - Returns: Whether the kernel accepted the datagram.
    @discardableResult
    func send(_ messages: [[UInt8]], to endpoint: GossipEndpoint, hasChecksum: Bool) -> Bool {
        guard let sockets else { return false }
        var random = random
        guard
            let bytes = try? codec.encode(
                messages,
                hasChecksum: hasChecksum,
                nonce: { SealedBlock.Nonce(using: &random) }
            )
        else {
            dropped(.notSendable, from: endpoint)
            return false
        }
        let sent = endpoint.withSocketAddress(family: sockets.family) { address, length in
            sendto(sockets.descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL), address, length)
        }
        guard let sent, sent >= 0 else {
            // Treat every error as packet loss, which the failure detector handles.
            let reason = sent == nil ? "no address of the socket's family" : Errno(rawValue: errno).description
            dropped(.sendFailed, from: endpoint, detail: reason)
            return false
        }
        return true
    }

    // MARK: Inbound streams

    /// Admits a stream. At the limit, it closes another one to make room.
    func acceptStream(_ channel: any Channel, from peer: GossipEndpoint) -> Bool {
        guard let isMember = machine?.hasMember(at: peer.address) else { return false }
        let id = ObjectIdentifier(channel)
        switch streamTable.add(id, from: channel.remoteAddress?.hostKey ?? "", isBusy: { false }) {
        case .free: break
        case .inPlace(let other): evictStream(other, .streamLimit)
        case .refused: return false
        }
        if isMember { streamTable.markMember(id) }
        inboundStreams[id] = (channel, peer)
        return true
    }

    /// Records the size of a stream's incomplete message. If the total is over the limit, it closes the largest stream.
    ///
    /// - Returns: false if this stream is the largest.
    func keep(_ bytes: Int, for channel: any Channel) -> Bool {
        guard let largest = streamBuffers.report(ObjectIdentifier(channel), bytes) else { return true }
        guard largest != ObjectIdentifier(channel) else { return false }
        evictStream(largest, DropReason(WireError.tooLarge))
        return true
    }

    private func evictStream(_ id: ObjectIdentifier, _ reason: DropReason) {
        guard let (channel, peer) = inboundStreams[id] else { return }
        dropped(reason, from: peer)
        channel.close(promise: nil)
    }

    func streamEnded(_ channel: any Channel) {
        let id = ObjectIdentifier(channel)
        inboundStreams[id] = nil
        streamTable.remove(id)
        streamBuffers.remove(id)
    }

    // MARK: Log

    func dropped(_ reason: DropReason, from peer: GossipEndpoint, detail: String? = nil) {
        drops[reason, default: 0] += 1
        guard dropLog.shouldLog(reason, from: peer.address, now: GossipClock.now) else { return }
        logger.warning(
            "dropped",
            metadata: [
                "stellar.peer": "\(peer)",
                "reason": "\(detail.map { "\(reason.explanation): \($0)" } ?? reason.explanation)",
            ]
        )
    }

    private func report(_ event: GossipEvent, now: GossipTime) {
        switch event {
        case .joined(let member):
            rejoin.saw(member)
            conflicts[member.name] = nil
            log(.info, "node joined", member, now)
            events.push(.joined(status(member, now: now)))
        case .updated(let member):
            rejoin.saw(member)
            logger.debug("node changed", metadata: place(member))
            events.push(.updated(status(member, now: now)))
        case .left(let member):
            rejoin.lost(member, now: now, using: &random)
            log(.info, "node left", member, now)
            events.push(.left(status(member, now: now)))
        case .failed(let member):
            rejoin.lost(member, now: now, using: &random)
            log(.warning, "node is down: it did not respond", member, now)
            events.push(.failed(status(member, now: now)))
        case .conflict(let member, let other):
            conflict(member, other, now: now)
        case .leaveSent:
            hasSentLeave = true
            finishLeaving()
        case .datagramsLost(let member):
            dropped(.datagramsLost, from: member.endpoint, detail: member.name)
        case .slept(let duration):
            logger.notice(
                "resumed after suspend; probe timers reset",
                metadata: ["seconds": "\(Int(duration.inSeconds))"]
            )
            events.push(.resumed(after: duration))
        }
    }

    private func log(_ level: Logger.Level, _ line: Logger.Message, _ member: Member, _ now: GossipTime) {
        guard let skipped = memberLogs[level, default: LineLimit()].take(now: now) else { return }
        var metadata = place(member)
        if skipped > 0 { metadata["skipped"] = "\(skipped) lines about other nodes" }
        logger.log(level: level, line, metadata: metadata)
    }

    private func place(_ member: Member) -> Logger.Metadata {
        ["stellar.node": "\(member.name)", "stellar.peer": "\(member.endpoint)"]
    }

    private func conflict(_ member: Member, _ other: GossipEndpoint, now: GossipTime) {
        let isNews = conflicts[member.name].map { now - $0.noticed > Self.conflictMemory } ?? true
        if conflicts.count >= Self.maximumConflicts, conflicts[member.name] == nil,
            let oldest = conflicts.min(by: { $0.value.noticed < $1.value.noticed })?.key
        {
            conflicts[oldest] = nil
        }
        conflicts[member.name] = Conflict(other: other, noticed: now)
        if isNews {
            logger.error(
                "two live nodes have the same name; rename one of them",
                metadata: place(member).merging(["other": "\(other)"]) { first, _ in first }
            )
        }
        events.push(.conflict(status(member, now: now), other: other))
    }

    // MARK: Leaving

    /// Leaves the cluster. The result is true once the leave message has reached its retransmit limit, and false if the
    /// node is not running or stops first.
    func leave() -> EventLoopFuture<Bool> {
        let promise = eventLoop.makePromise(of: Bool.self)
        if hasSentLeave || machine == nil || isStopped {
            promise.succeed(hasSentLeave)
        } else {
            leavePromises.append(promise)
            machine?.leave(now: GossipClock.now)
            drainEffects()
        }
        return promise.futureResult
    }

    private func finishLeaving() {
        for promise in leavePromises { promise.succeed(hasSentLeave) }
        leavePromises = []
    }

    // MARK: Saving

    private func requestSave(now: GossipTime) {
        guard rejoin.version != savedVersion else { return }
        guard let at = saveAt else {
            saveAt = now + Self.saveDelay
            return
        }
        guard now >= at else { return }
        saveAt = nil
        savedVersion = rejoin.version
        isUnsaved = true
        saveRequested.yield()
    }

    /// The known peers to save now; nil if they are saved already.
    func takeSaved() -> [KnownPeer]? {
        let now = GossipClock.now
        rejoin.removeExpiredLeftNodes(now: now)
        guard machine != nil, isUnsaved || rejoin.version != savedVersion else { return nil }
        isUnsaved = false
        savedVersion = rejoin.version
        saveAt = nil
        return rejoin.saved(unixSeconds: GossipClock.unixSeconds, now: now)
    }
}

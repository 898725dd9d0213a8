import Logging
import NIOPosix
import StellarCore
package import StellarGossip
import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// Implements ``GossipBackend`` with a real ``GossipNode``.
final class NodeGossip: GossipBackend {
    /// Gossip runs on its own thread, so that API load cannot delay responses to pings.
    private static let thread = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private let node: GossipNode
    private let own: ClusterMember
    private let announced: Mutex<NodeAnnouncement>
    /// Keeps announcements in order.
    private let announcing = AsyncLock()
    private let metadata: @Sendable (NodeAnnouncement) throws -> [UInt8]
    private let isJoining: @Sendable () -> Bool
    private let logger: Logger
    private let hasLeft = Mutex(false)
    private let meteredNodes = Mutex<Set<String>>([])
    private let leaving: AsyncStream<Void>
    private let leave: AsyncStream<Void>.Continuation

    /// - Parameters:
    ///   - encode: Encodes this node's gossip metadata.
    ///   - accepts: Returns whether a claim about another node really comes from that node.
    ///   - isJoining: Returns whether this node has configured peers, but has never been in a cluster with another node.
    /// - Throws: ``StartError``.
    init(
        _ configuration: DaemonConfiguration,
        keyring: Keyring,
        announcement: NodeAnnouncement,
        encode: @escaping @Sendable (NodeAnnouncement, WireAddress) throws -> [UInt8],
        accepts: @escaping @Sendable (Alive) -> Bool,
        isJoining: @escaping @Sendable () -> Bool,
        logger: Logger
    ) throws {
        (leaving, leave) = AsyncStream.makeStream()
        self.logger = logger
        announced = Mutex(announcement)
        self.isJoining = isJoining
        var gossip = try configuration.gossip(keyring: keyring)
        metadata = { [host = (gossip.advertise ?? gossip.bind).address] in try encode($0, host) }
        (gossip.metadata, gossip.accepts) = (try metadata(announcement), accepts)
        own = ClusterMember(
            name: configuration.nodeID,
            address: configuration.advertiseAddress,
            state: .left,
            isSelf: true
        )
        do {
            node = try GossipNode(gossip, eventLoopGroup: Self.thread, logger: logger)
        } catch let error as StellarError {
            throw StartError(error.message, status: .badConfiguration)
        }
    }

    /// Binds the gossip port and starts receiving packets. Nothing is sent until ``run()`` is called.
    ///
    /// - Throws: ``StartError``.
    func bind(_ configuration: DaemonConfiguration) async throws {
        do {
            try await node.start()
        } catch let error as StellarError {
            guard error.code == .alreadyExists, let address = HostPort(configuration.clusterAddress) else {
                throw StartError("ClusterAddress: \(error.message)")
            }
            let holder = PortHolder.ofGossip(port: address.port).map { " by \($0)" } ?? ""
            throw StartError(
                "ClusterAddress: \(address) is in use\(holder); stop that process, or change --bind-port"
            )
        }
    }

    /// Participates in gossip until the task is cancelled, the daemon stops, or an operator asks the node to leave.
    func run() async throws {
        try await race(node.run) { for await _ in self.leaving {} }
    }

    func leave() async {
        guard !hasLeft.withLock({ exchange(&$0, with: true) }) else { return }
        if await node.leave() {
            logger.info("left the cluster")
        } else {
            logger.warning(
                "left without acknowledgement; other nodes will report this node as dead"
            )
        }
        leave.finish()
    }

    /// Whether this node has left the cluster. It then reports no other members.
    private var isOut: Bool { hasLeft.withLock { $0 } }

    func members() async -> [ClusterMember] {
        guard !isOut else { return [own] }
        let metered = meteredNodes.withLock { $0 }
        return await node.members().map { status in
            var member = ClusterMember(status)
            member.isMetered = metered.contains(member.name)
            return member
        }
    }

    func setMeteredNodes(_ names: Set<String>) async {
        meteredNodes.withLock { $0 = names }
        await node.setMeteredNodes(names)
    }

    func changes() -> any AsyncSequence & Sendable { node.events() }

    func peers() async -> [JoinAddress] {
        guard !isOut else { return [] }
        let members = await node.members()
        return await node.peers().map { peer in
            // A configured peer is only an address. Its node name is known once it has been reached.
            let there = members.first { peer.isReached && peer.endpoints.contains($0.endpoint) }
            return JoinAddress(peer, node: peer.name ?? there?.name)
        }
    }

    /// Whether other nodes may have newer records. Configured peers count only until the first join, because they may have
    /// been removed since.
    func expectsOthers() async -> Bool {
        guard !isOut else { return false }
        return await node.peers().contains { !$0.isDeclared } || isJoining()
    }

    /// The nodes that did not answer this node's last direct ping in time.
    func unansweredPings() async -> Set<String> {
        isOut ? [] : Set(await node.roundTrips().filter(\.roundTrip.isStale).map(\.name))
    }

    func roundTrips() async -> [String: Duration] {
        guard !isOut else { return [:] }
        return Dictionary(await node.roundTrips().map { ($0.name, $0.roundTrip.smoothed) }, uniquingKeysWith: { $1 })
    }

    func forget(_ name: String) async throws {
        do {
            try await node.forget(name)
        } catch let error as StellarError where error.code == .failedPrecondition {
            throw StellarError(.failedPrecondition, "\(name) is alive; stop its daemon first")
        }
    }

    /// Changes this node's metadata, and tells the cluster if that makes a difference.
    func announce(_ change: @Sendable (inout NodeAnnouncement) -> Void) async {
        try? await announcing.withLock {
            let old = announced.withLock { $0 }
            var new = old
            change(&new)
            guard new != old else { return }
            try await node.updateMetadata(metadata(new))
            announced.withLock { [new] in $0 = new }
        }
    }

    /// Tries once to join through a `host:port`.
    func join(_ address: String) async {
        if !isOut { _ = try? await node.join(address) }
    }

    func doubt(_ name: String) async {
        if !isOut { await node.doubt(name) }
    }

    func problems() async -> [String] {
        guard !isOut else { return ["this node has left the cluster; restart its daemon to join again"] }
        var problems = [await node.problem()].compactMap { $0.map { "gossip: \($0)" } }
        guard isJoining() else { return problems }
        for peer in await node.peers() where peer.isDeclared && !peer.isReached {
            guard peer.lastSuccess == nil, let error = peer.lastError else { continue }
            problems.append("cannot reach peer \(peer.address) yet: \(error)")
        }
        return problems
    }

    func change(_ change: KeyChange, _ key: GossipKey) async throws {
        switch change {
        case .add: try await node.addKey(key)
        case .use: try await node.useKey(key)
        case .remove: try await node.removeKey(key)
        }
    }
}

extension NodeGossip: StoreGossip {
    func listen(_ report: @escaping @Sendable (StoreGossipEvent) -> Void) async {
        // Subscribe before reading the members, so that no event is missed.
        let (messages, events) = (node.messages(), node.events())
        await reportMembers(report)
        await withDiscardingTaskGroup { group in
            group.addTask {
                for await case .element(let message) in messages { report(.message(message)) }
            }
            group.addTask {
                for await event in events {
                    switch event {
                    case .element(.joined(let member)), .element(.updated(let member)):
                        if member.hasAPI { report(.alive(member.name)) }
                    case .element(.left(let member)), .element(.failed(let member)): report(.lost(member.name))
                    case .element(.conflict), .element(.resumed): break
                    case .missed: await self.reportMembers(report)
                    }
                }
            }
        }
    }

    private func reportMembers(_ report: @Sendable (StoreGossipEvent) -> Void) async {
        for member in await node.members() where !member.isSelf {
            switch member.state {
            case .alive, .suspect: if member.hasAPI { report(.alive(member.name)) }
            case .dead, .left: report(.lost(member.name))
            }
        }
    }

    func broadcast(_ message: [UInt8], about subject: String) async {
        guard !isOut else { return }
        // If the message is too large to broadcast, the other nodes detect the gap later.
        try? await node.broadcast(message, about: subject)
    }

    func send(_ message: [UInt8], to name: String) async {
        guard !isOut else { return }
        // If the message is lost, the node gets the data in a later store exchange.
        try? await node.send(message, to: name)
    }
}

extension MemberStatus {
    /// Whether the member announces an API address. Members without one, such as a Serf agent, have no store.
    fileprivate var hasAPI: Bool { !NodeAnnouncement(metadata: metadata).address.isEmpty }
}

extension DaemonConfiguration {
    /// - Throws: ``StartError`` for an invalid setting that ``validate()`` did not catch.
    fileprivate func gossip(keyring: Keyring) throws -> GossipNodeConfiguration {
        var gossip = GossipNodeConfiguration(name: self.nodeID)
        guard let bind = GossipEndpoint(self.clusterAddress), let advertise = GossipEndpoint(self.advertiseAddress)
        else {
            throw StartError(
                "ClusterAddress and AdvertiseAddress must both have the form ADDRESS:PORT",
                status: .badConfiguration
            )
        }
        (gossip.bind, gossip.advertise) = (bind, advertise)
        gossip.timing =
            switch self.connectionType {
            case .local: .local
            case .lan: .lan
            case .wan: .wan
            }
        gossip.timing.allowDistantNodes()
        (gossip.label, gossip.keyring, gossip.peers) = (self.clusterName, keyring, self.peers)
        if let inside = insideTunnel(self.clusterAddress).flatMap({ GossipEndpoint($0) }) {
            // `NodeTunnels` contacts the configured peers, and then joins through their tunnel addresses.
            (gossip.bind, gossip.advertise, gossip.peers) = (inside, inside, [])
        }
        gossip.knownPeersPath = knownPeersPath
        return gossip
    }
}

extension ClusterMember {
    /// Until a node has answered a ping, calls to it allow for a round trip around the world.
    private static let assumedRoundTrip = Duration.milliseconds(300)

    init(_ member: MemberStatus) {
        self.init(
            name: member.name,
            address: "\(member.endpoint)",
            metadata: member.metadata,
            state: State(member.state),
            lastSeen: member.lastSeen,
            conflict: member.conflict.map { "\($0)" },
            isSelf: member.isSelf
        )
        distance = member.distance
        stateAge = member.stateAge
        if member.isPresent, !distance.hasSamples { distance.add(member.isSelf ? .zero : Self.assumedRoundTrip) }
    }
}

extension ClusterMember.State {
    package init(_ state: NodeState) {
        switch state {
        case .alive: self = .alive
        case .suspect: self = .suspect
        case .dead: self = .dead
        case .left: self = .left
        }
    }
}

extension JoinAddress {
    fileprivate init(_ peer: PeerStatus, node: String?) {
        self.init(
            address: peer.address,
            isDeclared: peer.isDeclared,
            node: node,
            isReached: peer.isReached,
            failures: peer.attempts,
            lastError: peer.lastError,
            lastSuccess: peer.lastSuccess,
            lastTry: peer.lastAttempt,
            nextTry: peer.nextAttempt
        )
    }
}

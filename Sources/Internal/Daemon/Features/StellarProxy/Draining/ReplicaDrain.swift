package import StellarAPI
package import StellarCore
package import StellarNet
import StellarPlanning
package import StellarState
package import StellarSystem
import SwiftProtobuf

/// The other nodes and this node's proxy, as ``ReplicaDrain`` needs them.
package protocol DrainEnvironment: Sendable {
    /// All nodes that gossip knows.
    func nodes() async -> [NodeView]
    /// The ids of the given nodes that respond to a small request within `limit`.
    func responding(_ nodes: [NodeView], limit: Duration) async -> Set<String>
    /// Sends a request to the given nodes in parallel, and waits up to `limit` for them. Failures are ignored.
    func send(_ request: PeerNodeDrainRequest, to nodes: [NodeView], limit: Duration) async
    /// Updates this node's published ports and service addresses, then waits up to `timeout` for its proxy's requests to `targets`.
    func finishRequests(to targets: Set<ProxyTarget>, within timeout: Duration) async
    /// Whether a client may be waiting for a response from the network namespace of a process on this node.
    func mayHaveClients(ofProcess pid: UInt32) async -> Bool
}

/// Removes a replica from DNS, the proxies, the published ports and the service addresses before it stops.
package struct ReplicaDrain: Sendable {
    private let node: String
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let environment: any DrainEnvironment
    private let clock: HostClock

    /// The default timeout while new requests wait for a successor. The app still has its grace period to finish the others.
    private static let lastReplicaTimeout = Duration.seconds(2)
    /// Added to the drain timeout to give another node time to respond.
    private static let margin = Duration.seconds(1)
    /// How long to keep trying a node that gossips but does not respond. It may be busy, and still routes to the replica.
    private static let busyLimit = Duration.seconds(15)
    private static let retryDelay = Duration.milliseconds(250)
    /// The timeout of each attempt.
    private static let responseLimit = Duration.seconds(3)
    /// A node last seen within this time may be back before gossip reports it, and its proxy has kept running.
    private static let recently = Duration.seconds(60)
    /// The timeout for probing such a node. If only its daemon is down, it refuses the connection immediately.
    private static let quickLimit = Duration.milliseconds(500)
    /// The longest wait for clients that have connected through the service's name or a published port. It is short, because
    /// an idle connection, as in a database's pool, looks like one that waits for a response.
    private static let nameGrace = Duration.milliseconds(250)
    /// Time for a client that has just looked up the replica's own address, as with `tasks.NAME`, to connect.
    private static let connectTime: Duration = .milliseconds(25)
    /// The pauses between two looks at the requests in flight. Neither Caddy nor the kernel announces their end.
    static let pollDelays: Backoff = Backoff(from: .milliseconds(5), to: .milliseconds(50))

    package init(
        node: String,
        cache: LiveAppCache,
        directory: ServiceDirectory,
        environment: any DrainEnvironment,
        clock: HostClock
    ) {
        self.node = node
        self.cache = cache
        self.directory = directory
        self.environment = environment
        self.clock = clock
    }

    /// Drains one of this node's replicas.
    ///
    /// Returns when no node routes to the replica and the proxies' requests to it have finished, or after the timeout.
    package func drain(_ id: ContainerID, replica: Replica) async {
        let served = replica.endpoints.filter { $0.protocol == Endpoint.Kind.http.rawValue }.map(\.port)
        let targets = Set(served.map { ProxyTarget(address: replica.address, port: $0) })
        if !targets.isEmpty { expectReplacement(of: id) }
        let others = directory.serving(["\(id.app).\(id.service)"]).values.joined()
        let timeout = replica.drainTimeout ?? (others.isEmpty ? Self.lastReplicaTimeout : Service.defaultDrainTimeout)
        let request = PeerNodeDrainRequest.with { message in
            message.node = node
            message.slot = id.description
            message.pid = replica.pid
            message.timeoutMilliseconds = UInt32(timeout / .milliseconds(1))
            message.addresses = targets.sorted().map(\.description)
        }
        var nodes = await environment.nodes()
        if targets.isEmpty, !replica.isPublished {
            let current = cache.current
            nodes = current.apps[id.app].map { current.nodesRouting(to: $0, among: nodes) } ?? []
        }
        let patience = min(Self.busyLimit, replica.drainTimeout ?? Service.defaultDrainTimeout)
        let peers = await responding(among: nodes, until: clock.now + patience)
        async let sent: Void = environment.send(request, to: peers, limit: timeout + Self.margin)
        await environment.finishRequests(to: targets, within: timeout)
        await sent
        // The last replicas of a version still serve the assets of the pages that they have sent.
        if !targets.isEmpty, endsVersion(id, replica, besides: Array(others)) {
            try? await clock.sleep(for: min(ProxyTable.assetGrace, timeout))
            await environment.finishRequests(to: targets, within: min(ProxyTable.assetGrace, timeout))
        }
        // If the whole service is being removed, the client's next request fails anyway.
        if targets.isEmpty, cache.current.apps[id.app]?.nodes(of: id.service).isEmpty == false {
            await waitForClients(of: replica, until: clock.now + min(Self.nameGrace, timeout))
        }
    }

    /// Whether another version serves, and a replica is among the last of its own.
    private func endsVersion(_ id: ContainerID, _ replica: Replica, besides others: [Replica]) -> Bool {
        let sameVersion: Int = others.count { $0.specification == replica.specification }
        guard sameVersion < others.count else { return false }
        // Replicas that leave together on different nodes may not have heard of each other yet.
        let staying: Set<Service> = Set(cache.current.apps[id.app]?.replicas(of: id.service).map(\.service) ?? [])
        return sameVersion == 0 || !staying.contains { SpecificationHash(of: $0) == replica.specification }
    }

    /// Waits until a replica has no direct clients. It must have left DNS and the routes of all nodes.
    private func waitForClients(of replica: Replica, until end: ContinuousClock.Instant) async {
        try? await clock.sleep(until: min(clock.now + Self.connectTime, end))
        var delay: Duration = Self.pollDelays.first
        while clock.now < end {
            if replica.hasVisibleConnections, await !environment.mayHaveClients(ofProcess: replica.pid) { return }
            guard (try? await clock.sleep(until: min(clock.now + delay, end))) != nil else { return }
            delay = Self.pollDelays.delay(after: delay)
        }
    }

    /// The other nodes that respond now, including those that gossip still considers down.
    private func responding(among all: [NodeView], until end: ContinuousClock.Instant) async -> [NodeView] {
        let ids = Set(all.map(\.id))
        let doubtful = all.filter { !$0.isAvailable && !$0.address.isEmpty && $0.lastSeen < Self.recently }
        let back = await environment.responding(doubtful, limit: Self.quickLimit)
        let reachable = all.map { back.contains($0.id) ? $0.responding : $0 }.filter(\.isReachable)
        var responding = await environment.responding(reachable, limit: Self.responseLimit)
        while clock.now < end {
            let busy = await environment.nodes().filter {
                ids.contains($0.id) && $0.isReachable && $0.status == .alive && !responding.contains($0.id)
            }
            guard !busy.isEmpty, (try? await clock.sleep(for: Self.retryDelay)) != nil else { break }
            responding.formUnion(await environment.responding(busy, limit: Self.responseLimit))
        }
        return reachable.filter { responding.contains($0.id) }
    }

    /// Handles another node's request to drain one of its replicas.
    package func handle(_ request: PeerNodeDrainRequest) async {
        guard let id = ContainerID(request.slot) else { return }
        let requested = request.hasTimeoutMilliseconds ? Duration.milliseconds(request.timeoutMilliseconds) : nil
        let timeout = min(requested ?? Service.defaultDrainTimeout, Service.maximumDrainTimeout)
        directory.setEnding(id, on: request.node, pid: request.pid, after: timeout, now: clock.now)
        if !request.addresses.isEmpty { expectReplacement(of: id) }
        await environment.finishRequests(to: Set(request.addresses.compactMap { ProxyTarget($0) }), within: timeout)
    }

    private func expectReplacement(of id: ContainerID) {
        if cache.current.apps[id.app]?.assignment[id] != nil { directory.setDrained(id) }
    }
}

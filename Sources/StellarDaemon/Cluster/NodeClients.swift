import Logging
import StellarAPI
import StellarCore
import StellarRPC
import StellarState
import StellarSystem

/// Connections to the APIs of other nodes: the first call opens one, later calls share it, and it is closed after some time
/// without a call.
actor NodeClients {
    /// A person who looks at a cluster looks again; a connection costs each side some tens of kilobytes.
    static let idleLimit = Duration.seconds(60)

    /// A host that lost its power closes no connection, and some calls have no limit: a copy of a volume, a log that is followed.
    private static let keepalive = RPCKeepalive(interval: .seconds(10), timeout: .seconds(10))

    private struct Entry {
        var client: RPCClient
        var lastUse: ContinuousClock.Instant
    }

    /// A connection of one node is not another's, even if that has its address later.
    private struct Place: Hashable {
        var address: String
        var node: String
    }

    private var entries: [Place: Entry] = [:]
    /// Nodes that did not respond in time, and when that was.
    private var silences: [Place: ContinuousClock.Instant] = [:]
    private var janitor: Task<Void, Never>?
    private let tls: RPCTLSConfiguration.Client?
    /// Whether people removed a node: it gets no call, and so no key.
    private let isRemoved: @Sendable (String) -> Bool
    private let isRevoked: TLSEngine.Revocation?
    /// Made for the first connection.
    private var tlsSource: TLSContextSource?
    private let clock: HostClock
    private let logger: Logger

    /// - Parameter tls: how to connect to other nodes; nil is plaintext. The name of the node is added to its URI.
    init(
        tls: RPCTLSConfiguration.Client?,
        isRemoved: @escaping @Sendable (String) -> Bool,
        isRevoked: TLSEngine.Revocation? = nil,
        clock: HostClock = .system,
        logger: Logger
    ) {
        self.clock = clock
        self.isRevoked = isRevoked
        self.isRemoved = isRemoved
        self.tls = tls
        self.logger = logger
    }

    /// The API of a node.
    ///
    /// - Parameters:
    ///   - address: `host:port`. It comes from the network, so no other form of an address is taken.
    ///   - node: its name, for which it must have a certificate in a secured cluster.
    ///   - limit: for each call; nil is none.
    func client(_ address: String, of node: String, limit: Duration?) throws -> StellarClient {
        guard let endpoint = HostPort(address) else {
            throw ClusterError(.unavailable, "it announces the address \"\(address)\", which is not host:port")
        }
        let place = Place(address: address, node: node)
        guard !isRemoved(node) else {
            drop(place)
            throw ClusterError(.unavailable, "it was removed from the cluster")
        }
        if let tls, tlsSource == nil {
            tlsSource = try TLSContextSource(client: tls, isRevoked: isRevoked, logger: logger)
        }
        let entry =
            entries[place]
            ?? Entry(
                client: RPCClient(
                    address: .tcp(host: endpoint.host, port: endpoint.port),
                    configuration: configuration(for: node),
                    logger: logger
                ),
                lastUse: clock.now
            )
        entries[place] = Entry(client: entry.client, lastUse: clock.now)
        if janitor == nil { janitor = Task { [weak self] in await self?.tidy() } }
        return StellarClient(entry.client, options: RPCCallOptions(timeout: limit))
    }

    /// The API of a node, at the address that it announces.
    func client(_ node: NodeView, limit: Duration?) throws -> StellarClient {
        try client(node.address, of: node.id, limit: limit)
    }

    private func configuration(for node: String) -> RPCClientConfiguration {
        var configuration = RPCClientConfiguration(tls: tls)
        if let uri = tls?.serverURI { configuration.tls?.serverURI = uri + AccessIdentity.encode(node) }
        configuration.tlsSource = tlsSource
        configuration.keepalive = Self.keepalive
        return configuration
    }

    /// A node did not respond in time: the connection may be to a host that no longer runs, so the next call opens another.
    func drop(_ node: NodeView) {
        let place = Place(address: node.address, node: node.id)
        silences = silences.filter { clock.now - $0.value < Self.silenceMemory }
        silences[place] = clock.now
        drop(place)
    }

    /// For how long a node that did not respond gets less time.
    private static let silenceMemory = Duration.seconds(10)

    /// Whether the node did not respond a moment ago.
    func wasSilent(_ node: NodeView) -> Bool {
        silences[Place(address: node.address, node: node.id)].map { clock.now - $0 < Self.silenceMemory } ?? false
    }

    private func drop(_ place: Place) {
        guard let entry = entries.removeValue(forKey: place) else { return }
        Task { await entry.client.close() }
    }

    func close() async {
        janitor?.cancel()
        let clients = entries.values.map(\.client)
        entries = [:]
        for client in clients { await client.close() }
    }

    private func tidy() async {
        while !entries.isEmpty {
            guard (try? await clock.sleep(for: Self.idleLimit)) != nil else { return }
            let now = clock.now
            for (place, entry) in entries where now - entry.lastUse >= Self.idleLimit { drop(place) }
        }
        janitor = nil
    }
}

extension NodeClients {
    /// A node responds from memory in milliseconds, a round trip around the world takes a third of a second, and a person
    /// waits at a prompt.
    static let responseLimit = Duration.seconds(3)

    /// Calls nodes at the same time, each for no longer than the limit.
    ///
    /// - Returns: What each returned, in the order of the nodes.
    nonisolated func call<Response: Sendable>(
        _ nodes: [NodeView],
        limit: Duration,
        _ body: @escaping @Sendable (StellarClient) async throws -> Response
    ) async -> [(node: NodeView, result: Result<Response, RPCError>)] {
        let results = await withTaskGroup(of: (Int, Result<Response, RPCError>).self) { group in
            for (index, node) in nodes.enumerated() {
                group.addTask { (index, await self.call(node, limit: limit, body)) }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
        return nodes.enumerated().compactMap { index, node in results[index].map { (node, $0) } }
    }

    /// The ids of the nodes that respond to a small request within the limit. An error of theirs is a response, too.
    nonisolated func responding(_ nodes: [NodeView], limit: Duration) async -> Set<String> {
        let found = await call(nodes, limit: limit) { try await $0.peerApps.newest(PeerAppNewestRequest()) }
        let silent: [RPCCode] = [.deadlineExceeded, .unavailable]
        return Set(
            found.filter { _, result in
                guard case .failure(let error) = result else { return true }
                return !silent.contains(error.code)
            }.map(\.node.id)
        )
    }

    private nonisolated func call<Response: Sendable>(
        _ node: NodeView,
        limit: Duration,
        _ body: @Sendable (StellarClient) async throws -> Response
    ) async -> Result<Response, RPCError> {
        do {
            return .success(try await body(try await client(node, limit: limit)))
        } catch {
            var error = RPCError(of: error)
            if error.code == .deadlineExceeded {
                await drop(node)
                error.message = "no response from \(node.address) within \(GoDuration.format(limit))"
            }
            return .failure(error)
        }
    }
}

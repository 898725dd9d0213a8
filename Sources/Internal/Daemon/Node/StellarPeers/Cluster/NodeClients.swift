package import Logging
package import StellarAPI
import StellarCore
package import StellarRPC
package import StellarState
package import StellarSystem

/// A pool of connections to the APIs of other nodes. A connection is opened on first use and closed when it is idle.
package actor NodeClients {
    /// Users tend to run several commands in a row, and a connection costs each side only tens of kilobytes.
    static let idleLimit = Duration.seconds(60)

    /// A host that loses power never closes its connections, and calls such as volume copies and followed logs have no
    /// timeout. Idle connections are checked too, or the first call after that host has booted would fail.
    private static let keepalive = RPCKeepalive(interval: .seconds(10), timeout: .seconds(10), withoutCalls: true)

    private struct Entry {
        var client: RPCClient
        var lastUse: ContinuousClock.Instant
    }

    /// The pool key. It includes the name, so that a connection is not reused for another node with the same address.
    private struct Place: Hashable {
        var address: String
        var node: String
    }

    private var entries: [Place: Entry] = [:]
    /// The time of each node's last timeout.
    private var silences: [Place: ContinuousClock.Instant] = [:]
    private var janitor: Task<Void, Never>?
    private let tls: RPCTLSConfiguration.Client?
    /// Whether an operator removed a node. A removed node is never called, so it never receives keys.
    private let isRemoved: @Sendable (String) -> Bool
    private let isRevoked: TLSEngine.Revocation?
    /// Created for the first connection.
    private var tlsSource: TLSContextSource?
    private let clock: HostClock
    private let logger: Logger

    /// - Parameter tls: The TLS settings, or nil in tests without certificates. The node's name is appended to the server URI.
    package init(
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

    /// Returns a separate pool that, once a node has been removed, accepts only the keys of listed nodes. A removed node
    /// still has the CA key, so it can sign a certificate with any name.
    package func restrictedToListedNodes(in records: AccessRecords) -> NodeClients {
        restricted { !records.refuses($0, $1) }
    }

    /// Returns a separate pool that connects only to servers whose certificate passes a test.
    func restricted(to accepts: @escaping @Sendable (AccessIdentity, RPCPeerCertificate) -> Bool) -> NodeClients {
        NodeClients(
            tls: tls,
            isRemoved: isRemoved,
            isRevoked: { certificate in
                // A forged certificate can have several names.
                let owners = certificate.uris.compactMap(AccessIdentity.init)
                return owners.isEmpty || !owners.allSatisfy { accepts($0, certificate) }
            },
            clock: clock,
            logger: logger
        )
    }

    /// Returns a client for a node's API.
    ///
    /// - Parameters:
    ///   - address: `host:port`. Other address forms are rejected, because the value comes from the network.
    ///   - node: The node's name, which its certificate must match.
    ///   - limit: The timeout for each call, or nil for none.
    package func client(_ address: String, of node: String, limit: Duration?) throws -> APIClient {
        guard let endpoint = HostPort(address) else {
            throw StellarError(
                .unavailable,
                "the node advertises the invalid address \"\(address)\": expected host:port"
            )
        }
        let place = Place(address: address, node: node)
        guard !isRemoved(node) else {
            drop(place)
            throw StellarError(.unavailable, "the node was removed from the cluster")
        }
        if let tls, tlsSource == nil {
            tlsSource = try TLSContextSource(client: tls, isRevoked: isRevoked, logger: logger)
        }
        let client =
            entries[place]?.client
            ?? RPCClient(
                address: .tcp(host: endpoint.host, port: endpoint.port),
                configuration: configuration(for: node, at: address),
                logger: logger
            )
        entries[place] = Entry(client: client, lastUse: clock.now)
        if janitor == nil { janitor = Task { [weak self] in await self?.tidy() } }
        return APIClient(client, options: RPCCallOptions(timeout: limit))
    }

    /// Returns a client for a node's API at its advertised address. The timeout is extended if the node is distant.
    package func client(_ node: NodeView, limit: Duration?) throws -> APIClient {
        try client(node.address, of: node.id, limit: limit.map { node.distance.timeout($0) })
    }

    private func configuration(for node: String, at address: String) -> RPCClientConfiguration {
        var configuration = RPCClientConfiguration(tls: tls)
        if let uri = tls?.serverURI { configuration.tls?.serverURI = uri + AccessIdentity.encode(node) }
        configuration.displayName = Self.displayName(of: node, at: address)
        configuration.tlsSource = tlsSource
        configuration.keepalive = Self.keepalive
        configuration.bulkCalls = BulkCalls(MethodRule.bulkMethods)
        return configuration
    }

    /// Names a node in an error. A tunnel address means nothing to the user, but a real one helps to find a firewall rule.
    private static func displayName(of node: String, at address: String) -> String {
        guard !node.isEmpty else { return address }
        let host = HostPort(address).flatMap { IPv4Address($0.host) }
        return host.map { IPv4Subnet.tunnels.contains($0) } == true ? node : "\(node) at \(address)"
    }

    /// Records a timeout and closes the connection, whose host may be gone. The next call reconnects.
    package func drop(_ node: NodeView) {
        let place = Place(address: node.address, node: node.id)
        silences = silences.filter { clock.now - $0.value < Self.silenceMemory }
        silences[place] = clock.now
        drop(place)
    }

    /// How long a timeout is remembered. During this time, the node gets shorter timeouts.
    private static let silenceMemory = Duration.seconds(10)

    /// Whether a call to the node timed out recently.
    package func wasSilent(_ node: NodeView) -> Bool {
        silences[Place(address: node.address, node: node.id)].map { clock.now - $0 < Self.silenceMemory } ?? false
    }

    private func drop(_ place: Place) {
        guard let entry = entries.removeValue(forKey: place) else { return }
        Task { await entry.client.close() }
    }

    package func close() async {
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
    /// The default timeout for a nearby node. Nodes respond from memory in milliseconds, and a user is waiting at the prompt.
    package static let responseLimit = Duration.seconds(3)

    /// Calls several nodes concurrently, with a timeout for each call.
    ///
    /// - Parameters:
    ///   - limit: The timeout for a nearby node. It is extended for distant nodes.
    ///   - longest: The upper bound of the extended timeout.
    /// - Returns: One result per node, in the same order.
    package nonisolated func call<Response: Sendable>(
        _ nodes: [NodeView],
        limit: Duration,
        atMost longest: Duration? = nil,
        _ body: @escaping @Sendable (APIClient) async throws -> Response
    ) async -> [(node: NodeView, result: Result<Response, RPCError>)] {
        let results = await withTaskGroup(of: (Int, Result<Response, RPCError>).self) { group in
            for (index, node) in nodes.enumerated() {
                group.addTask { (index, await self.call(node, limit: limit, atMost: longest, body)) }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
        return nodes.enumerated().compactMap { index, node in results[index].map { (node, $0) } }
    }

    /// Returns the ids of the nodes that answer a small request in time. An error from the node counts as an answer.
    package nonisolated func responding(_ nodes: [NodeView], limit: Duration) async -> Set<String> {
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
        atMost longest: Duration?,
        _ body: @Sendable (APIClient) async throws -> Response
    ) async -> Result<Response, RPCError> {
        let needed = node.distance.timeout(limit)
        let limit = min(needed, longest ?? needed)
        do {
            return .success(try await body(try await client(node.address, of: node.id, limit: limit)))
        } catch {
            var error = RPCError(of: error)
            if error.code == .deadlineExceeded {
                // A shortened call may not have had time to connect. The next call can use its connection.
                if limit == needed { await drop(node) }
                let name = Self.displayName(of: node.id, at: node.address)
                error.message = "no response from \(name) within \(GoDuration.format(limit))"
            }
            return .failure(error)
        }
    }
}

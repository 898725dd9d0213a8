package import Logging
package import NIOCore
import NIOPosix
import StellarCore
package import StellarRPC
import Synchronization

/// One connection to a cluster. It opens at the first call, and again after its node has failed, to any node that responds.
package actor ClusterConnection {
    /// Closes when the last call has stopped using it.
    private final class Session: Sendable {
        let node: NodeConnection
        let learning: Task<AccessAddressesResponse?, Never>?
        private let isClosed = Atomic(false)

        init(_ node: NodeConnection, learning: Task<AccessAddressesResponse?, Never>?) {
            self.node = node
            self.learning = learning
        }

        func close() async {
            if !isClosed.exchange(true, ordering: .relaxed) { await node.close() }
        }

        deinit {
            if !isClosed.load(ordering: .relaxed) { Task { [node] in await node.close() } }
        }
    }

    /// After this long without a call, such as during a build, the connection is tested before it is trusted with a change.
    private static let idleLimit = Duration.seconds(1)
    private static let testTimeout = Duration.seconds(5)
    /// How often an open connection asks for the nodes' addresses. Replacing every node of a cluster takes longer.
    private static let refreshInterval = Duration.seconds(60)

    /// Whether there may be other nodes to try.
    package nonisolated let canMove: Bool
    private let endpoint: StellarEndpoint
    private let dialer: ClusterDialer
    private var opening: Task<Session, any Error>?
    private var current: Session?
    /// When a call last started or succeeded.
    private var lastUse = ContinuousClock.now
    /// The node's list of addresses, from the last session that ended.
    private var listing: Task<AccessAddressesResponse?, Never>?
    /// A later list, which has the nodes that joined while the connection was open.
    private var refreshedListing: AccessAddressesResponse?
    private var refreshing: Task<Void, any Error>?
    private var isClosed = false

    /// Runs `body` with a connection, and then closes it.
    package nonisolated(nonsending) static func with<Result>(
        _ endpoint: StellarEndpoint,
        configuration: RPCClientConfiguration,
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger,
        _ body: nonisolated(nonsending) (ClusterConnection) async throws -> Result
    ) async throws -> Result {
        let dialer = ClusterDialer(configuration: configuration, eventLoopGroup: eventLoopGroup, logger: logger)
        let connection = ClusterConnection(to: endpoint, dialer: dialer)
        do {
            let result = try await body(connection)
            await connection.close()
            return result
        } catch {
            await connection.close()
            throw error
        }
    }

    private init(to endpoint: StellarEndpoint, dialer: ClusterDialer) {
        self.endpoint = endpoint
        self.dialer = dialer
        canMove = !endpoint.isChosenNode
    }

    /// Runs `body` once, with a client of one node.
    package nonisolated(nonsending) func use<Result>(
        options: RPCCallOptions = .init(),
        _ body: nonisolated(nonsending) (APIClient) async throws -> Result
    ) async throws -> Result {
        let session = try await session()
        defer { withExtendedLifetime(session) {} }
        var options = options
        if session.node.localNode != nil { options.metadata.add(NodeCertificate.rootHeader, "1") }
        do {
            var client = APIClient(session.node.rpc, options: options)
            client.verifyNode = session.node.verify
            let result = try await body(client)
            await noteSuccess(of: session)
            return result
        } catch let error as RPCError where error.mayBeNodeFailure {
            await distrust()
            guard let relay = session.node.relay, error.connection != nil else { throw error }
            throw relay.host.noResponse.withoutNode
        }
    }

    /// The name of this machine's node, if the connection is open and uses that node's certificate.
    package var localNode: String? { current?.node.localNode }

    private func noteSuccess(of session: Session) {
        if current === session { lastUse = .now }
    }

    /// The node itself may have failed, or only another one that it needed.
    private func distrust() { lastUse = .now - Self.idleLimit }

    private func session() async throws -> Session {
        let idle = .now - exchange(&lastUse, with: .now)
        if let session = current {
            do {
                let client = APIClient(session.node.rpc, options: .init(timeout: Self.testTimeout))
                if idle >= Self.idleLimit { _ = try await client.version() } else { try await client.rpc.connect() }
            } catch let error as RPCError {
                if error.mayBeNodeFailure { abandon(session) }
            }
        }
        guard !isClosed else { throw StellarError(.failedPrecondition, "the client is closed") }
        if let current { return current }
        let task = opening ?? Task { try await open() }
        opening = task
        let result = await withTaskCancellationHandler {
            await task.result
        } onCancel: {
            task.cancel()
        }
        // Another caller that was waiting for the same attempt may have cancelled it.
        if task.isCancelled && !Task.isCancelled { return try await session() }
        do { return try result.get() } catch let error as StellarError { throw error.withoutNode }
    }

    private func open() async throws -> Session {
        defer { opening = nil }
        var endpoint = try await dialer.addingCredentials(to: endpoint)
        if let refreshedListing { endpoint.add(refreshedListing) }
        if let addresses = await listing?.value { endpoint.add(addresses) }
        let node = try await dialer.connect(to: endpoint)
        var learning: Task<AccessAddressesResponse?, Never>?
        if canMove || endpoint.contextName != nil {
            learning = Task { [endpoint] in
                await node.exchangeAddresses(with: endpoint.contextName, isChosenNode: endpoint.isChosenNode)
            }
        }
        let session = Session(node, learning: learning)
        guard !isClosed else { return session }
        current = session
        lastUse = .now
        if canMove, refreshing == nil { refreshing = Task { try await refreshAddresses() } }
        return session
    }

    private func refreshAddresses() async throws {
        while true {
            try await Task.sleep(for: Self.refreshInterval)
            if let addresses = try? await current?.node.access.addresses() { refreshedListing = addresses }
        }
    }

    private func abandon(_ session: Session) {
        guard current === session else { return }
        current = nil
        session.learning?.cancel()
        listing = Task { [learning = session.learning, listing] in
            if let addresses = await learning?.value { addresses } else { await listing?.value }
        }
    }

    private func close() async {
        isClosed = true
        refreshing?.cancel()
        guard let session = current.take() else { return }
        if Task.isCancelled { session.learning?.cancel() }
        _ = await session.learning?.value
        await session.close()
    }
}

extension StellarError {
    /// This error, as the reason why the client has no node to talk to.
    fileprivate var withoutNode: StellarError {
        var error: StellarError = self
        error.connectionFailure = .noNode
        return error
    }
}

extension Error {
    /// Whether the failure of the connected node could have caused this error.
    package var mayBeNodeFailure: Bool { StellarError(of: self).isOutage }
}

package import NIOCore
import NIOPosix
package import StellarAPI
import StellarCore
package import StellarPeers
import StellarPlanning
package import StellarRPC
package import StellarRPCProtobuf
package import StellarRuntime
package import StellarState
import SwiftProtobuf

/// Tunnels connections to replica ports, for clients outside the cluster network.
package struct ReplicaConnections: Sendable {
    package typealias Requests = RPCRequests<ReplicaForwardRequest>
    package typealias Responses = RPCResponseWriter<ReplicaForwardResponse>

    private static let limit = TimeAmount.seconds(5)

    package var cluster: ClusterOperations
    package var search: ReplicaSearch
    package var directory: ServiceDirectory
    package var runtime: ContainerRuntime
    var temporary: TemporaryContainers
    var sessions: SessionLog

    package init(
        cluster: ClusterOperations,
        search: ReplicaSearch,
        directory: ServiceDirectory,
        runtime: ContainerRuntime,
        temporary: TemporaryContainers,
        sessions: SessionLog
    ) {
        self.cluster = cluster
        self.search = search
        self.directory = directory
        self.runtime = runtime
        self.temporary = temporary
        self.sessions = sessions
    }

    /// Returns when the replica closes the connection, or the call ends.
    package func run(
        _ requests: Requests,
        _ responses: Responses,
        _ call: RPCServerCall,
        by requester: Requester
    ) async throws {
        guard case .start(var start)? = try await requests.next()?.content else {
            throw StellarError(.invalidArgument, "the first request must specify the target to connect to")
        }
        try call.accept(start)
        guard let port = UInt16(exactly: start.port), port > 0 else {
            throw StellarError(.invalidArgument, "invalid port \(start.port): use 1 to 65535")
        }
        let replica =
            if let own = separate(start) { own } else { try await search.find(start.name, on: start.node) }
        try requester.checkAccess(toExisting: search.cache.current.apps[replica.id.app])
        guard replica.node == cluster.own.id else {
            (start.name, start.node) = (replica.id.description, replica.node)
            return try await cluster.relay(
                StellarMethods.Replicas.forward,
                to: replica.node,
                for: requester,
                ReplicaForwardRequest.with { $0.start = start },
                requests,
                responses
            )
        }
        let address =
            ReplicaCommands.isSeparate(replica.id)
            ? await temporary.address(replica.id) : directory.replica(replica.id, on: replica.node)?.address
        guard let address else {
            throw StellarError(.failedPrecondition, "\(replica.id) has no IP address: its service has no network")
        }
        try await runtime.checkAccess(to: replica.id, by: requester)
        sessions.add("connected to", "\(replica.id):\(port)", method: "Replicas/Forward", by: requester)
        try await Self.connect(
            to: SocketAddress(ipAddress: "\(address)", port: Int(port)),
            of: "\(replica.id)",
            requests: requests,
            responses: responses
        )
    }

    /// Returns the target if it is a temporary `sctl run` container, which belongs to no app.
    private func separate(_ start: ReplicaForwardStart) -> ReplicaSearch.Found? {
        guard let id = ContainerID(start.name), ReplicaCommands.isSeparate(id) else { return nil }
        return ReplicaSearch.Found(id: id, node: start.node.isEmpty ? cluster.own.id : start.node)
    }

    /// Opens a connection, and copies data between it and a call until either ends.
    ///
    /// - Parameter id: Names the server in the first response and in errors.
    package static func connect(
        to address: SocketAddress,
        of id: String,
        requests: Requests,
        responses: Responses
    ) async throws {
        let reader = ByteReader()
        let channel: any Channel
        do {
            channel = try await ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup)
                .channelOption(.autoRead, value: false)
                .connectTimeout(Self.limit)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(reader) }
                }
                .connect(to: address).get()
        } catch {
            throw StellarError(
                .unavailable,
                "nothing is listening on \(address.port.map { "port \($0)" } ?? "the socket") of \(id)"
            )
        }
        defer { channel.close(promise: nil) }
        try await responses.send(.with { $0.replica = id })
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                while let request = try await requests.next() {
                    try await channel.writeAndFlush(ByteBuffer(bytes: request.data))
                }
                try? await channel.close(mode: .output)
            }
            while let bytes = try await reader.next(from: channel) {
                try await responses.send(.with { $0.data = .init(bytes.readableBytesView) })
            }
            group.cancelAll()
        }
    }
}

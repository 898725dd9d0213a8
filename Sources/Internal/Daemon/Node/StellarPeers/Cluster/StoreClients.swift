import FoundationEssentials
import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
package import StellarState
package import StellarStore
import SwiftProtobuf

/// ``StoreTransport`` over gRPC.
package struct StoreClients: StoreTransport {
    /// The timeout for a whole exchange. A stalled exchange is cancelled much earlier.
    static let exchangeLimit = Duration.seconds(600)

    package var cluster: ClusterOperations
    /// Dedicated connections, because a timeout in any other call closes the shared connection.
    package var clients: NodeClients

    package init(cluster: ClusterOperations, clients: NodeClients) {
        self.cluster = cluster
        self.clients = clients
    }

    package func others() async -> [StorePeer] {
        // A member that announces no API, such as Serf's agent, has no store.
        await cluster.nodes().filter { !$0.isSelf && !$0.address.isEmpty }.map { node in
            StorePeer(name: node.id, state: StorePeer.State(node.status))
        }
    }

    package func exchange<Outcome: Sendable>(
        with name: String,
        _ body: @Sendable (StoreChannel) async throws -> Outcome
    ) async throws -> Outcome {
        guard let node = await cluster.nodes().first(where: { $0.id == name }), node.isReachable else {
            throw StellarError(.unavailable, "\(name) is unreachable or advertises no API address")
        }
        let client = try await clients.client(node, limit: Self.exchangeLimit)
        let clients = clients
        return try await client.rpc.withCall(
            StellarMethods.PeerStore.exchange,
            sending: PeerExchangeFrame.self,
            returning: PeerExchangeFrame.self,
            options: client.options
        ) { call in
            let responses = call.responses
            return try await body(
                StoreChannel(
                    // Look up the client for every frame, so that the pool does not close the connection as idle.
                    send: { bytes in
                        _ = try await clients.client(node, limit: Self.exchangeLimit)
                        try await call.send(PeerExchangeFrame(bytes))
                    },
                    receive: {
                        _ = try await clients.client(node, limit: Self.exchangeLimit)
                        return try await responses.nextFrame()
                    },
                    finish: { call.finishSending() }
                )
            )
        }
    }

    package func seen(
        _ origin: String,
        by names: [String],
        limit: Duration
    ) async -> [String: Result<StoreStamp, StorePeerError>] {
        let nodes = await cluster.nodes().filter { names.contains($0.id) && $0.isReachable }
        let results = await cluster.clients.call(nodes, limit: limit) { client in
            let response: PeerSeenResponse = try await client.rpc.unary(
                StellarMethods.PeerStore.seen,
                PeerSeenRequest.with { $0.origin = origin },
                options: client.options
            )
            return StoreStamp(rawValue: response.stamp)
        }
        return Dictionary(
            results.map { ($0.node.id, $0.result.mapError { StorePeerError(.unavailable, $0.message) }) },
            uniquingKeysWith: { $1 }
        )
    }
}

extension StorePeer.State {
    package init(_ status: NodeView.Status) {
        switch status {
        case .alive, .suspect, .unreachable: self = .alive
        case .dead: self = .dead
        case .left, .unknown: self = .left
        }
    }
}

extension PeerExchangeFrame {
    package init(_ bytes: [UInt8]) {
        self.init()
        content = .init(bytes)
    }
}

extension RPCResponses<PeerExchangeFrame> {
    /// Returns the next frame, or nil at the end.
    package func nextFrame() async throws -> [UInt8]? { try await next().map { Array($0.content) } }
}

package import StellarAPI
import StellarCore
package import StellarRPC
package import StellarRPCProtobuf
package import StellarState
package import SwiftProtobuf

extension ClusterOperations {
    /// Returns a client for another node's API. Its calls have no deadline and act for `requester`.
    ///
    /// - Throws: `StellarError` if the node is unknown or unreachable.
    package func client(of name: String, for requester: Requester) async throws -> APIClient {
        guard let node = await nodesIncludingUnseen().first(where: { $0.id == name }) else {
            throw StellarError(.notFound, "node \(name) not found")
        }
        guard node.isReachable else { throw StellarError(.unavailable, node.standing) }
        var client = try await clients.client(node, limit: nil)
        client.options.metadata[Requester.header] = requester.relayed
        return client
    }

    /// Forwards a bidirectional call to another node, with backpressure in both directions.
    ///
    /// - Parameter first: The request to send in place of the one that was already read.
    /// - Throws: `StellarError` if the node is unknown or unreachable, or the error that the node returns.
    package func relay<Request: Message, Response: Message>(
        _ method: RPCMethod,
        to name: String,
        for requester: Requester,
        _ first: Request,
        _ requests: RPCRequests<Request>,
        _ responses: RPCResponseWriter<Response>
    ) async throws {
        let client = try await client(of: name, for: requester)
        try await client.rpc.withCall(method, sending: Request.self, returning: Response.self, options: client.options)
        { call in
            try await call.send(first)
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    while let request = try await requests.next() { try await call.send(request) }
                    call.finishSending()
                }
                for try await response in call.responses { try await responses.send(response) }
                group.cancelAll()
            }
        }
    }
}

import StellarAPI
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

extension ClusterOperations {
    /// The API of another node, for calls without a deadline. The calls carry ``Requester/current``.
    ///
    /// - Throws: ``ClusterError`` where the node is not reachable.
    func client(of name: String) async throws -> StellarClient {
        guard let node = await nodes().first(where: { $0.id == name }) else {
            throw ClusterError(.notFound, "there is no node \(name)")
        }
        guard node.isReachable else { throw ClusterError(.unavailable, node.standing) }
        var client = try await clients.client(node, limit: nil)
        client.options.metadata[Requester.header] = Requester.current.relayed
        return client
    }

    /// Passes a call on to another node: both directions, each no faster than its end takes it.
    ///
    /// - Parameter first: instead of the request that was read already.
    /// - Throws: ``ClusterError`` where the node is not there; the error of its response.
    func relay<Request: Message, Response: Message>(
        _ method: RPCMethod,
        to name: String,
        _ first: Request,
        _ requests: RPCRequests<Request>,
        _ responses: RPCResponseWriter<Response>
    ) async throws {
        let client = try await client(of: name)
        try await client.rpc.withCall(method, sending: Request.self, returning: Response.self, options: client.options)
        { call in
            try await call.send(first)
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    var iterator = requests.makeAsyncIterator()
                    while let request = try await iterator.next() { try await call.send(request) }
                    call.finishSending()
                }
                for try await response in call.responses { try await responses.send(response) }
                group.cancelAll()
            }
        }
    }
}

import NIOCore
package import StellarRPC
package import SwiftProtobuf

extension RPCDispatcher {
    /// Calls a unary or server streaming method, and passes each decoded response to `receive`.
    package func call<Response: Message>(
        _ method: RPCMethod,
        message: some Message,
        as caller: Caller,
        receive: @escaping @Sendable (Response) async throws -> Void
    ) async throws {
        try await call(method, request: message.encoded(), as: caller) {
            try await receive(Response(encoded: $0, failing: .internalError))
        }
    }
}

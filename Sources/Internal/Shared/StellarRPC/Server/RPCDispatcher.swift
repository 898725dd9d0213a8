package import NIOCore

/// Calls the handlers of services without a connection. Calls are authorized, checked and logged as a server's are.
package struct RPCDispatcher: Sendable {
    private let methods: MethodTable
    private let authorizer: any RPCAuthorizer
    private let requestCheck: any RPCRequestCheck

    package init(services: [RPCService], authorizer: any RPCAuthorizer, requestCheck: any RPCRequestCheck) {
        methods = MethodTable(services)
        self.authorizer = authorizer
        self.requestCheck = requestCheck
    }

    /// Calls a unary or server streaming method, and passes each response to `receive`.
    ///
    /// - Throws: The error of the authorizer, of the handler, or of `receive`.
    package func call(
        _ method: RPCMethod,
        request: ByteBuffer,
        as caller: Caller,
        receive: @escaping @Sendable (ByteBuffer) async throws -> Void
    ) async throws {
        let call = RPCServerCall(method: method, caller: caller, receive: receive)
        let start = ContinuousClock.now
        do {
            try await authorizer.authorize(caller, calling: method)
            _ = try requestCheck.check(request, of: method)
            switch methods[try methods.find(method.path)].handler.body {
            case .unary(let body): try await receive(body(request, call))
            case .serverStreaming(let body): try await body(request, call)
            case .streaming: throw RPCError(.unimplemented, "\(method) needs a connection")
            }
            authorizer.ended(call, after: .now - start, nil)
        } catch {
            authorizer.ended(call, after: .now - start, HandlerTask.status(of: error))
            throw error
        }
    }
}

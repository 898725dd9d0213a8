public import StellarRPC
public import SwiftProtobuf

extension RPCClient {
    /// Makes a unary call and returns the decoded response.
    ///
    /// - Throws: `RPCError` if the call fails or a message cannot be encoded or decoded.
    public func unary<Request: Message, Response: Message>(
        _ method: RPCMethod,
        _ request: Request,
        returning: Response.Type = Response.self,
        options: RPCCallOptions = .init()
    ) async throws -> Response {
        let response = try await unary(method, request.encoded(), options: options)
        return try Response(encoded: response, failing: .internalError)
    }

    /// Makes a server-streaming call and passes its responses to `body`. The call is cancelled if it is still open when
    /// `body` exits.
    ///
    /// - Throws: `RPCError` if the call fails, or any error thrown by `body`.
    public func serverStreaming<Request: Message, Response: Message, R>(
        _ method: RPCMethod,
        _ request: Request,
        returning: Response.Type = Response.self,
        options: RPCCallOptions = .init(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (RPCResponses<Response>) async throws -> R
    ) async throws -> R {
        let request = try request.encoded()
        return try await withCall(method, options: options) { call in
            try await call.send(request)
            call.finishSending()
            return try await body(RPCResponses(messages: call.responses, code: .internalError))
        }
    }

    /// Starts a call of any kind and passes it to `body`. The call is cancelled if it is still open when `body` exits.
    ///
    /// - Throws: `RPCError` if the call fails, or any error thrown by `body`.
    public func withCall<Request: Message, Response: Message, R>(
        _ method: RPCMethod,
        sending: Request.Type,
        returning: Response.Type,
        options: RPCCallOptions = .init(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (RPCTypedCall<Request, Response>) async throws -> R
    ) async throws -> R {
        try await withCall(method, options: options) { call in
            try await body(RPCTypedCall(call: call))
        }
    }
}

/// A client call in progress that sends and receives protobuf messages.
public struct RPCTypedCall<Request: Message, Response: Message>: Sendable {
    /// The underlying untyped call.
    public let call: RPCClientCall

    /// Sends a request, suspending while the call's send buffer is full.
    public func send(_ request: Request) async throws {
        try await call.send(request.encoded())
    }

    /// Closes the request stream.
    public func finishSending() {
        call.finishSending()
    }

    /// The decoded responses, which can be iterated once.
    public var responses: RPCResponses<Response> { RPCResponses(messages: call.responses, code: .internalError) }

    /// Waits for the call to end and returns the response of a client-streaming method.
    ///
    /// - Throws: `RPCError` if the call fails, with code `internalError` if the server sent no response.
    public func response() async throws -> Response {
        var last: Response?
        for try await response in responses { last = response }
        guard let last else { throw RPCError(.internalError, "the call ended with status OK but no response") }
        return last
    }
}

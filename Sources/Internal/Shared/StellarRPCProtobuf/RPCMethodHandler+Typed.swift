public import StellarRPC
public import SwiftProtobuf

extension RPCMethodHandler {
    /// Creates a unary handler, which takes one request and returns one response.
    public static func unary<Request: Message, Response: Message>(
        _ name: String,
        _ body: @escaping @Sendable (Request, RPCServerCall) async throws -> Response
    ) -> RPCMethodHandler {
        .unary(bytes: name) { bytes, call in
            try await body(Request(encoded: bytes, failing: .invalidArgument), call).encoded()
        }
    }

    /// Creates a server-streaming handler, which takes one request and sends any number of responses.
    public static func serverStreaming<Request: Message, Response: Message>(
        _ name: String,
        _ body: @escaping @Sendable (Request, RPCResponseWriter<Response>, RPCServerCall) async throws -> Void
    ) -> RPCMethodHandler {
        .serverStreaming(bytes: name) { bytes, call in
            try await body(Request(encoded: bytes, failing: .invalidArgument), RPCResponseWriter(call: call), call)
        }
    }

    /// Creates a bidirectional streaming handler, which reads requests and sends responses in any order.
    public static func bidirectional<Request: Message, Response: Message>(
        _ name: String,
        _ body:
            @escaping @Sendable (RPCRequests<Request>, RPCResponseWriter<Response>, RPCServerCall) async throws -> Void
    ) -> RPCMethodHandler {
        .streaming(bytes: name) { call in
            let requests = RPCRequests<Request>(messages: call.requests, code: .invalidArgument)
            try await body(requests, RPCResponseWriter(call: call), call)
        }
    }
}

/// Sends the responses of a streaming handler.
public struct RPCResponseWriter<Response: Message>: Sendable {
    let call: RPCServerCall

    /// Sends a response, suspending while the call's send buffer is full.
    ///
    /// - Throws: `RPCError` if the call has ended.
    public func send(_ response: Response) async throws {
        try await call.send(response.encoded())
    }
}

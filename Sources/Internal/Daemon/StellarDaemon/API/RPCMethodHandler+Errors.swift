import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

extension RPCMethodHandler {
    /// Creates a unary handler that converts any daemon error to a gRPC status.
    static func unary<Request: Message, Response: Message>(
        _ method: RPCMethod,
        _ body: @escaping @Sendable (Request, Caller) async throws -> Response
    ) -> RPCMethodHandler {
        .unary(method.name) { (request: Request, call: RPCServerCall) async throws -> Response in
            try await withStatus {
                try call.accept(request)
                let response: Response = try await body(request, call.caller)
                return try call.caller.shown(call.visiblePart(of: response))
            }
        }
    }

    /// Creates a unary handler that responds with `Empty`.
    static func unary<Request: Message>(
        _ method: RPCMethod,
        _ body: @escaping @Sendable (Request, Caller) async throws -> Void
    ) -> RPCMethodHandler {
        unary(method) { (request: Request, caller: Caller) async throws -> Google_Protobuf_Empty in
            try await body(request, caller)
            return Google_Protobuf_Empty()
        }
    }

    /// Creates a unary handler that also gets the client that it acts for.
    static func unary<Request: Message, Response: Message>(
        _ method: RPCMethod,
        checkedBy permissions: Permissions,
        _ body: @escaping @Sendable (Request, Caller, Requester) async throws -> Response
    ) -> RPCMethodHandler {
        .unary(method.name) { (request: Request, call: RPCServerCall) async throws -> Response in
            try await withStatus {
                try call.accept(request)
                let requester = try permissions.requester(of: call)
                let response: Response = try await body(request, call.caller, requester)
                return try call.caller.shown(call.visiblePart(of: response))
            }
        }
    }

    /// Creates a unary handler that also gets the client that it acts for, and responds with `Empty`.
    static func unary<Request: Message>(
        _ method: RPCMethod,
        checkedBy permissions: Permissions,
        _ body: @escaping @Sendable (Request, Caller, Requester) async throws -> Void
    ) -> RPCMethodHandler {
        unary(method, checkedBy: permissions) { (request: Request, caller, requester) -> Google_Protobuf_Empty in
            try await body(request, caller, requester)
            return Google_Protobuf_Empty()
        }
    }

    /// Creates a server-streaming handler that converts any daemon error to a gRPC status.
    static func serverStreaming<Request: Message, Response: Message>(
        _ method: RPCMethod,
        _ body: @escaping @Sendable (Request, RPCResponseWriter<Response>, RPCServerCall) async throws -> Void
    ) -> RPCMethodHandler {
        .serverStreaming(method.name) {
            (request: Request, responses: RPCResponseWriter<Response>, call: RPCServerCall) async throws -> Void in
            try await withStatus { try call.accept(request) }
            try await withStatus { try await body(request, responses, call) }
        }
    }

    /// Creates a bidirectional streaming handler that converts any daemon error to a gRPC status. Unless the method is open to
    /// limited logins, `body` must pass the start of the stream to `RPCServerCall.accept`.
    static func bidirectional<Request: Message, Response: Message>(
        _ method: RPCMethod,
        _ body:
            @escaping @Sendable (RPCRequests<Request>, RPCResponseWriter<Response>, RPCServerCall) async throws -> Void
    ) -> RPCMethodHandler {
        .bidirectional(method.name) {
            (requests: RPCRequests<Request>, responses: RPCResponseWriter<Response>, call: RPCServerCall) in
            try await withStatus { try await body(requests, responses, call) }
        }
    }
}

/// Runs `body` and converts any error to a gRPC status.
func withStatus<Result>(_ body: () async throws -> Result) async throws -> Result {
    do {
        return try await body()
    } catch {
        throw RPCError(of: error)
    }
}

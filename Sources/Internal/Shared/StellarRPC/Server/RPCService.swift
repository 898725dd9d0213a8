public import NIOCore

/// A gRPC service: a name and its methods.
public struct RPCService: Sendable {
    /// The fully qualified service name, such as `stellar.services.version.v1.Version`.
    public let name: String
    public let methods: [RPCMethodHandler]
    /// Decides who may call the methods; nil allows every caller.
    public let authorizer: (any RPCAuthorizer)?

    public init(name: String, methods: [RPCMethodHandler], authorizer: (any RPCAuthorizer)? = nil) {
        self.name = name
        self.methods = methods
        self.authorizer = authorizer
    }

    /// Returns a copy of the service that uses the given authorizer.
    public func authorized(by authorizer: any RPCAuthorizer) -> RPCService {
        RPCService(name: name, methods: methods, authorizer: authorizer)
    }
}

/// A gRPC method and its implementation.
///
/// If the handler throws an ``RPCError``, that error becomes the call's status. Any other error is reported as
/// `unknown` with the error's description. The handler's task is cancelled if the call is cancelled or its deadline
/// passes.
public struct RPCMethodHandler: Sendable {
    package enum Body: Sendable {
        case unary(@Sendable (ByteBuffer, RPCServerCall) async throws -> ByteBuffer)
        case serverStreaming(@Sendable (ByteBuffer, RPCServerCall) async throws -> Void)
        case streaming(@Sendable (RPCServerCall) async throws -> Void)
    }

    /// The bare name, such as `Create`.
    public let name: String
    package let body: Body
    /// The maximum size of a request message in bytes, or nil to use the server's limit.
    private(set) var maxRequestSize: Int?

    /// Whether the handler starts when its one request is complete.
    var collectsRequest: Bool {
        switch body {
        case .unary, .serverStreaming: true
        case .streaming: false
        }
    }

    /// Whether the handler returns its one response instead of sending responses.
    var returnsResponse: Bool {
        if case .unary = body { true } else { false }
    }

    /// Returns a copy of the handler with its own maximum request size, in bytes.
    public func accepting(requestsUpTo bytes: Int) -> RPCMethodHandler {
        var handler = self
        handler.maxRequestSize = bytes
        return handler
    }

    /// Returns a copy of the handler that runs inside `wrapper`, which must either call its second argument once or throw.
    package func wrapped(
        in wrapper: @escaping @Sendable (RPCServerCall, () async throws -> Void) async throws -> Void
    ) -> RPCMethodHandler {
        let wrapped: Body =
            switch body {
            case .unary(let body):
                .unary { request, call in
                    var response: ByteBuffer = ByteBuffer()
                    try await wrapper(call) { response = try await body(request, call) }
                    return response
                }
            case .serverStreaming(let body):
                .serverStreaming { request, call in try await wrapper(call) { try await body(request, call) } }
            case .streaming(let body):
                .streaming { call in try await wrapper(call) { try await body(call) } }
            }
        return RPCMethodHandler(name: name, body: wrapped, maxRequestSize: maxRequestSize)
    }

    /// Creates a handler that takes one encoded request and returns one encoded response.
    public static func unary(
        bytes name: String,
        _ body: @escaping @Sendable (ByteBuffer, RPCServerCall) async throws -> ByteBuffer
    ) -> RPCMethodHandler {
        RPCMethodHandler(name: name, body: .unary(body))
    }

    /// Creates a handler that takes one encoded request and sends responses with ``RPCServerCall/send(_:)``.
    public static func serverStreaming(
        bytes name: String,
        _ body: @escaping @Sendable (ByteBuffer, RPCServerCall) async throws -> Void
    ) -> RPCMethodHandler {
        RPCMethodHandler(name: name, body: .serverStreaming(body))
    }

    /// Creates a bidirectional streaming handler, which uses ``RPCServerCall/requests`` and ``RPCServerCall/send(_:)``.
    public static func streaming(
        bytes name: String,
        _ body: @escaping @Sendable (RPCServerCall) async throws -> Void
    ) -> RPCMethodHandler {
        RPCMethodHandler(name: name, body: .streaming(body))
    }
}

public import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// A client for the Stellar API, with one method for each RPC.
///
/// Create one with ``connected(to:configuration:options:eventLoopGroup:logger:_:)``. You can connect to any node.
/// Services such as `cluster`, `application` and `nameserver` cover the whole cluster, while `proxy` and `health` cover
/// only the connected node.
///
/// A failed call throws `RPCError` with the daemon's status code and message. If the daemon is unreachable, the code is
/// `RPCCode.unavailable`.
public struct APIClient: Sendable {
    /// The underlying connection. The code that created it is responsible for closing it.
    public let rpc: RPCClient
    /// The options that are applied to every call.
    public var options: RPCCallOptions
    /// Must succeed before any call that can carry a secret; see `RotationCheck`.
    var verifyNode: (@Sendable () async throws -> Void)?

    /// Creates a client for an existing connection. The client does not close the connection.
    public init(_ rpc: RPCClient, options: RPCCallOptions = .init()) {
        self.rpc = rpc
        self.options = options
    }

    /// Returns the versions of the daemon and of containerd on the connected node.
    public func version() async throws -> VersionVersionResponse {
        try await call(StellarMethods.Version.version, Google_Protobuf_Empty())
    }

    private func prepare(_ method: RPCMethod) async throws {
        if let verifyNode, MethodRule.of(method).mayCarrySecret { try await verifyNode() }
    }

    func call<Request: Message, Response: Message>(
        _ method: RPCMethod,
        _ request: Request
    ) async throws -> Response {
        try await prepare(method)
        return try await rpc.unary(method, request, returning: Response.self, options: options)
    }

    /// Makes a call with an empty response.
    func send(_ method: RPCMethod, _ request: some Message) async throws {
        try await prepare(method)
        _ = try await rpc.unary(method, request, returning: Google_Protobuf_Empty.self, options: options)
    }

    /// Makes a bidirectional streaming call that lasts until `body` returns.
    func withCall<Request: Message, Response: Message, Result: Sendable>(
        _ method: RPCMethod,
        _ body: (RPCTypedCall<Request, Response>) async throws -> Result
    ) async throws -> Result {
        try await prepare(method)
        return try await rpc.withCall(method, sending: Request.self, returning: Response.self, options: options, body)
    }

    /// Makes a server streaming call and passes each message to `body` on arrival.
    func stream<Response: Message & Sendable>(
        _ method: RPCMethod,
        _ request: some Message,
        _ body: (Response) async throws -> Void
    ) async throws {
        try await prepare(method)
        try await rpc.serverStreaming(method, request, returning: Response.self, options: options) { responses in
            for try await response in responses { try await body(response) }
        }
    }
}

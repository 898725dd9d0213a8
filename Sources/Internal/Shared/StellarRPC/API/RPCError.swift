/// A gRPC status other than OK.
///
/// Client calls throw this error when they fail. A handler throws it to end its call with a specific status.
public struct RPCError: Error, Sendable, Hashable {
    public var code: RPCCode
    /// A human-readable description of the failure, sent as `grpc-message`.
    public var message: String
    /// The trailing metadata that accompanies the status.
    public var metadata: RPCMetadata
    /// The underlying TLS error, if the call failed because TLS could not be established. It is not sent to the peer.
    public var tls: RPCTLSError?
    /// How this client's own connection failed, if that is the cause. It is not sent to the peer.
    package var connection: ConnectionFailure?

    package enum ConnectionFailure: Sendable {
        case notEstablished, timedOut, lost
    }

    public init(_ code: RPCCode, _ message: String, metadata: RPCMetadata = [:], tls: RPCTLSError? = nil) {
        self.code = code
        self.message = message
        self.metadata = metadata
        self.tls = tls
    }
}

extension RPCError: CustomStringConvertible {
    public var description: String { message.isEmpty ? "\(code)" : "\(code): \(message)" }
}

extension RPCError {
    package init(connection: ConnectionFailure?, _ message: String) {
        self.init(.unavailable, message)
        self.connection = connection
    }

    /// Ends the calls that outlast a server's shutdown. Clients recognize it by its text.
    static var shutdown: RPCError { RPCError(.unavailable, "the server is shutting down") }

    package var isShutdown: Bool { code == .unavailable && message == Self.shutdown.message }
}

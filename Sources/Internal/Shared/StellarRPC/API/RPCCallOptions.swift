/// Per-call options for an ``RPCClient``.
public struct RPCCallOptions: Sendable {
    /// Custom metadata to send in the request headers.
    public var metadata: RPCMetadata
    /// The time after which the call fails with `deadlineExceeded`, or nil for no deadline. It is sent to the server as
    /// `grpc-timeout` and enforced on both sides.
    public var timeout: Duration?
    /// Whether the call waits for a connection instead of failing with `unavailable` while the peer is unreachable.
    public var waitForReady: Bool

    public init(metadata: RPCMetadata = [:], timeout: Duration? = nil, waitForReady: Bool = false) {
        self.metadata = metadata
        self.timeout = timeout
        self.waitForReady = waitForReady
    }
}

/// Connection settings and limits for an ``RPCClient``.
public struct RPCClientConfiguration: Sendable {
    /// The TLS settings, or nil for plaintext HTTP/2 with prior knowledge (RFC 9113 section 3.3). Unix sockets never
    /// use TLS; their file mode controls access.
    public var tls: RPCTLSConfiguration.Client?

    /// A preloaded context for ``tls``, shared between clients because loading the files takes milliseconds. The
    /// clients' settings may differ only in `serverURI`.
    package var tlsSource: TLSContextSource?

    /// Opens each connection in place of the address, which must then be a Unix socket's. The client closes the socket.
    package var openSocket: (@Sendable () async throws -> CInt)?

    /// The server's name in error messages, instead of its address.
    package var displayName: String?

    /// Receives the trailers of each call before its caller gets the result. It runs on the event loop.
    package var trailerObserver: (@Sendable (RPCMetadata) -> Void)?

    /// The value of the `user-agent` header.
    public var userAgent = "stellar-rpc/1"

    /// The maximum size of a response message, in bytes.
    ///
    /// A larger message fails the call with `resourceExhausted` before it is buffered. The default is four times gRPC's
    /// usual 4 MiB, which containerd's image manifests and snapshot lists can reach.
    public var maxMessageSize = 16 << 20

    /// The timeout for one connection attempt, including TLS. The default follows gRPC's "Connection Backoff Protocol".
    public var connectTimeout: Duration = .seconds(20)

    /// The delays between connection attempts.
    public var backoff = RPCBackoff()

    /// Keepalive settings for detecting a dead server, or nil to send no pings. Unix sockets do not need them.
    public var keepalive: RPCKeepalive?

    /// The flow-control receive window of each stream, in bytes (RFC 9113 section 6.9). The default saturates a 10
    /// Gbit/s link with a round-trip time of 0.8 ms.
    public var streamWindow = 1 << 20

    /// The methods whose receive windows grow beyond ``streamWindow``.
    package var bulkCalls: BulkCalls = BulkCalls()

    /// The number of unsent bytes per call at which `send` suspends. The default is about two socket buffers.
    public var sendBufferLimit = 256 << 10

    /// The maximum bytes of sent messages retained per call, so that it can be retried if the server did not process
    /// it.
    public var replayBufferLimit = 256 << 10

    /// The maximum number of attempts, including the first, for a call that the server refuses without processing it.
    /// gRPC's retry policy also allows at most 5.
    public var maxAttempts = 5

    public init() {}

    /// Creates a default configuration with the given TLS settings.
    public init(tls: RPCTLSConfiguration.Client?) {
        self.tls = tls
    }
}

/// Exponential backoff with jitter, following gRPC's "Connection Backoff Protocol".
///
/// The n-th delay is `initial × multiplier^(n-1)`, capped at `maximum` and multiplied by a random factor in `1 ±
/// jitter`. The defaults are shorter than gRPC's because peers are usually nearby.
public struct RPCBackoff: Sendable, Hashable {
    public var initial: Duration = .milliseconds(100)
    public var maximum: Duration = .seconds(5)
    public var multiplier = 1.6
    public var jitter = 0.2

    public init() {}
}

/// Settings for HTTP/2 keepalive pings (RFC 9113 section 6.7).
public struct RPCKeepalive: Sendable, Hashable {
    /// The time without data from the peer after which a ping is sent.
    public var interval: Duration
    /// The time to wait for a response before closing the connection.
    public var timeout: Duration
    /// Whether to ping while no call is open. Many servers count that as abuse.
    public var withoutCalls: Bool

    public init(interval: Duration = .seconds(30), timeout: Duration = .seconds(10), withoutCalls: Bool = false) {
        self.interval = interval
        self.timeout = timeout
        self.withoutCalls = withoutCalls
    }
}

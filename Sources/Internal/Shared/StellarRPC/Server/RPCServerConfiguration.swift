public import NIOCore

/// Transport settings and limits for an ``RPCServer``.
public struct RPCServerConfiguration: Sendable {
    /// The TLS settings, or nil for plaintext HTTP/2 with prior knowledge (RFC 9113 section 3.3). Unix sockets never
    /// use TLS; their file mode controls access.
    public var tls: RPCTLSConfiguration.Server?

    /// The maximum size of a request message, in bytes.
    ///
    /// A larger message fails the call with `resourceExhausted` before it is buffered. Individual methods can override
    /// the limit with ``RPCMethodHandler/accepting(requestsUpTo:)``.
    public var maxMessageSize = 16 << 20

    /// An optional check that runs on unary and server-streaming requests before they are decoded.
    public var requestCheck: (any RPCRequestCheck)?

    /// Per-connection and server-wide resource limits.
    public var limits = RPCServerLimits()

    /// Keepalive settings for detecting a dead client, or nil to send no pings.
    public var keepalive: RPCKeepalive? = RPCKeepalive(interval: .seconds(120), timeout: .seconds(20))

    /// The flow-control receive window of each stream, in bytes (RFC 9113 section 6.9).
    public var streamWindow = 256 << 10

    /// The methods whose receive windows grow beyond ``streamWindow``.
    package var bulkCalls: BulkCalls = BulkCalls()

    /// The number of unsent bytes per call at which `send` suspends.
    public var sendBufferLimit = 256 << 10

    /// The file mode of Unix sockets. By default only the owner can connect.
    public var unixSocketMode: UInt32 = 0o600

    public init() {}

    /// Creates a default configuration with the given TLS settings.
    public init(tls: RPCTLSConfiguration.Server?) {
        self.tls = tls
    }
}

/// Limits that protect a server against known denial-of-service attacks.
public struct RPCServerLimits: Sendable, Hashable {
    /// The maximum number of open connections. Each uses a file descriptor and about 20 KiB.
    ///
    /// At the limit, a new connection evicts another, preferably an idle one from the host with the most connections.
    /// If none can be evicted, the new connection is refused.
    public var maxConnections = 1024

    /// The maximum number of concurrent calls per connection, advertised as SETTINGS_MAX_CONCURRENT_STREAMS. RFC 9113
    /// section 6.5.2 recommends at least 100.
    public var maxConcurrentStreams = 128

    /// The maximum size of a decoded header list in bytes, advertised as SETTINGS_MAX_HEADER_LIST_SIZE.
    ///
    /// Each field counts as its name and value plus 32 bytes (RFC 9113 section 6.5.2). The default is twice gRPC's, to
    /// leave room for tokens.
    public var maxHeaderListSize = 16 << 10

    /// The maximum bytes of request messages buffered per connection.
    ///
    /// The call that exceeds the limit fails with `resourceExhausted`. Flow control alone would allow one maximum-size
    /// message for every open call.
    public var maxBufferedBytes = 64 << 20

    /// The maximum bytes of requests and unsent responses buffered across all connections.
    ///
    /// Above the limit, the server closes the connection that holds the most, with ENHANCE_YOUR_CALM. The default is
    /// four times ``maxBufferedBytes``.
    public var maxTotalBufferedBytes = 256 << 20

    /// The maximum number of unanswered streams that a client may reset per ``window``.
    ///
    /// This mitigates the Rapid Reset attack (CVE-2023-44487), which resets over 100,000 streams per second. A busy
    /// legitimate client resets a few dozen.
    public var maxResets = 1000

    /// The maximum number of stream errors per ``window``. Mitigates MadeYouReset (CVE-2025-8671).
    public var maxStreamErrors = 1000

    /// The maximum number of PING frames per ``window``. Mitigates ping floods (CVE-2019-9512).
    public var maxPings = 200

    /// The maximum number of SETTINGS frames per ``window``. Mitigates settings floods (CVE-2019-9515).
    public var maxSettings = 50

    /// The maximum number of frames per ``window`` that do no useful work, such as empty DATA, PRIORITY, or
    /// WINDOW_UPDATE without an open call (CVE-2019-9518, CVE-2019-9511).
    public var maxIdleFrames = 2000

    /// The maximum number of CONTINUATION frames per header block (CVE-2024-27316).
    public var maxContinuations = 8

    /// The period over which the per-connection rate limits are counted.
    public var window: Duration = .seconds(10)

    /// The time that a new client has to send its preface and SETTINGS frame. Mitigates Slowloris attacks.
    public var handshakeTimeout: Duration = .seconds(10)

    /// The time that a header block may take to complete.
    public var frameTimeout: Duration = .seconds(20)

    /// The time within which an incomplete unary request must finish or deliver another 4 KiB. Streaming requests are
    /// exempt.
    public var requestTimeout: Duration = .seconds(30)

    /// The time after which a connection without calls gets GOAWAY.
    public var idleTimeout: Duration = .seconds(600)

    /// The time after which a connection is closed if the client reads none of the pending output.
    public var writeTimeout: Duration = .seconds(30)

    public init() {}
}

/// Validates an encoded request before it is decoded.
public protocol RPCRequestCheck: Sendable {
    /// Validates a request and estimates the cost of decoding it.
    ///
    /// - Returns: The number of fields, including those of nested messages.
    /// - Throws: The ``RPCError`` with which to reject the call.
    func check(_ request: ByteBuffer, of method: RPCMethod) throws(RPCError) -> Int
}

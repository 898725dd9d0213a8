import NIOCore

/// The state of one connection in the client's machine.
struct ClientConnectionState {
    var streams: [Int32: ClientMachine.CallID] = [:]
    /// The streams that count against the peer's limit, including finished calls whose RST_STREAM is in flight.
    var openStreams = 0
    /// The limit from the peer's SETTINGS frame, or 0 until it arrives.
    var maxConcurrentStreams = 0
    /// The number that `nghttp2_submit_request` assigns next (RFC 9113 section 5.1.1).
    var nextStream = 1
    /// The time at which the peer's SETTINGS came.
    var readySince: NIODeadline?
    /// Whether a response has come.
    var hasServed = false
    var keepalive: KeepaliveMachine?
    /// Whether it takes no new calls.
    var isDraining = false
    /// Whether its close was requested.
    var isClosing = false
    /// The reason the connection failed, if known before the channel closes.
    var failure: RPCError?

    var isReady: Bool { readySince != nil }

    /// Whether the stream IDs are exhausted, which happens after 2^30 calls.
    var isUsedUp: Bool { nextStream > Int(Int32.max) }

    var hasRoom: Bool { isReady && !isDraining && !isUsedUp && openStreams < maxConcurrentStreams }
}

package import NIOCore

/// An event reported by an ``HTTP2Session``, in wire order.
package enum HTTP2Event: Sendable, Hashable {
    /// A complete header block: request, response, interim response or trailers.
    case headers(stream: Int32, fields: [HTTP2Header], endStream: Bool)
    /// A header block over the limit. Its fields were decoded to keep HPACK's state, and dropped.
    case headersTooLarge(stream: Int32)
    /// Bytes of DATA frames. They count against the stream's window until `consume` is called with their number.
    case data(stream: Int32, ByteBuffer)
    /// The peer has sent END_STREAM with DATA.
    case endStream(Int32)
    /// This side has sent END_STREAM.
    case finishedSending(Int32)
    /// The peer sent RST_STREAM.
    case reset(Int32, HTTP2ErrorCode)
    /// The stream is closed, for any reason. This is its last event.
    case closed(Int32, HTTP2ErrorCode)
    /// A request was never sent, so the peer cannot have processed it.
    case notSent(Int32)
    /// The peer's SETTINGS frame was applied and acknowledged. The value is the number of streams this side may open.
    case settings(maxConcurrentStreams: Int)
    case goAway(lastStream: Int32, HTTP2ErrorCode, debug: String)
    case ping
    /// The peer acknowledged a PING.
    case pong(UInt64)
    /// A frame that carries nothing: DATA without bytes or end, PRIORITY, WINDOW_UPDATE, unknown types.
    case idleFrame
    /// The peer violated the protocol on one stream, which the session resets.
    case streamError(Int32)
}

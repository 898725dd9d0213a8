import StellarSystem

/// Limits on incoming data, which bound the memory and CPU time that one datagram or stream can consume.
///
/// Sizes are in bytes.
package enum WireLimits {
    /// The maximum length of a node name. memberlist has no limit; a DNS name has at most 253 characters.
    package static let name = NodeName.maximumBytes
    /// The maximum size of a node's metadata (memberlist's `MetaMaxSize`).
    package static let metadata = 512
    /// The maximum application payload in an acknowledgement. Serf's coordinates take a few hundred bytes.
    package static let payload = 1024
    /// The maximum length of an error message from a peer.
    package static let failureText = 1024
    /// The maximum length of a label, which has a one-byte length prefix.
    package static let label = 255
    /// The maximum size of a UDP datagram.
    package static let datagram = 65_535
    /// The maximum size of a datagram after decompression.
    package static let decompressedDatagram = 65_535
    /// The maximum number of messages in a datagram. An Ethernet-sized packet holds about a hundred.
    package static let messagesPerDatagram = 1024
    /// The maximum nesting depth of compound and compressed messages. memberlist nests three deep.
    package static let nesting = 6
    /// The maximum size of an encrypted frame, or of application state, on a stream (memberlist's `maxPushStateBytes`).
    package static let streamState = 20 << 20
    /// The maximum size of an unencrypted frame: ``streamState`` with worst-case LZW expansion (12 bits per byte).
    package static let streamFrame = 30 << 20
    /// The maximum size of a ping, a header or one push/pull node on a stream. Current nodes need less than 1,000
    /// bytes; the rest allows for future fields.
    package static let streamHead = 4 << 10
    /// The maximum size of a stream after decompression.
    package static let decompressedStream = 40 << 20
    /// The maximum compression ratio of a large stream. Real state has a ratio of about 5, whereas a crafted 30 KB
    /// input could expand to 40 MB and take 100 ms to decompress.
    package static let decompressedRatio = 64
    /// The maximum number of nodes in a push/pull. memberlist's `maxPushPullNodes` allows a million.
    package static let nodesPerPushPull = 65_536
    /// The maximum size of a user message on a stream.
    package static let streamUserMessage = 20 << 20

    /// Returns the maximum decompressed size of a stream of `count` bytes.
    static func decompressed(from count: Int) -> Int {
        min(max(decompressedDatagram, decompressedRatio * count), decompressedStream)
    }
}

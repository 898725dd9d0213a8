/// An error decoding data from the network. ``DropReason`` groups these errors for counters and logs.
package enum WireError: Error, Sendable, Hashable {
    /// The data is truncated.
    case truncated
    /// A msgpack value has the wrong type for its field.
    case wrongType
    /// A number outside the field's range.
    case outOfRange
    /// A value nested deeper than any real message.
    case tooDeep
    /// A size or count above its limit (``WireLimits``).
    case tooLarge
    /// An unknown message type, or one that is not allowed there.
    case unknownType(UInt8)
    /// A node's metadata is longer than the limit.
    case metadata
    /// A node's name is longer than the limit, not UTF-8, or has control characters.
    case name
    /// The checksum does not match.
    case checksum
    /// The compression algorithm is not LZW, or the bytes are not valid LZW.
    case compression
    /// The label is different, missing or unexpected, so the sender belongs to another cluster.
    case label
    /// The message is unencrypted, encrypted with an unknown key, or was tampered with.
    case decryption
}

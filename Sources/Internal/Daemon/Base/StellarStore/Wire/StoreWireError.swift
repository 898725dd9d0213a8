/// An error in decoding a store message from another node.
package enum StoreWireError: Error, Sendable, Hashable {
    /// The data ends unexpectedly.
    case truncated
    /// An unexpected message, or unknown flags.
    case wrongType
    /// A number outside the field's range.
    case outOfRange
    /// A limit is exceeded, or there are trailing bytes.
    case tooLarge
    /// An unknown message type.
    case unknownType(UInt8)
    /// A string that is empty or invalid UTF-8, or a node name with control characters.
    case name
}

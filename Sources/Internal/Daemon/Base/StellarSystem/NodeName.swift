/// Validates node names, for both gossip and the replicated store.
package enum NodeName {
    /// The maximum length in bytes. memberlist has no limit, and a DNS name has at most 253.
    package static let maximumBytes = 255

    /// Whether this is a valid node name. Names are displayed, logged and compared without normalization.
    package static func isValid(_ name: String) -> Bool {
        !name.isEmpty && name.utf8.count <= maximumBytes
            && name.unicodeScalars.allSatisfy { $0.value >= 0x20 && !(0x7F...0x9F).contains($0.value) }
    }
}

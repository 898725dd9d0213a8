/// The Git commit that an app was deployed from.
package struct GitCommit: Sendable, Hashable, Codable, CustomStringConvertible {
    private static let dirtySuffix = "-dirty"
    /// From Git's shortest default abbreviation to a full SHA-256.
    private static let lengths = 7...64

    private let hash: String
    /// Whether tracked files had uncommitted changes.
    package var isDirty: Bool

    /// Parses a hash in lowercase hexadecimal, optionally followed by `-dirty`.
    package init?(_ text: String) {
        isDirty = text.hasSuffix(Self.dirtySuffix)
        hash = String(text.dropLast(isDirty ? Self.dirtySuffix.count : 0))
        guard Self.lengths.contains(hash.utf8.count), hash.utf8.allSatisfy({ "0123456789abcdef".utf8.contains($0) })
        else { return nil }
    }

    package var description: String { hash + suffix }
    package var abbreviated: String { "\(hash.prefix(Self.lengths.lowerBound))\(suffix)" }

    private var suffix: String { isDirty ? Self.dirtySuffix : "" }
}

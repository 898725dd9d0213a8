/// The Git commit that an app was deployed from.
package struct GitCommit: Sendable, Hashable, Codable, CustomStringConvertible {
    private static let dirtySuffix = "-dirty"
    /// From Git's shortest default abbreviation to a full SHA-256.
    private static let lengths = 7...64

    package let hash: String
    /// Whether tracked files had uncommitted changes.
    package var isDirty: Bool
    /// The first line of the commit's message, and the name of its author; empty if unknown.
    package var subject = ""
    package var author = ""

    /// Parses a hash in lowercase hexadecimal, optionally followed by `-dirty`.
    package init?(_ text: String) {
        isDirty = text.hasSuffix(Self.dirtySuffix)
        hash = String(text.dropLast(isDirty ? Self.dirtySuffix.count : 0))
        guard Self.lengths.contains(hash.utf8.count), hash.utf8.allSatisfy({ "0123456789abcdef".utf8.contains($0) })
        else { return nil }
    }

    package var description: String { hash + suffix }
    package var abbreviated: String { "\(hash.prefix(Self.lengths.lowerBound))\(suffix)" }

    /// The commit for users, as in `1a2b3c4 Fix the login (Ann)`.
    package var summary: String {
        [abbreviated, subject, author.isEmpty ? "" : "(\(author))"].filter { !$0.isEmpty }.joined(separator: " ")
    }

    private var suffix: String { isDirty ? Self.dirtySuffix : "" }
}

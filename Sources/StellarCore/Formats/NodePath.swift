/// A directory on a particular node, written as `NODE:/PATH`.
package struct NodePath: Sendable, Hashable, Codable, LosslessStringConvertible {
    /// In bytes. The text becomes a tag of each backup.
    private static let maximumLength = 512

    package let node: String
    package let path: String

    /// Returns nil for the root directory, a relative path, and a path with `..` or control characters.
    package init?(_ text: String) {
        let halves = text.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 1, omittingEmptySubsequences: false)
        guard halves.count == 2, text.utf8.count <= Self.maximumLength, text.utf8.allSatisfy({ $0 >= 0x20 }) else {
            return nil
        }
        let written = String(decoding: halves[1], as: UTF8.self)
        node = String(decoding: halves[0], as: UTF8.self)
        path = PathRule.normal(written)
        guard !node.isEmpty, PathRule.problem(with: written) == nil, !path.pathParts.isEmpty else { return nil }
    }

    package var description: String { "\(node):\(path)" }
}

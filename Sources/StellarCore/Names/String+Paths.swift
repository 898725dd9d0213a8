/// Paths as the kernel reads them: byte by byte (path_resolution(7)).
///
/// Swift's own methods go by characters, and a slash is one character with a combining mark behind it (U+0301) or a prepended one
/// before it (U+0600; Unicode Standard Annex 29). They would take `link/\u{301}x` for one name, and miss the link.
extension StringProtocol {
    /// What is between the slashes, without empty parts and `.`.
    package var pathParts: [String] {
        utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }.filter { $0 != "." }
    }

    package var hasSlash: Bool { utf8.contains(UInt8(ascii: "/")) }

    package var isAbsolutePath: Bool { utf8.first == UInt8(ascii: "/") }

    /// Whether this absolute path is `/dev`, `/proc` or `/sys`, or lies below one of them.
    package var isKernelPath: Bool { ["dev", "proc", "sys"].contains(pathParts.first) }

    /// Whether it is somewhere in a folder, and not that folder itself.
    package func isPath(below folder: some StringProtocol) -> Bool {
        let (own, other) = (pathParts, folder.pathParts)
        return own.count > other.count && own.starts(with: other)
    }
}

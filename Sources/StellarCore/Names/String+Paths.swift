/// Path operations that work on bytes, as the kernel does (path_resolution(7)).
///
/// The standard library works on grapheme clusters, so a slash merges with a following combining mark (U+0301) or a
/// preceding prepend character (U+0600; see Unicode Standard Annex 29). It would treat `link/\u{301}x` as one component
/// and miss the symlink.
extension StringProtocol {
    /// The path's components, excluding empty components and `.`.
    package var pathParts: [String] {
        utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }.filter { $0 != "." }
    }

    package var hasSlash: Bool { utf8.contains(UInt8(ascii: "/")) }

    package var isAbsolutePath: Bool { utf8.first == UInt8(ascii: "/") }

    /// Whether this absolute path is `/dev`, `/proc` or `/sys`, or lies below one of them.
    package var isKernelPath: Bool { ["dev", "proc", "sys"].contains(pathParts.first) }

    /// Compares bytes. As strings, two names are equal if they are canonically equivalent, such as `K` and the Kelvin sign.
    package func isPath(atOrBelow directory: some StringProtocol) -> Bool {
        pathParts.starts(with: directory.pathParts) { $0.utf8.elementsEqual($1.utf8) }
    }

    /// Returns whether this path is strictly inside the given directory.
    package func isPath(below directory: some StringProtocol) -> Bool {
        pathParts.count > directory.pathParts.count && isPath(atOrBelow: directory)
    }

    /// This path relative to a directory that contains it.
    package func path(inside directory: String) -> String {
        pathParts.dropFirst(directory.pathParts.count).joined(separator: "/")
    }
}

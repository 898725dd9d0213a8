import StellarPlatform

/// Finds the files that are installed with `sctl`.
enum SiblingProgram {
    /// The path that a binary next to `sctl` would have.
    static func path(of name: String) -> String? {
        guard let path = ownBinaryPath else { return nil }
        return path.lastIndex(of: "/").map { path[...$0] + name }
    }
}

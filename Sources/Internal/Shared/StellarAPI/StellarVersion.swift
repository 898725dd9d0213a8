import CStellarVersion

/// The version of Stellar, shared by the daemon, sctl and the CNI plugin.
public enum StellarVersion {
    /// The version number of this release.
    public static let current = "0.7.0"

    /// The commit that this binary was built from, followed by `-dirty` if tracked files were modified.
    ///
    /// `make` links it into a release build. It is empty after a plain `swift build`, and outside a git checkout.
    public static let revision = String(cString: stellar_commit())

    /// The version and, if known, the commit: `0.6.0 (1a2b3c4d5e6f)`.
    public static var description: String { revision.isEmpty ? current : "\(current) (\(revision))" }
}

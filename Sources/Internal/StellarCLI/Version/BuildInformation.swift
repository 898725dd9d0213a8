import StellarAPI

/// The version and platform of this build of sctl.
enum BuildInformation {
    static let version = StellarVersion.current

    #if arch(x86_64)
    private static let architecture = "amd64"
    #elseif arch(arm64)
    private static let architecture = "arm64"
    #else
    private static let architecture = "unknown"
    #endif

    /// The operating system and architecture, named as in Go and OCI images.
    static let platform = "linux/\(architecture)"

    /// The output of `sctl --version`.
    static var line: String { "sctl version \(StellarVersion.description) \(platform)" }
}

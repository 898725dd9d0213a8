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

    #if os(macOS)
    static let system = "darwin"
    #else
    static let system = "linux"
    #endif

    /// The operating system and architecture, named as in Go and OCI images.
    static let platform = "\(system)/\(architecture)"

    /// The output of `sctl --version`.
    static var line: String { "sctl version \(StellarVersion.description) \(platform)" }
}

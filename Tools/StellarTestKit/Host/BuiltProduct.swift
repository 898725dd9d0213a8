import Glibc

/// Locates this package's binaries.
///
/// If `STELLAR_PROGRAMS` is set, the binaries that a release ships come from that directory. `make test FULL=1` sets it to
/// `bin`. Test tools always come from the test build.
package enum BuiltProduct {
    private static let shipped: Set = ["sctl", "stellar", "stellar-cni-ipam", "stellar-simulator"]

    /// The path of a product such as `stellar`.
    package static func path(_ name: String) -> String {
        if shipped.contains(name), let directory = getenv("STELLAR_PROGRAMS") {
            return "\(String(cString: directory))/\(name)"
        }
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink("/proc/self/exe", &buffer, buffer.count)
        let program = String(decoding: buffer.prefix(max(0, count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let folder = program.split(separator: "/", omittingEmptySubsequences: false).dropLast().joined(separator: "/")
        // A release has this link, and `swift build` does not create it.
        if name == "stellar-cni-ipam" { symlink("stellar", "\(folder)/\(name)") }
        return "\(folder)/\(name)"
    }

    /// Copies the daemon to a directory as a single binary that includes its log writer, as in a release.
    package static func installDaemon(in directory: String) async throws {
        let daemon = path("stellar")
        let logWriter = "\(daemon)-log"
        if access(logWriter, X_OK) == 0 {
            let bundle = Checkout.path("scripts/build/bundle.sh")
            try await ChildProcess.check(bundle, [daemon, logWriter, "\(directory)/stellar"])
        } else {
            try await ChildProcess.check("cp", ["--remove-destination", daemon, directory])
        }
    }
}

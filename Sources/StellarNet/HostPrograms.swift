import StellarCore
import StellarSystem

/// Finds and runs the host binaries that the daemon and its plugins need.
enum HostPrograms {
    /// The directories to search. The daemon's `PATH` is ignored, because many shells omit the sbin directories.
    static let directories = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"]

    /// ``directories`` as a `PATH` value.
    static let searchPath = directories.joined(separator: ":")

    /// Returns the path of `iptables`, or nil if it is not installed.
    static func iptables(in directories: [String] = Self.directories) -> String? {
        find("iptables", in: directories)
    }

    private static func find(_ name: String, in directories: [String]) -> String? {
        directories.lazy.map { "\($0)/\(name)" }.first(where: FileSystem.isExecutable)
    }

    /// Returns the path of `iptables`. `iptables-save` and `iptables-restore` are in the same directory.
    ///
    /// - Throws: `StellarError` `failedPrecondition` with the package to install.
    @discardableResult
    static func requireIptables(in directories: [String] = Self.directories) throws(StellarError) -> String {
        if let path = iptables(in: directories) { return path }
        throw StellarError(
            .failedPrecondition,
            "iptables not found in \(directories.joined(separator: ", ")); containers need it for outbound traffic: "
                + "install the Debian package iptables"
        )
    }

    /// Returns the path of `nft`.
    ///
    /// - Throws: `StellarError` `failedPrecondition` with the package to install.
    static func requireNft() throws(StellarError) -> String {
        if let path = find("nft", in: directories) { return path }
        throw StellarError(
            .failedPrecondition,
            "nft not found; it is needed to separate the containers' networks: install the Debian package nftables"
        )
    }

    /// Enough for the `iptables-save` output of a host with ten thousand services.
    private static let outputLimitBytes = 16 << 20
    /// Enough for iptables to wait for its lock and to read ten thousand rules.
    private static let timeLimit = Duration.seconds(20)

    /// Runs a binary and returns its output.
    ///
    /// - Parameter command: The name to use in errors.
    /// - Throws: `StellarError` with the process's error output, or `CancellationError`.
    static func run(
        _ path: String,
        _ arguments: [String],
        input: String = "",
        command: String
    ) async throws -> String {
        let run = ProgramRun(
            path: path,
            arguments: arguments,
            environment: ["PATH": searchPath],
            input: Array(input.utf8),
            outputLimit: outputLimitBytes,
            timeLimit: timeLimit
        )
        switch try await run.outcome() {
        case .ended(.exited(0), let output, _): return String(decoding: output, as: UTF8.self)
        case .ended(let end, _, let errors):
            let text = String(decoding: errors, as: UTF8.self).split(separator: "\n").joined(separator: "; ")
            throw StellarError(.internalError, "\(command) failed (\(end)): \(text)")
        case .failed(let reason): throw StellarError(.internalError, "\(command) \(reason)")
        case .timedOut:
            throw StellarError(.deadlineExceeded, "\(command) timed out after \(timeLimit) and was killed")
        }
    }
}

import StellarPlatform

/// Runs another Stellar binary, for commands that need the daemon's code but not a running daemon.
enum SiblingProgram {
    /// The path that a binary next to `sctl` would have.
    static func path(of name: String) -> String? {
        guard let path = ownBinaryPath else { return nil }
        return path.lastIndex(of: "/").map { path[...$0] + name }
    }

    /// Replaces this process with the binary next to `sctl`, or else the one in `PATH`.
    static func run(
        _ name: String,
        arguments: [String],
        advice: String = "install it on this machine first"
    ) throws -> Never {
        var pointers = ([name] + arguments).map { strdup($0) } + [nil]
        defer { for pointer in pointers { free(pointer) } }
        // execv and execvp return only if they fail.
        if let path = path(of: name) { execv(path, &pointers) }
        execvp(name, &pointers)
        throw Failure(
            ["cannot find \(name) next to sctl or in PATH; \(advice)"],
            status: .failure
        )
    }
}

import StellarPlatform

/// Runs another Stellar binary, for commands that need the daemon's code but not a running daemon.
enum SiblingProgram {
    /// Replaces this process with the binary next to `sctl`, or else the one in `PATH`.
    static func run(_ name: String, arguments: [String]) throws -> Never {
        var pointers = ([name] + arguments).map { strdup($0) } + [nil]
        defer { for pointer in pointers { free(pointer) } }
        // execv and execvp return only if they fail.
        if let own = realpath("/proc/self/exe", nil) {
            defer { free(own) }
            execv(String(String(cString: own).dropLast("sctl".count)) + name, &pointers)
        }
        execvp(name, &pointers)
        throw Failure(
            ["cannot find \(name) next to sctl or in PATH; install it on this machine first"],
            status: .failure
        )
    }
}

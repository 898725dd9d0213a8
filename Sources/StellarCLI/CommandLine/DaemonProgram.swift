import StellarPlatform

/// `stellar`, for the verbs that need the daemon's code and no daemon.
enum DaemonProgram {
    /// Replaces this process with the program beside it, or that in `PATH`.
    static func run(_ arguments: [String]) throws -> Never {
        var pointers = (["stellar"] + arguments).map { strdup($0) } + [nil]
        defer { for pointer in pointers { free(pointer) } }
        // Each of these returns only if there is no such program.
        if let own = realpath("/proc/self/exe", nil) {
            defer { free(own) }
            execv(String(String(cString: own).dropLast("sctl".count)) + "stellar", &pointers)
        }
        execvp("stellar", &pointers)
        throw Failure(
            ["there is no program stellar beside sctl or in PATH; run this on a host that is, or will be, a node"],
            status: .failure
        )
    }
}

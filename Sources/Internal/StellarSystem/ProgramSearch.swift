import Glibc

/// Finds executables in a search path, as a shell does.
package enum ProgramSearch {
    /// Returns the path of an executable, or nil if it is not found.
    ///
    /// - Parameter folders: A colon-separated list like `PATH`. Relative entries are skipped, because the daemon's
    ///   working directory is arbitrary.
    package static func path(of program: String, in folders: String) -> String? {
        folders.split(separator: ":").lazy.filter { $0.hasPrefix("/") }.map { "\($0)/\(program)" }
            .first { access($0, X_OK) == 0 }
    }
}

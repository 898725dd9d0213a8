import Glibc
package import StellarCore

/// Finds executables in a search path, as a shell does.
package enum ProgramSearch {
    /// The default search path. The daemon's `PATH` is ignored, because many shells omit the sbin directories.
    package static let system = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

    /// Returns the path of an executable, or nil if it is not found.
    ///
    /// - Parameter folders: A colon-separated list like `PATH`. Relative entries are skipped, because the daemon's
    ///   working directory is arbitrary.
    package static func path(of program: String, in folders: String = system) -> String? {
        folders.split(separator: ":").lazy.filter { $0.hasPrefix("/") }.map { "\($0)/\(program)" }
            .first(where: isExecutable)
    }

    /// Returns the path of an executable, or throws `failedPrecondition` with the Debian package to install.
    @discardableResult
    package static func require(
        _ program: String,
        from package: String? = nil,
        in folders: String = system
    ) throws(StellarError) -> String {
        if let path = path(of: program, in: folders) { return path }
        let problem = "\(program) not found in \(folders.split(separator: ":").joined(separator: ", "))"
        throw StellarError(.failedPrecondition, "\(problem); install the Debian package \(package ?? program)")
    }

    package static func isExecutable(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && access(path, X_OK) == 0
    }
}

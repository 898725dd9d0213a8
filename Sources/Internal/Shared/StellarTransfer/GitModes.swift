import StellarCore
package import StellarPlatform
import Synchronization

/// The permissions of a checkout whose file system has none, as under WSL, where Git's `core.fileMode` is false.
package struct GitModes: Sendable {
    /// The setting of each repository that has been asked, because a project can have hundreds of mounts.
    private static let lacksModes: Mutex<[[UInt8]: Bool]> = Mutex([:])

    /// By absolute path; nil if the file system's permissions count.
    private let tracked: [[UInt8]: UInt16]?

    /// Asks Git about a file or directory. Blocking.
    ///
    /// - Parameter path: An absolute path without links.
    package init(at path: String) {
        guard let repository = GitRepository(containing: Array(path.utf8)), Self.lacksModes(in: repository) else {
            tracked = nil
            return
        }
        let pattern: String = "." + String(decoding: path.utf8.dropFirst(repository.top.count), as: UTF8.self)
        let output: [UInt8] =
            repository.output(of: "ls-files -z --stage --recurse-submodules -- \(pattern.shellQuoted)") ?? []
        // Each line is: MODE HASH STAGE, a tab, and the path.
        tracked = output.split(separator: 0).reduce(into: [:]) { modes, line in
            let name: [UInt8] = Array(line.drop { $0 != UInt8(ascii: "\t") }.dropFirst())
            modes[repository.top.appending(name: name)] = line.starts(with: "100755".utf8) ? 0o755 : 0o644
        }
    }

    private static func lacksModes(in repository: GitRepository) -> Bool {
        if let known = lacksModes.withLock({ $0[repository.top] }) { return known }
        let answer: Bool =
            repository.output(of: "config --bool core.fileMode 2>/dev/null")?.starts(with: "false".utf8) == true
        lacksModes.withLock { $0[repository.top] = answer }
        return answer
    }

    /// The permissions that a file or directory has in any other checkout.
    package func mode(of path: @autoclosure () -> [UInt8], _ status: stat) -> UInt16 {
        guard let tracked else { return UInt16(status.st_mode & 0o7777) }
        let own: UInt16 = UInt16(status.st_mode & 0o755)
        return status.st_mode & S_IFMT == S_IFREG ? tracked[path()] ?? own : own
    }
}

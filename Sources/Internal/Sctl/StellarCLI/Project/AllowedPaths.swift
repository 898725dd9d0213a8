import StellarCompose
import StellarCore
import StellarPlatform

/// The files outside a project that its user has let it read. Only this machine remembers them, because a cluster or a
/// repository must not decide what leaves it.
struct AllowedPaths: Sendable {
    private static let maximumBytes = 1 << 20

    /// Stands for the project, whose directory is known only after its files have been read.
    private let scope: String
    private let file = clientConfigurationDirectories.first.map { "\($0)/allowed-paths" }

    /// - Parameter files: The values of `-f`.
    init(files: [String]) {
        // The file itself may be a link to another project's.
        let directory = files.first.map {
            LexicalPath.absolute("\($0)/..", in: FileManager.default.currentDirectoryPath)
        }
        scope = (directory ?? ".").realPath ?? ""
    }

    private func line(for path: String) -> String { "\(scope.shellQuoted) \(path.shellQuoted)" }

    private var lines: [Substring] {
        let bytes = file.flatMap { try? FileBytes.read($0, limit: Self.maximumBytes) } ?? []
        return String(decoding: bytes, as: UTF8.self).split(separator: "\n")
    }

    func contains(_ path: String) -> Bool { lines.contains(line(for: path)[...]) }

    /// Remembers a path if it can. Otherwise the user is asked again.
    func insert(_ path: String) {
        let line = line(for: path)
        guard let file, let directory = clientConfigurationDirectories.first, !line.contains(where: \.isNewline) else {
            return
        }
        try? FileManager.default.createDirectory(
            atPath: directory,
            withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700]
        )
        let descriptor = open(file, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        _ = try? FileBytes.write(Array("\(line)\n".utf8), to: descriptor)
    }
}

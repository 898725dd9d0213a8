import StellarCore
import StellarPlatform
import Synchronization
import SystemPackage

/// Decides which of this machine's files a project may use. Every path that a project file names goes through it.
///
/// The path's symbolic links are resolved first. It must then be in the project's directory or Git repository, or the user must
/// allow it. sctl's own directory, which holds the logins, is always refused.
package final class ProjectReader: ProjectFiles {
    package struct Problem: Error, CustomStringConvertible {
        package var description: String
    }

    /// The content of the path `-`.
    private let standardInput: [UInt8]
    /// The absolute paths from the command line.
    private let typed: Set<String>
    /// The real paths that may be read, with everything below them.
    private let allowed: Mutex<[String]>
    private let declined = Mutex<Set<String>>([])
    private let pipes: PipeContents?
    private let confirm: @Sendable (_ path: String, _ question: String) -> Bool

    /// Whether the files were downloaded, so that they have no reason to refer to this machine's.
    private let isDownload: Bool

    /// Returns a reader that refuses everything outside a downloaded directory.
    package static func confined(to directory: String) -> ProjectReader {
        ProjectReader(allowing: [directory], isDownload: true)
    }

    /// - Parameter typed: the files and directories that the user named.
    init(
        allowing typed: [String] = [],
        standardInput: [UInt8] = [],
        isDownload: Bool = false,
        pipes: PipeContents? = nil,
        confirm: @escaping @Sendable (_ path: String, _ question: String) -> Bool = { _, _ in false }
    ) {
        self.pipes = pipes
        self.typed = Set(typed.map { LexicalPath.absolute($0, in: FileManager.default.currentDirectoryPath) })
        allowed = Mutex(typed.compactMap(\.realPath))
        self.standardInput = standardInput
        self.confirm = confirm
        self.isDownload = isDownload
    }

    package func enterProject(at directory: String) {
        // With `-f /dev/stdin`, the directory is no project.
        guard let real = directory.realPath, !real.isKernelPath || real.isPath(atOrBelow: "/dev/shm") else { return }
        guard Self.home.isPath(atOrBelow: real) else {
            let top = repository(containing: real) ?? real
            return allowed.withLock { $0.append(top) }
        }
        // A compose file in the home directory does not own the directories and hidden files there, such as SSH keys.
        let paths = names(in: real).filter { !$0.hasPrefix(".") || $0 == ".env" || $0.hasPrefix(".env.") }.map {
            "\(real)/\($0)"
        }
        allowed.withLock { $0 += paths.filter { kind(of: $0) == .file } }
    }

    private static var home: String { environmentVariable("HOME")?.realPath ?? "/" }

    package func repository(containing directory: String) -> String? {
        // Some people keep their home directory in Git. That does not make it part of every project below it.
        sequence(first: directory) { $0 == "/" ? nil : LexicalPath.parent(of: $0) }
            .first { !Self.home.isPath(atOrBelow: $0.realPath ?? $0) && access("\($0)/.git", F_OK) == 0 }
    }

    package func names(in directory: String) -> [String] {
        (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    }

    /// Returns the real path of a file or directory, if the project may use it.
    ///
    /// - Parameter name: what the question calls the path, if the user would not recognize it.
    package func resolve(_ path: String, named name: String? = nil) throws(Problem) -> String {
        guard let real = path.realPath else {
            // A pipe, such as the shell's <(…), has no real path.
            let reason = Errno(rawValue: errno).description
            if typed.contains(path) { return path }
            throw Problem(description: reason)
        }
        for own in clientConfigurationDirectories.compactMap(\.realPath)
        where real.isPath(atOrBelow: own) || own.isPath(atOrBelow: real) {
            throw Problem(description: "this would expose \(own), where sctl keeps your logins")
        }
        guard !allowed.withLock({ $0.contains { real.isPath(atOrBelow: $0) } }) else { return real }
        guard !isDownload else { throw Problem(description: "it leads out of the downloaded files, to \(real)") }
        let question = "The project uses \(name ?? real), which is not part of it. Allow it?"
        guard !declined.withLock({ $0.contains(real) }), confirm(real, question) else {
            declined.withLock { _ = $0.insert(real) }
            throw Problem(
                description: "it is outside the project; to use it, add --allow \("path=\(real)".shellQuoted)"
            )
        }
        allowed.withLock { $0.append(real) }
        return real
    }

    package func read(_ path: String, limit: Int) throws -> [UInt8] {
        guard path != "-" else { return standardInput }
        let real = try resolve(path)
        // Opening a named pipe blocks until it has a writer.
        guard kind(of: real) != .other || typed.contains(path) || real.isKernelPath else {
            throw Problem(
                description: "it is not a regular file; to read it anyway, add --allow \("path=\(path)".shellQuoted)"
            )
        }
        guard let pipes, kind(of: real) == .other else { return try FileBytes.read(real, limit: limit) }
        return try pipes.read(real, limit: limit)
    }

    package func realPath(of path: String) -> String? { path.realPath }

    package func exceedsUploadLimit(_ path: String) -> Bool {
        var (pending, size, count) = ([path.realPath ?? path], 0, 0)
        while let path = pending.popLast() {
            var status = stat()
            guard lstat(path, &status) == 0 else { continue }
            let isDirectory = status.st_mode & S_IFMT == S_IFDIR
            let listed = isDirectory ? (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? [] : []
            let names = listed.filter { !Clutter.contains($0.utf8) }
            size += path.utf8.count + (isDirectory ? 0 : Int(status.st_size))
            count += names.count
            if size > FileTree.maximumSize || count > FileTree.maximumEntries { return true }
            pending += names.map { "\(path)/\($0)" }
        }
        return false
    }

    package func kind(of path: String) -> ProjectFileKind? {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        guard status.st_mode & S_IFMT == S_IFDIR else { return status.st_mode & S_IFMT == S_IFREG ? .file : .other }
        let names = try? FileManager.default.contentsOfDirectory(atPath: path)
        return names?.allSatisfy { Clutter.placeholders.contains(Array($0.utf8)) || Clutter.contains($0.utf8) }
            == true
            ? .emptyDirectory : .directory
    }
}

/// Keeps what was read from pipes, such as the shell's `<(…)`, so that a command can load its project more than once.
package final class PipeContents: Sendable {
    private let contents = Mutex<[String: [UInt8]]>([:])

    package init() {}

    func read(_ path: String, limit: Int) throws -> [UInt8] {
        try contents.withLock { contents in
            let bytes = try contents[path] ?? FileBytes.read(path, limit: limit)
            contents[path] = bytes
            return bytes
        }
    }
}

extension String {
    /// The path with its symbolic links resolved; nil if that fails, with the reason in `errno`.
    package var realPath: String? {
        guard let resolved = realpath(self, nil) else { return nil }
        defer { free(resolved) }
        return String(cString: resolved)
    }
}

import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SystemPackage

/// Private directories for large files and build secrets. Each is locked (flock(2)) while it is in use, so that a later sctl
/// can remove those of a process that was killed.
enum ScratchDirectory {
    private static let prefix = "sctl-"

    /// Runs `body` with an empty directory, and then deletes it.
    ///
    /// - Parameter note: A short text for whoever finds the directory abandoned.
    static func with<Result>(
        note: String = "",
        in parent: String = TemporaryFile.directory,
        _ body: (String) throws -> Result
    ) throws -> Result {
        let path = "\(parent)/\(prefix)\(UInt64.random(in: 0 ... .max))"
        guard mkdir(path, 0o700) == 0, mkdir("\(path)/files", 0o700) == 0 else {
            throw Failure("cannot create a temporary directory: \(Errno(rawValue: errno)); set TMPDIR")
        }
        let descriptor = lock(path)
        defer {
            try? FileManager.default.removeItem(atPath: path)
            if let descriptor { close(descriptor) }
        }
        // The note proves that the directory has been locked.
        if descriptor != nil { try? Data(note.utf8).write(to: URL(filePath: notePath(in: path))) }
        return try body("\(path)/files")
    }

    /// Removes this user's directories whose process has exited, and returns their notes.
    static func removeAbandoned(in parent: String = TemporaryFile.directory) -> [String] {
        var notes: [String] = []
        for name in (try? FileManager.default.contentsOfDirectory(atPath: parent)) ?? [] where name.hasPrefix(prefix) {
            let path = "\(parent)/\(name)"
            guard access(notePath(in: path), F_OK) == 0, let descriptor = lock(path) else { continue }
            defer { close(descriptor) }
            if let note = try? FileBytes.read(notePath(in: path), limit: 1024) {
                notes.append(String(decoding: note, as: UTF8.self))
            }
            try? FileManager.default.removeItem(atPath: path)
        }
        return notes
    }

    private static func notePath(in directory: String) -> String { "\(directory)/.sctl-note" }

    /// Returns the descriptor that holds the lock; nil if the directory is in use or belongs to another user.
    private static func lock(_ path: String) -> CInt? {
        let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        var status = stat()
        if fstat(descriptor, &status) == 0, status.st_uid == geteuid(), flock(descriptor, LOCK_EX | LOCK_NB) == 0 {
            return descriptor
        }
        close(descriptor)
        return nil
    }
}

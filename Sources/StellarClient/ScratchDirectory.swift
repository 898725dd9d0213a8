import StellarCompose
import StellarCore
import StellarPlatform
import StellarTransfer
import SystemPackage

/// Private, empty directories. Git and tar write untrusted files only into these, where no earlier link can redirect them.
///
/// Each is locked (flock(2)) while it is in use, so that a later sctl can remove those of a process that was killed.
package enum ScratchDirectory {
    private static let prefix = "sctl-"

    /// Shell commands that unpack the untrusted tar archive `$1` into the empty directory `$0`. They leave no devices, pipes or
    /// setuid files, and no directories that this user could not move or delete.
    package static let unpackScript = #"""
        status=0; tar -xf "$1" -C "$0" --no-same-owner --no-same-permissions || status=$?
        find "$0" -type d ! -perm -700 -exec chmod u+rwx {} \; -o ! -type d ! -type f ! -type l -exec rm -f {} + &&
        exit $status
        """#

    /// Runs `body` with an empty directory, and then deletes it.
    package static func with<Result>(
        in parent: String = TemporaryFile.directory,
        _ body: (String) throws -> Result
    ) throws -> Result {
        let (path, descriptor) = try create(in: parent)
        defer { remove(path, lock: descriptor) }
        return try body("\(path)/files")
    }

    /// Like ``with(in:_:)``, for asynchronous work.
    package static func during<Result>(
        in parent: String = TemporaryFile.directory,
        _ body: (String) async throws -> Result
    ) async throws -> Result {
        let (path, descriptor) = try create(in: parent)
        defer { remove(path, lock: descriptor) }
        return try await body("\(path)/files")
    }

    private static func create(in parent: String) throws -> (path: String, lock: CInt?) {
        let path = "\(parent.realPath ?? parent)/\(prefix)\(UInt64.random(in: 0 ... .max))"
        guard mkdir(path, 0o700) == 0, mkdir("\(path)/files", 0o700) == 0 else {
            let cause = Errno(rawValue: errno)
            let advice = parent == TemporaryFile.directory ? "; set TMPDIR" : ""
            throw StellarError(.unknown, "cannot create a temporary directory in \(parent): \(cause)\(advice)")
        }
        let descriptor = lock(path)
        // The marker proves that the directory has been locked.
        if descriptor != nil { try? Data().write(to: URL(filePath: markerPath(in: path))) }
        return (path, descriptor)
    }

    private static func remove(_ path: String, lock: CInt?) {
        try? FileManager.default.removeItem(atPath: path)
        if let lock { close(lock) }
    }

    /// Moves a file or directory to `target`, and merges directories that both have. It follows no link at or below either path.
    /// A private file stays private when it is replaced.
    ///
    /// The paths are bytes, because a name need not be UTF-8.
    package static func merge(_ source: [UInt8], into target: [UInt8]) throws {
        func failure(_ reason: String) -> StellarError {
            StellarError(.unknown, "cannot write \(String(decoding: target, as: UTF8.self)): \(reason)")
        }
        var existing = stat()
        if lstat(target.cString, &existing) == 0 {
            let names = OpenDirectory(source)?.names()
            guard (names != nil) == (existing.st_mode & S_IFMT == S_IFDIR) else {
                let conflict =
                    names == nil ? "a file cannot replace a directory" : "a directory cannot replace a file or link"
                throw failure("\(conflict); remove it, or choose another destination")
            }
            if let names {
                for name in names {
                    let suffix = [UInt8(ascii: "/")] + name
                    try merge(source + suffix, into: target + suffix)
                }
                return
            }
            var new = stat()
            if existing.st_mode & S_IFMT == S_IFREG, lstat(source.cString, &new) == 0, new.st_mode & S_IFMT == S_IFREG {
                // Allow execution where the old mode allowed reading. Ignore errors: some file systems have no modes.
                let allowed = S_IRWXU | existing.st_mode | (existing.st_mode & 0o044) >> 2
                chmod(source.cString, new.st_mode & allowed & 0o777)
            }
        }
        guard rename(source.cString, target.cString) != 0 else { return }
        throw failure(
            errno == EXDEV ? "it is on another file system; copy its directory separately" : "\(Errno(rawValue: errno))"
        )
    }

    /// Removes this user's directories whose process has exited.
    package static func removeAbandoned(in parent: String = TemporaryFile.directory) {
        for name in (try? FileManager.default.contentsOfDirectory(atPath: parent)) ?? [] where name.hasPrefix(prefix) {
            let path = "\(parent)/\(name)"
            guard access(markerPath(in: path), F_OK) == 0, let descriptor = lock(path) else { continue }
            remove(path, lock: descriptor)
        }
    }

    private static func markerPath(in directory: String) -> String { "\(directory)/.sctl-locked" }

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

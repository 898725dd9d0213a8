import Glibc

/// A small disk in memory (tmpfs), which a test can fill or make read-only.
package struct MemoryDisk {
    package let path: String

    package static func with<R>(
        at path: String,
        kibibytes: Int,
        _ body: (MemoryDisk) async throws -> R
    ) async throws -> R {
        mkdir(path, 0o755)
        try await ChildProcess.check("mount", ["-t", "tmpfs", "-o", "size=\(kibibytes)k", "tmpfs", path])
        do {
            let value = try await body(MemoryDisk(path: path))
            umount2(path, CInt(MNT_DETACH))
            return value
        } catch {
            umount2(path, CInt(MNT_DETACH))
            throw error
        }
    }

    package func makeReadOnly() async throws {
        try await ChildProcess.check("mount", ["-o", "remount,ro", path])
    }

    private struct NotFilled: Error {
        var path: String
        /// errno(3).
        var number: Int32
    }

    /// Writes a file until nothing more fits.
    package func fill() throws {
        let descriptor = open("\(path)/filler", O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw NotFilled(path: path, number: errno) }
        defer { close(descriptor) }
        let page = [UInt8](repeating: 1, count: 4096)
        while write(descriptor, page, page.count) > 0 {}
        guard errno == ENOSPC else { throw NotFilled(path: path, number: errno) }
    }

    /// Removes the file of ``fill()``.
    package func free() {
        unlink("\(path)/filler")
    }
}

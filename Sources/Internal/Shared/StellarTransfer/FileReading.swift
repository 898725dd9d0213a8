package import StellarPlatform

extension Digest {
    package static func hash(ofFile descriptor: CInt, size: UInt64) -> [UInt8]? {
        hash(ofFile: descriptor, size: size) { _ in }
    }

    /// Hashes the first `size` bytes of a file, and closes it. Returns nil if they cannot be read.
    package static func hash(
        ofFile descriptor: CInt,
        size: UInt64,
        copyingTo sink: (ArraySlice<UInt8>) throws -> Void
    ) rethrows -> [UInt8]? {
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var hasher = Digest()
        var buffer = [UInt8](repeating: 0, count: Int(min(size, 1 << 18)))
        var remaining = size
        while remaining > 0 {
            let count = read(descriptor, &buffer, Int(min(remaining, 1 << 18)))
            guard count > 0 else { return nil }
            hasher.update(buffer[..<count])
            try sink(buffer[..<count])
            remaining -= UInt64(count)
        }
        return hasher.finish()
    }
}

/// Whether a file is not text, judging by a zero byte near its start, as Git does. Closes the file.
package func isBinary(file descriptor: CInt) -> Bool {
    defer { close(descriptor) }
    var start = [UInt8](repeating: 1, count: 8192)
    return read(descriptor, &start, 8192) > 0 && start.contains(0)
}

extension stat {
    /// The modification time and the change time, in nanoseconds since 1970; 0 for earlier times.
    package var times: (modified: UInt64, changed: UInt64) {
        func count(_ time: timespec) -> UInt64 {
            UInt64(clamping: time.tv_sec) &* 1_000_000_000 &+ UInt64(clamping: time.tv_nsec)
        }
        return (count(modificationTime), count(changeTime))
    }
}

/// An open directory. None of its operations follows a symbolic link.
package final class OpenDirectory: Sendable {
    package let descriptor: CInt

    /// Returns nil and sets `errno` if `name` is not a readable directory.
    package init?(_ name: SeedManifest.Path, in parent: OpenDirectory? = nil) {
        let opened = openat(
            parent?.descriptor ?? AT_FDCWD,
            name.cString,
            O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC
        )
        guard opened >= 0 else { return nil }
        descriptor = opened
    }

    deinit { close(descriptor) }

    /// Opens a directory at or below this one.
    package func directory(at path: SeedManifest.Path) -> OpenDirectory? {
        path.split(separator: UInt8(ascii: "/")).reduce(self) { parent, name in
            parent.flatMap { OpenDirectory(Array(name), in: $0) }
        }
    }

    /// The status of an entry, or of this directory if `name` is empty.
    package func status(of name: SeedManifest.Path = []) -> stat? {
        var status = stat()
        let result =
            name.isEmpty ? fstat(descriptor, &status) : fstatat(descriptor, name.cString, &status, AT_SYMLINK_NOFOLLOW)
        return result == 0 ? status : nil
    }

    package func linkTarget(of name: SeedManifest.Path) -> [UInt8] {
        var target = [CChar](repeating: 0, count: SeedManifest.maximumPathLength)
        let count = readlinkat(descriptor, name.cString, &target, SeedManifest.maximumPathLength)
        return target.prefix(max(count, 0)).map(UInt8.init(truncatingIfNeeded:))
    }

    /// The names of up to `limit` entries; nil if they cannot be read.
    package func names(limit: Int = .max) -> [SeedManifest.Path]? {
        guard let stream = fdopendir(openat(descriptor, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)) else { return nil }
        defer { closedir(stream) }
        var names: [SeedManifest.Path] = []
        while names.count < limit, let field = readdir(stream)?.pointer(to: \.d_name) {
            let length = strlen(UnsafeRawPointer(field).assumingMemoryBound(to: CChar.self))
            let name = Array(UnsafeRawBufferPointer(start: field, count: length))
            if !"..".utf8.starts(with: name) { names.append(name) }
        }
        return names
    }
}

extension SeedManifest.Kind {
    /// Returns nil for a socket, pipe or device.
    package init?(_ status: stat) {
        switch status.st_mode & S_IFMT {
        case S_IFREG: self = .file
        case S_IFDIR: self = .directory
        case S_IFLNK: self = .link
        default: return nil
        }
    }
}

import CStellarLinux
import Glibc
import StellarCore
import SystemPackage

/// Refers to a file of any type in a hostile tree. It is reached one name at a time, and never through a link.
final class InodeHandle: Sendable {
    /// A file name with its terminating zero. It need not be UTF-8.
    typealias Name = [CChar]

    let descriptor: Int32
    let status: stat

    init(_ name: UnsafePointer<CChar>, in directory: InodeHandle? = nil) throws {
        descriptor = try Errno.check(negated: CStellar_open_handle(directory?.descriptor ?? AT_FDCWD, name))
        var status = stat()
        let result = fstat(descriptor, &status)
        self.status = status
        try Errno.check(result)
    }

    deinit { close(descriptor) }

    /// Leads to this very file, even if it is a link or has been renamed.
    var path: String { "/proc/self/fd/\(descriptor)" }

    /// Opens a regular file while `body` runs.
    func opened<Result>(_ mode: Int32, _ body: (Int32) throws -> Result) throws -> Result {
        // Do not wait for a frozen process to give up a lease.
        let file = try Errno.check(open(path, mode | O_NONBLOCK | O_CLOEXEC))
        defer { close(file) }
        return try body(file)
    }

    /// Calls `body` for each entry of a directory, except those that vanish meanwhile.
    func forEachEntry(_ body: (Name, stat) throws -> Void) throws {
        guard let stream = opendir(path) else { throw Errno(rawValue: errno) }
        defer { closedir(stream) }
        let offset = MemoryLayout<dirent>.offset(of: \.d_name) ?? 0
        while true {
            errno = 0
            guard let entry = readdir(stream) else {
                if errno == 0 { return }
                throw Errno(rawValue: errno)
            }
            let name = (UnsafeRawPointer(entry) + offset).assumingMemoryBound(to: CChar.self)
            if strcmp(name, ".") == 0 || strcmp(name, "..") == 0 { continue }
            var status = stat()
            if fstatat(descriptor, name, &status, AT_SYMLINK_NOFOLLOW) == 0 {
                try body(Name(UnsafeBufferPointer(start: name, count: strlen(name) + 1)), status)
            } else if errno != ENOENT {
                throw Errno(rawValue: errno)
            }
        }
    }

    /// Opens an entry of a directory. Returns nil if it has been deleted or replaced since it was listed.
    func entry(_ name: Name, listedAs listed: stat) throws -> InodeHandle? {
        do {
            let entry = try InodeHandle(name, in: self)
            return entry.status.st_ino == listed.st_ino && entry.status.kind == listed.kind ? entry : nil
        } catch Errno.noSuchFileOrDirectory {
            return nil
        }
    }

    /// Opens an entry of a directory; nil if there is none.
    func child(_ name: UnsafePointer<CChar>) throws -> InodeHandle? {
        do { return try InodeHandle(name, in: self) } catch Errno.noSuchFileOrDirectory { return nil }
    }

    /// Opens a relative path; nil if it cannot be reached without following a link.
    func descendant(_ path: String) -> InodeHandle? {
        var handle: InodeHandle = self
        for name in path.pathParts {
            guard name != "..", let next = try? InodeHandle(name, in: handle) else { return nil }
            handle = next
        }
        return handle
    }

    /// The target of a symbolic link, without a terminating zero.
    func linkTarget() throws -> [CChar] {
        var target: [CChar] = Array(repeating: 0, count: Int(PATH_MAX))
        let count: Int32 = try Errno.check(Int32(readlinkat(descriptor, "", &target, Int(PATH_MAX))))
        return Array(target.prefix(Int(count)))
    }

    /// Creates an entry with the type and size of `source`. A regular file is one large hole.
    func create(_ name: Name, like source: InodeHandle) throws -> InodeHandle {
        switch source.status.kind {
        case S_IFDIR: try Errno.check(mkdirat(descriptor, name, 0o700))
        case S_IFLNK: try Errno.check(symlinkat(source.linkTarget() + [0], descriptor, name))
        default: try Errno.check(mknodat(descriptor, name, source.status.kind | 0o600, source.status.st_rdev))
        }
        let entry = try InodeHandle(name, in: self)
        if source.status.kind == S_IFREG { try Errno.check(truncate(entry.path, source.status.st_size)) }
        return entry
    }

    /// Sets the change time to the present, by setting the access time to its own value.
    func advanceChangeTime() {
        // UTIME_OMIT, which the Glibc module leaves out.
        let unchanged = timespec(tv_sec: 0, tv_nsec: (1 << 30) - 2)
        utimensat(AT_FDCWD, path, [status.st_atim, unchanged], 0)
    }

    /// Copies the owner, mode, extended attributes and times.
    func copyAttributes(of source: InodeHandle, modified: timespec? = nil) throws {
        let wanted = source.status
        try Errno.check(chown(path, wanted.st_uid, wanted.st_gid))
        try Errno.check(negated: CStellar_copy_xattrs(source.path, path))
        if status.kind != S_IFLNK { try Errno.check(chmod(path, wanted.st_mode & ~S_IFMT)) }
        try Errno.check(utimensat(AT_FDCWD, path, [wanted.st_atim, modified ?? wanted.st_mtim], 0))
    }
}

extension stat {
    var kind: mode_t { st_mode & S_IFMT }

    /// In bytes. The names of a file share its space.
    var diskUsage: UInt64 { UInt64(clamping: st_blocks) &* 512 / UInt64(kind == S_IFDIR ? 1 : max(st_nlink, 1)) }

    /// A hash of the inode number and the change time, which no program can set. It is only valid within this process.
    func version(at pathHash: Int = 0) -> Int {
        var hasher = Hasher()
        hasher.combine(pathHash)
        hasher.combine(st_ino)
        hasher.combine(st_ctim.tv_sec)
        hasher.combine(st_ctim.tv_nsec)
        return hasher.finalize()
    }

    /// Whether the last change is so old that the next one will get another change time.
    var isSettled: Bool { st_ctim.settlingTime == .zero }

    /// The next modification time that the file system can store.
    var nextModificationTime: timespec {
        st_ctim.tv_nsec == 0 || st_mtim.tv_nsec == 999_999_999
            ? timespec(tv_sec: st_mtim.tv_sec &+ 1, tv_nsec: 0)
            : timespec(tv_sec: st_mtim.tv_sec, tv_nsec: st_mtim.tv_nsec + 1)
    }
}

extension timespec {
    /// The wait after which every change to a file with this change time gets another one.
    var settlingTime: Duration {
        // The resolution of the file system's times, plus a margin.
        let resolution: Duration = .milliseconds(tv_nsec == 0 ? 1100 : 100)
        var now: timespec = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        let age: Duration = Duration(now) - Duration(self)
        return max(age, .zero - age) > resolution ? .zero : resolution
    }
}

extension Errno {
    /// Throws if a system call has failed.
    @discardableResult
    static func check(_ result: Int32) throws -> Int32 { try check(negated: result < 0 ? -errno : result) }

    /// Throws if a function has returned a negated error number.
    @discardableResult
    static func check(negated result: Int32) throws -> Int32 {
        guard result >= 0 else { throw Errno(rawValue: -result) }
        return result
    }
}

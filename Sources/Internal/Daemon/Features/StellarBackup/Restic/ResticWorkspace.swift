import FoundationEssentials
import Glibc
import StellarCore
import StellarSystem
import Synchronization

/// restic's files on this node. They contain no secrets and no unencrypted data. All methods block.
///
///     cache/        restic's cache
///     tmp/          its temporary files
///     owners/NAME   an empty file for each host name that may have a lock in the repository
///
/// restic considers a lock stale if it has restic's own host name and its process is gone. A sandbox sees no other
/// processes, so each one that takes a lock gets a host name that no other running process has.
struct ResticWorkspace: Sendable {
    /// A larger cache is deleted when the last restic exits. It holds the metadata of a few million files.
    private static let maximumCacheSize = 512 << 20
    /// The number of running processes for each directory.
    private static let users = Mutex<[String: Int]>([:])
    /// The host names that are in use.
    private static let claimed = Mutex<Set<String>>([])

    let directory: String

    var cache: String { "\(directory)/cache" }
    var temporary: String { "\(directory)/tmp" }
    private var owners: String { "\(directory)/owners" }

    var hasRoomForCache: Bool { DiskRoom(at: directory)?.hasRoomForBackupCache ?? false }

    /// Call this before restic starts, and ``leave()`` when it has exited.
    func enter() throws {
        try Self.users.withLock { users in
            for path in [cache, temporary] { try Disk.makeDirectory(path, mode: 0o700) }
            users[directory, default: 0] += 1
        }
    }

    func leave() {
        Self.users.withLock { users in
            users[directory, default: 1] -= 1
            guard users[directory] == 0 else { return }
            users[directory] = nil
            try? FileManager.default.removeItem(atPath: temporary)
            if !hasRoomForCache || Self.size(of: cache) > Self.maximumCacheSize {
                try? FileManager.default.removeItem(atPath: cache)
            }
        }
    }

    /// Reserves the host name of a process that may have left a lock; nil if there is none.
    func claimDeadOwner() -> String? {
        Self.claimed.withLock { claimed in (try? Disk.names(in: owners))?.first { claimed.insert($0).inserted } }
    }

    func claimNewOwner() throws -> String {
        let name = String(UInt64.random(in: 0 ... .max), radix: 16)
        try Disk.makeDirectory(owners, mode: 0o700)
        try Self.claimed.withLock { claimed in
            guard mknod("\(owners)/\(name)", S_IFREG | 0o600, 0) == 0 else { throw Disk.failure("write to", owners) }
            claimed.insert(name)
        }
        return name
    }

    func release(_ owner: String, mayHaveLock: Bool) {
        Self.claimed.withLock { claimed in
            if !mayHaveLock { unlink("\(owners)/\(owner)") }
            claimed.remove(owner)
        }
    }

    private static func size(of path: String) -> Int {
        var status = stat()
        guard lstat(path, &status) == 0 else { return 0 }
        let names = status.st_mode & S_IFMT == S_IFDIR ? (try? Disk.names(in: path)) ?? [] : []
        return names.reduce(Int(status.st_blocks) * 512) { $0 + size(of: "\(path)/\($1)") }
    }
}

/// A backup location that is a directory on this node. All methods block.
struct RepositoryDirectory {
    private static let entries = ["config", "data", "index", "keys", "locks", "snapshots"]

    let path: String

    /// The names of the repository's parts. The sandbox gets only these, because other files could be secret.
    var parts: [String] { Self.entries.filter { access("\(path)/\($0)", F_OK) == 0 } }

    /// Refuses a directory in which backups would be lost, or cannot be written.
    func validate(dataDirectory: String, isWritten: Bool) throws {
        let ancestors = sequence(first: path) { $0 == "/" ? nil : Disk.parent(of: $0) }
        let existing = ancestors.first { Self.identity(of: $0) != nil } ?? "/"
        let remedy = "use a directory on another disk, such as /mnt/backups"
        guard !Self.resolved(existing).starts(with: Self.resolved(dataDirectory)) else {
            throw StellarError(.invalidArgument, "\(path) is inside Stellar's data directory; \(remedy)")
        }
        guard try Self.isSharedWithHost(existing) else {
            throw StellarError(.invalidArgument, "the daemon sees only a temporary, private \(existing); \(remedy)")
        }
        // The storage server could otherwise have any of this node's directories mounted in the sandbox.
        for name in Self.entries where Self.isLink("\(path)/\(name)") {
            throw StellarError(.failedPrecondition, "\(path)/\(name) is a symbolic link; move the real files there")
        }
        guard isWritten else { return }
        guard access(existing, W_OK) == 0 else {
            throw StellarError(.permissionDenied, "\(existing) is read-only for the daemon; \(remedy)")
        }
        // Copying a repository can lose its empty directories.
        if parts.contains("config") { for name in Self.entries.dropFirst() { mkdir("\(path)/\(name)", 0o700) } }
    }

    /// Whether the daemon sees the same file as the host. Its `/tmp`, for example, is private.
    static func isSharedWithHost(_ path: String) throws -> Bool {
        try HostMounts.run { identity(of: path) } == identity(of: path)
    }

    private static func isLink(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFLNK
    }

    private static func identity(of path: String) -> [UInt]? {
        var status = stat()
        return stat(path, &status) == 0 ? [UInt(status.st_dev), UInt(status.st_ino)] : nil
    }

    static func resolved(_ path: String) -> [String] {
        guard let real = realpath(path, nil) else { return path.pathParts }
        defer { free(real) }
        return String(cString: real).pathParts
    }
}

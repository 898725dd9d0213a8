import Glibc
import StellarCore
import StellarPlatform
import StellarRuntime
import StellarSystem
import StellarTransfer

/// Reads and changes the paths of a seed in a volume's data, which containers may be changing at the same time.
///
/// It visits only the paths that a manifest lists, follows no links, and opens nothing but directories and regular files.
/// Files are only ever renamed into the volume and out of it. So a running container that mounts a single file keeps its
/// version, and a rollback puts that same inode back.
struct SeedTree {
    typealias Entry = SeedManifest.Entry

    let root: OpenDirectory
    /// The directory with the files that are not in the volume.
    let store: OpenDirectory

    /// The name of a version of a file in ``store``.
    static func key(_ entry: Entry) -> SeedManifest.Path {
        Array(Digest.sha256(entry.content + entry.path).hexadecimal.utf8)
    }

    /// The name in ``store`` of a container's file that a seed has replaced, although the seed before it lacked the path.
    static func key(displacedAt path: SeedManifest.Path) -> SeedManifest.Path {
        key(Entry(path: path, kind: .file, mode: 0))
    }

    static func matches(_ entry: Entry?, _ name: SeedManifest.Path, in parent: OpenDirectory) -> Bool {
        guard let status = parent.status(of: name) else { return entry == nil }
        guard let entry, entry.kind == SeedManifest.Kind(status) else { return false }
        switch entry.kind {
        case .directory: return true
        case .link: return parent.linkTarget(of: name) == entry.content
        case .file:
            // A container could make the node hash terabytes of holes.
            return status.st_size == entry.size && status.st_size >> 16 <= status.st_blocks + (1 << 14)
                && Digest.hash(ofFile: open(name, in: parent, as: .file), size: entry.size) == entry.content
        }
    }

    /// Opens a file or directory only after checking its kind, because opening a device can have effects on the node.
    private static func open(_ name: SeedManifest.Path, in parent: OpenDirectory, as kind: SeedManifest.Kind) -> CInt {
        let name = name.isEmpty ? [UInt8(ascii: ".")] : name
        let handle = openat(parent.descriptor, name.cString, LayeredRoot.pathOnly | O_NOFOLLOW | O_CLOEXEC)
        defer { close(handle) }
        var status = stat()
        guard fstat(handle, &status) == 0, SeedManifest.Kind(status) == kind, kind != .link else { return -1 }
        return Glibc.open("/proc/self/fd/\(handle)", O_RDONLY | O_NONBLOCK | O_CLOEXEC)
    }

    func find(_ change: SeedChange) -> SeedChange.Found {
        guard let parent = root.directory(at: change.path.parent) else {
            return change.new == nil ? .new : errno != ENOENT ? .obstacle : change.old == nil ? .old : .other
        }
        let name = change.path.name
        if Self.matches(change.new, name, in: parent) { return .new }
        if OpenDirectory(name, in: parent)?.names(limit: 1)?.isEmpty == false { return .obstacle }
        if hasJournal(change.path) { return .obstacle }
        return Self.matches(change.old, name, in: parent) ? .old : .other
    }

    func isBinary(_ path: SeedManifest.Path) -> Bool {
        root.directory(at: path.parent).map {
            StellarTransfer.isBinary(file: Self.open(path.name, in: $0, as: .file))
        }
            ?? false
    }

    /// Whether a path is a database with changes in its journal.
    func hasJournal(_ path: SeedManifest.Path) -> Bool {
        SeedChange.journalSuffixes.contains { isBinary(path + $0) } && isBinary(path)
    }

    /// Whether a path would be the journal of a database that the volume has.
    func isJournal(_ path: SeedManifest.Path) -> Bool {
        SeedChange.journalSuffixes.contains { path.suffix($0.count) == $0[...] && isBinary(path.dropLast($0.count)) }
    }

    /// Links the file at `path` to the same path below `prefix` in another directory, unless that has been done.
    func save(_ path: SeedManifest.Path, in home: OpenDirectory, below prefix: String) throws(StellarError) {
        guard let parent = root.directory(at: path.parent),
            [.file, .link].contains(parent.status(of: path.name).flatMap(SeedManifest.Kind.init))
        else { return }
        let target = try createDirectories(Array(prefix.utf8).appending(name: path.parent), in: home)
        let name = path.name.cString
        if linkat(parent.descriptor, name, target.descriptor, name, 0) != 0, errno != EEXIST { throw failure(path) }
    }

    /// Puts back the file with the name ``key(displacedAt:)``.
    func restoreDisplaced(at path: SeedManifest.Path) throws(StellarError) {
        let parent = try createDirectories(path.parent, in: root)
        try check(
            renameat(store.descriptor, Self.key(displacedAt: path).cString, parent.descriptor, path.name.cString),
            path
        )
    }

    /// Whether the volume has the files of `manifest` and no others.
    func equals(_ manifest: SeedManifest) -> Bool {
        var unseen = manifest.entries.count - 1
        var current: (path: SeedManifest.Path, directory: OpenDirectory?) = ([], root)
        return manifest.entries.allSatisfy { entry in
            if entry.kind == .directory {
                guard let names = root.directory(at: entry.path)?.names(limit: unseen + 1) else { return false }
                unseen -= names.count
                return unseen >= 0
            }
            let path: SeedManifest.Path = entry.path.parent
            if path != current.path { current = (path, root.directory(at: path)) }
            guard let parent = current.directory, let status = parent.status(of: entry.path.name) else { return false }
            return status.st_size == entry.size && status.times.modified == entry.modified
                || Self.matches(entry, entry.path.name, in: parent)
        }
    }

    /// Applies a change, and moves the file that it displaces to the store.
    ///
    /// - Returns: false if the store lacks the new file.
    func apply(_ change: SeedChange) throws(StellarError) -> Bool {
        if let new = change.new, new.kind == .file,
            store.status(of: Self.key(new)).flatMap(SeedManifest.Kind.init) != .file
        {
            return false
        }
        let parent = try createDirectories(change.path.parent, in: root)
        let (name, path) = (change.path.name.cString, change.path)
        let current = parent.status(of: path.name)
        if current.flatMap(SeedManifest.Kind.init) == .directory {
            try check(unlinkat(parent.descriptor, name, AT_REMOVEDIR), path)
        } else if current != nil {
            let saved = (change.old.map(Self.key) ?? Self.key(displacedAt: path)).cString
            unlinkat(store.descriptor, saved, 0)
            try check(linkat(parent.descriptor, name, store.descriptor, saved, 0), path)
            if change.new?.kind != .file { try check(unlinkat(parent.descriptor, name, 0), path) }
        }
        guard let new = change.new else { return true }
        switch new.kind {
        case .directory: try check(mkdirat(parent.descriptor, name, 0o700), path)
        case .link: try check(symlinkat(new.content.cString, parent.descriptor, name), path)
        case .file:
            try setAttributes(change, of: Self.key(new), in: store, current: change.old?.kind == .file ? current : nil)
            try check(renameat(store.descriptor, Self.key(new).cString, parent.descriptor, name), path)
            return true
        }
        try setAttributes(change, of: path.name, in: parent, current: nil)
        return true
    }

    /// Applies the owner and mode of a change. What a container has set in `current` is kept.
    func setAttributes(
        _ change: SeedChange,
        of name: SeedManifest.Path,
        in parent: OpenDirectory,
        current: stat?
    ) throws(StellarError) {
        guard let new = change.new, let top = root.status() else { return }
        let base = UserMapping.hostIDs.contains(top.st_uid) ? top.st_uid - top.st_uid % UserMapping.size : 0
        var (uid, gid, mode) = (base &+ new.uid, base &+ new.gid, mode_t(new.mode))
        // The top directory starts out with the service's user, who must be able to use the deploying user's files.
        if new.isOwn, top.st_uid != base { (uid, gid) = (top.st_uid, top.st_gid) }
        if let current, let old = change.old, SeedManifest.Kind(current) == new.kind {
            if old.hasOwner(of: new) { (uid, gid) = (current.st_uid, current.st_gid) }
            if current.st_mode & 0o7777 != old.mode { mode = current.st_mode & 0o7777 }
        }
        guard new.kind != .link else {
            return try check(fchownat(parent.descriptor, name.cString, uid, gid, AT_SYMLINK_NOFOLLOW), change.path)
        }
        let file = Self.open(name, in: parent, as: new.kind)
        guard file >= 0 else { return }
        defer { close(file) }
        try check(fchown(file, uid, gid), change.path)
        try check(fchmod(file, mode), change.path)
    }

    /// Opens a directory, and creates it again if a container has deleted it.
    private func createDirectories(
        _ path: SeedManifest.Path,
        in top: OpenDirectory
    ) throws(StellarError) -> OpenDirectory {
        var parent = top
        for name in path.split(separator: UInt8(ascii: "/")).map(Array.init) {
            let isNew = mkdirat(parent.descriptor, name.cString, 0o755) == 0
            guard let next = OpenDirectory(name, in: parent) else { throw failure(path) }
            if isNew, let outer = parent.status() {
                try check(
                    fchown(next.descriptor, outer.st_uid, outer.st_gid) | fchmod(next.descriptor, outer.st_mode),
                    path
                )
            }
            parent = next
        }
        return parent
    }

    private func check(_ result: CInt, _ path: SeedManifest.Path) throws(StellarError) {
        if result != 0 { throw failure(path) }
    }

    private func failure(_ path: SeedManifest.Path) -> StellarError {
        Disk.failure("update", String(decoding: path, as: UTF8.self))
    }
}

import CStellarOpenSSL
import StellarCore
import StellarPlatform

/// A directory or file on this machine, as the seed of a volume.
package struct LocalSeed: Sendable {
    package private(set) var manifest = SeedManifest([])
    /// The paths that this user may not read. Their content is not in the manifest.
    package private(set) var unreadable: [SeedManifest.Path] = []

    private let path: String
    private let localNames: LocalNames
    private let modes: GitModes
    package let isFile: Bool
    /// The paths that other volumes are mounted on.
    let mountPoints: [SeedManifest.Path: SeedManifest.Kind]
    private var entries: [SeedManifest.Entry] = []
    private var cached: [SeedManifest.Path: SeedManifest.Entry] = [:]

    /// Reads and hashes the files. Links are not followed. Sockets, pipes, devices, the project's `.git` and what a
    /// file manager has added are left out. Blocking.
    ///
    /// - Parameters:
    ///   - path: A path without links. A missing directory counts as empty.
    ///   - fileName: If `path` is a file, its name in the volume.
    ///   - mountPoints: The relative paths whose content belongs to other volumes.
    ///   - cache: The manifest of an earlier scan. Files that have not changed since are not read.
    package init(
        path: String,
        fileName: String? = nil,
        mountPoints: [String: SeedManifest.Kind] = [:],
        cache: SeedManifest? = nil
    ) {
        self.path = path
        isFile = fileName != nil
        localNames = isFile ? LocalNames(tracked: []) : LocalNames(in: path)
        modes = GitModes(at: path)
        self.mountPoints = Dictionary(uniqueKeysWithValues: mountPoints.map { (Array($0.utf8), $1) })
        for entry in cache?.entries ?? [] where entry.kind == .file { cached[entry.path] = entry }
        let bytes = Array(path.utf8)
        if access(path, F_OK) == 0 || errno != ENOENT {
            let parent = access(path, F_OK) == 0 ? OpenDirectory(bytes.parent + "/".utf8) : nil
            if parent.map({ add(bytes.name, in: $0, as: Array((fileName ?? "").utf8)) }) != true {
                unreadable.append(Array((fileName ?? "").utf8))
            }
        }
        addMountPoints()
        manifest = SeedManifest(entries)
        (entries, cached) = ([], [:])
    }

    /// - Returns: false if the entry cannot be read.
    private mutating func add(_ name: SeedManifest.Path, in parent: OpenDirectory, as path: SeedManifest.Path) -> Bool {
        guard let status = parent.status(of: name), path.count <= SeedManifest.maximumPathLength else { return false }
        guard let kind = SeedManifest.Kind(status), mountPoints[path] == nil, !path.elementsEqual(".git".utf8) else {
            return true
        }
        let top: String.UTF8View = self.path.utf8
        let mode: UInt16 = modes.mode(of: isFile ? Array(top) : Array(top).appending(name: path), status)
        var entry = SeedManifest.Entry(path: path, kind: kind, mode: mode)
        (entry.uid, entry.gid, entry.isOwn) = (status.st_uid, status.st_gid, status.st_uid == geteuid())
        switch kind {
        case .link: (entry.content, entry.mode) = (parent.linkTarget(of: name), 0o777)
        case .directory:
            guard let directory = OpenDirectory(name, in: parent), let names = directory.names() else { return false }
            for child in localNames.deployed(names, in: path)
            where !add(child, in: directory, as: path.appending(name: child)) {
                unreadable.append(path.appending(name: child))
            }
        case .file:
            (entry.size, entry.modified) = (UInt64(clamping: status.st_size), status.times.modified)
            // Two writes in quick succession can have the same change time, so a recent time proves nothing.
            if status.changeTime.tv_sec < time(nil) - 1 { entry.changed = status.times.changed }
            let known: SeedManifest.Entry? = cached[path]
            entry.content = known?.content ?? []
            if entry.changed > 0, entry == known { break }
            guard let hash = Digest.hash(ofFile: Self.open(name, in: parent), size: entry.size) else {
                return false
            }
            entry.content = hash
        }
        entries.append(entry)
        return true
    }

    /// Adds the top directory and the mount points, which runc cannot create in a read-only mount.
    private mutating func addMountPoints() {
        // A scan adds the top directory last.
        if mountPoints.isEmpty, entries.last?.path.isEmpty == true { return }
        var kinds = Dictionary(entries.map { ($0.path, $0.kind) }) { first, _ in first }
        for (point, kind) in mountPoints.merging([[]: .directory], uniquingKeysWith: { $1 }) {
            let paths = [point] + point.ancestors
            guard paths.dropFirst().allSatisfy({ kinds[$0] ?? .directory == .directory }) else { continue }
            for path in paths where kinds[path] == nil {
                var entry = SeedManifest.Entry(path: path, kind: path == point ? kind : .directory, mode: 0o755)
                if entry.kind == .file { entry.content = Digest.sha256([]) }
                if isFile { (entry.uid, entry.gid) = (geteuid(), getegid()) }
                kinds[path] = entry.kind
                entries.append(entry)
            }
        }
    }

    /// Opens a file of the manifest for reading; -1 if that fails.
    package func open(_ entry: SeedManifest.Entry) -> CInt {
        if isFile { return Self.open(Array(path.utf8), in: nil) }
        return OpenDirectory(Array(path.utf8))?.directory(at: entry.path.parent).map {
            Self.open(entry.path.name, in: $0)
        } ?? -1
    }

    private static func open(_ name: SeedManifest.Path, in parent: OpenDirectory?) -> CInt {
        withExtendedLifetime(parent) {
            openat(parent?.descriptor ?? AT_FDCWD, name.cString, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        }
    }
}

import CStellarLinux
import Glibc
import StellarCore
import StellarSystem
import SystemPackage

// Restores a host path that has no data. Nothing here overwrites or deletes a file that has content.
//
// The files arrive in `.stellar-partial`, which is renamed to `.stellar-ready-ID` once it is whole, and then emptied into
// the directory. So a directory that was filled only in part is never mistaken for one that has its data.
extension HostTree {
    private static let partial: String = ".stellar-partial"
    /// In bytes.
    private static let chunkSize: Int = 16 << 20

    /// A container cannot guess this name, so it cannot pass off its own files as a download.
    static func ready(_ snapshot: String) -> String { ".stellar-ready-\(snapshot.prefix(32))" }

    /// Whether it has anything that a restore must keep. Directories without files, such as `lost+found`, do not count.
    ///
    /// - Parameters:
    ///   - snapshot: the id of the copy that would fill it. What an interrupted fill from that copy has left does not count.
    ///   - others: the paths inside it that are restored on their own, relative to it.
    package func hasData(awaiting snapshot: String?, besides others: Set<String> = []) throws -> Bool {
        guard let handle else { return false }
        guard handle.status.kind == S_IFDIR else { return isSpecial || handle.status.st_size > 0 }
        if let snapshot, try handle.child(Self.ready(snapshot)) != nil { return false }
        return try handle.hasFiles(besides: others.union([Self.partial]))
    }

    /// Explains why `bytes` would not fit on its disk; nil if they would.
    package func shortage(for bytes: UInt64) -> String? { DiskRoom(at: directory.path)?.shortage(for: bytes) }

    /// Gives it the files, owner and mode of a download, without any devices and sockets. This uses up the download.
    ///
    /// - Parameters:
    ///   - subpath: the directory or file to use, relative to `download`.
    ///   - others: see ``hasData(awaiting:besides:)``. Those that have data keep it.
    ///   - later: the paths inside it that are filled afterwards, from downloads of their own.
    /// - Returns: false if the download lacks `subpath`.
    package func fill(
        from download: String,
        of snapshot: String,
        at subpath: String,
        besides others: Set<String> = [],
        without later: Set<String> = []
    ) throws -> Bool {
        // A rename works only within one mount, so both ends must be opened in the same namespace.
        let root: InodeHandle = try HostMounts.run { try InodeHandle(download) }
        guard let source = root.descendant(subpath), let sourceName = subpath.pathParts.last,
            let sourceParent = root.descendant(subpath.pathParts.dropLast().joined(separator: "/")),
            [S_IFDIR, S_IFREG].contains(source.status.kind), let name = names.last
        else { return false }
        let above: InodeHandle = try names.dropLast().reduce(parent) { try $0.makeDirectory($1, mode: 0o755) }
        guard source.status.kind == S_IFDIR else {
            try Self.place(file: source, as: name, in: above)
            return true
        }
        let target: InodeHandle = try handle ?? above.makeDirectory(name, mode: 0o700)
        let ready: String = Self.ready(snapshot)
        if try target.child(ready) == nil {
            let kept: Set<String> = try others.filter { try target.descendant($0)?.hasFiles() == true }
            try Self.prune(source, removing: kept.union(later))
            try target.removeTree(Array(Self.partial.utf8CString))
            if renameat(sourceParent.descriptor, sourceName, target.descriptor, ready) != 0 {
                guard errno == EXDEV else { throw Errno(rawValue: errno) }
                let scratch: InodeHandle = try target.makeDirectory(Self.partial, mode: 0o700)
                let links: InodeHandle = try scratch.makeDirectory("links", mode: 0o700)
                try Self.copy(source, as: Array("data".utf8CString), in: scratch, links: links)
                try VolumeFolders.flush(target.path)
                try Errno.check(renameat(scratch.descriptor, "data", target.descriptor, ready))
            }
        }
        try target.removeTree(Array(Self.partial.utf8CString))
        try Self.merge(InodeHandle(ready, in: target), into: target)
        try target.copyAttributes(of: source)
        try Errno.check(unlinkat(target.descriptor, ready, AT_REMOVEDIR))
        try VolumeFolders.flush(target.path)
        return true
    }

    private static func place(file source: InodeHandle, as name: String, in parent: InodeHandle) throws {
        let temporary: InodeHandle.Name = Array("\(partial)-\(fingerprint(of: name))".utf8CString)
        try parent.removeTree(temporary)
        try copy(source, as: temporary, in: parent, links: nil)
        try VolumeFolders.flush(parent.path)
        if let existing = try parent.child(name), existing.status.kind != S_IFDIR, existing.status.st_size > 0 {
            // Something has written to it during the copy.
            try parent.removeTree(temporary)
            throw Errno.fileExists
        }
        // A missing source may have been created as an empty directory.
        unlinkat(parent.descriptor, name, AT_REMOVEDIR)
        try Errno.check(renameat(parent.descriptor, temporary, parent.descriptor, name))
        try VolumeFolders.flush(parent.path)
    }

    /// Deletes devices, sockets and the given relative paths from a download.
    private static func prune(_ directory: InodeHandle, removing paths: Set<String>, depth: Int = 0) throws {
        try InodeHandle.check(depth: depth)
        try directory.forEachEntry { name, status in
            let inside: Set<String> = paths.relative(to: name)
            if inside.contains("") || [S_IFBLK, S_IFCHR, S_IFSOCK].contains(status.kind) {
                try directory.removeTree(name)
            } else if status.kind == S_IFDIR {
                try prune(InodeHandle(name, in: directory), removing: inside, depth: depth + 1)
            }
        }
    }

    /// Copies a tree that has been pruned, which also limits its depth.
    ///
    /// - Parameter links: a directory for another name of each file that has several.
    private static func copy(
        _ source: InodeHandle,
        as name: InodeHandle.Name,
        in parent: InodeHandle,
        links: InodeHandle?
    ) throws {
        let key: String = "\(source.status.st_ino)"
        let store: InodeHandle? = source.status.kind == S_IFREG && source.status.st_nlink > 1 ? links : nil
        if let store, linkat(store.descriptor, key, parent.descriptor, name, 0) == 0 { return }
        let target: InodeHandle = try parent.create(name, like: source)
        guard target.status.kind == source.status.kind else { throw Errno.fileExists }
        if source.status.kind == S_IFDIR {
            try source.forEachEntry { name, _ in
                try copy(InodeHandle(name, in: source), as: name, in: target, links: links)
            }
        } else if source.status.kind == S_IFREG {
            try copyContent(of: source, to: target)
        }
        try target.copyAttributes(of: source)
        if let store { try Errno.check(linkat(parent.descriptor, name, store.descriptor, key, 0)) }
    }

    private static func copyContent(of source: InodeHandle, to target: InodeHandle) throws {
        let size: Int = source.status.st_size
        try source.opened(O_RDONLY) { (input: Int32) in
            try target.opened(O_RDWR) { (output: Int32) in
                var start: Int = CStellar_next_data(input, output, 0, size)
                while start < size {
                    let end: Int = start + min(chunkSize, size - start)
                    try Errno.check(negated: CStellar_update_range(input, output, start, end))
                    start = CStellar_next_data(input, output, end, size)
                }
            }
        }
    }

    /// Moves the entries that `target` lacks. An existing directory stays, because a container may have it mounted.
    private static func merge(_ source: InodeHandle, into target: InodeHandle, depth: Int = 0) throws {
        try InodeHandle.check(depth: depth)
        guard source.status.kind == S_IFDIR, target.status.kind == S_IFDIR else { throw Errno.fileExists }
        try source.forEachEntry { name, _ in
            guard let existing = try target.child(name) else {
                try Errno.check(renameat(source.descriptor, name, target.descriptor, name))
                return
            }
            let entry: InodeHandle = try InodeHandle(name, in: source)
            if entry.status.kind != S_IFDIR {
                try Errno.check(unlinkat(target.descriptor, name, AT_REMOVEDIR))
                try Errno.check(renameat(source.descriptor, name, target.descriptor, name))
                return
            }
            try merge(entry, into: existing, depth: depth + 1)
            try existing.copyAttributes(of: entry)
            try Errno.check(unlinkat(source.descriptor, name, AT_REMOVEDIR))
        }
    }
}

extension InodeHandle {
    fileprivate static func check(depth: Int) throws {
        guard depth <= VolumeWalk.maximumDepth else { throw Errno.fileNameTooLong }
    }

    /// Opens a directory, after creating it if it is missing.
    fileprivate func makeDirectory(_ name: String, mode: mode_t) throws -> InodeHandle {
        let isNew: Bool = mkdirat(descriptor, name, mode) == 0
        guard isNew || errno == EEXIST else { throw Errno(rawValue: errno) }
        let directory: InodeHandle = try InodeHandle(name, in: self)
        guard directory.status.kind == S_IFDIR else { throw Errno.notDirectory }
        // The umask applies to mkdirat(2).
        if isNew { try Errno.check(chmod(directory.path, mode)) }
        return directory
    }

    /// Whether it is or contains anything but directories, outside the given relative paths.
    fileprivate func hasFiles(besides paths: Set<String> = [], depth: Int = 0) throws -> Bool {
        guard status.kind == S_IFDIR, depth <= VolumeWalk.maximumDepth else { return true }
        struct Found: Error {}
        do {
            try forEachEntry { name, _ in
                let inside: Set<String> = paths.relative(to: name)
                if !inside.contains(""), try child(name)?.hasFiles(besides: inside, depth: depth + 1) == true {
                    throw Found()
                }
            }
        } catch is Found { return true }
        return false
    }

    /// Deletes an entry of a directory with all that it contains, if it exists.
    fileprivate func removeTree(_ name: Name, depth: Int = 0) throws {
        guard let entry = try child(name) else { return }
        let isDirectory: Bool = entry.status.kind == S_IFDIR
        if isDirectory {
            try Self.check(depth: depth - 1)
            try entry.forEachEntry { name, _ in try entry.removeTree(name, depth: depth + 1) }
        }
        try Errno.check(unlinkat(descriptor, name, isDirectory ? AT_REMOVEDIR : 0))
    }
}

extension Set<String> {
    /// Keeps the paths whose first component is `name`, and removes that component.
    fileprivate func relative(to name: InodeHandle.Name) -> Set<String> {
        let matching: Set<String> = filter { $0.pathParts.first?.utf8CString.elementsEqual(name) == true }
        return Set(matching.map { $0.pathParts.dropFirst().joined(separator: "/") })
    }
}

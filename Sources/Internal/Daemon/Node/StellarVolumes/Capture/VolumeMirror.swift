import CStellarLinux
import Glibc
import StellarCore
import StellarRuntime
import SystemPackage

/// Builds the tree of one volume or host path for a ``VolumeCapture``. All methods block.
///
///     tree/data, tree/seeds   every file of the volume, as a copy or as a placeholder
///     inodes/                 another name for each copy and each file with hard links, so that a rename copies nothing
final class VolumeMirror {
    private typealias Place = VolumeWalk.Place

    /// The files are larger than the limit that was given.
    struct TooLarge: Error {}

    private struct Record {
        /// The version of the source that the mirror matches; nil if that is uncertain.
        var version: Int?
        /// The last round that saw the source.
        var round: UInt8
        var isDirectory = false
    }

    /// At about 128 bytes of memory for each.
    static let maximumFiles = Sandbox.memoryLimit / 128

    private let walk: VolumeWalk
    private let directory: String
    private let purpose: VolumeCapture.Purpose
    /// The versions of all files and directories before the first pass.
    private var baseline: Set<Int> = []
    /// The entries of `tree`, by the hash of their path.
    private var entries: [Int: Record] = [:]
    /// The entries of `inodes`.
    private var inodes: [InodeHandle.Name: Record] = [:]
    /// The inode numbers of the mirror's files that are not placeholders.
    private var copies: Set<ino_t> = []
    private var round: UInt8 = 0
    private var isFrozen = false
    /// Whether any walk has found a difference from the baseline.
    private(set) var hasChanged = false
    /// The disk space that the volume used at the baseline or in the last round, in bytes.
    private(set) var size: UInt64 = 0

    var tree: String { "\(directory)/tree" }
    /// A hash of the baseline; nil once a change has been found.
    var fingerprint: Int? { hasChanged ? nil : baseline.hashValue }

    init(of walk: VolumeWalk, in directory: String, for purpose: VolumeCapture.Purpose) {
        self.walk = walk
        self.directory = directory
        self.purpose = purpose
    }

    // MARK: Reading

    /// Returns the time until every file is settled.
    ///
    /// - Throws: ``TooLarge`` if the files have more than `sizeLimit` bytes. Holes count, because restic reads them.
    func recordBaseline(sizeLimit: UInt64? = nil) throws -> Duration {
        var wait = Duration.zero
        var length: UInt64 = 0
        try walk.run { _, _, status, place in
            try checkFileCount()
            size &+= status.diskUsage
            if let sizeLimit, status.kind == S_IFREG {
                length += UInt64(clamping: status.st_size)
                guard length <= sizeLimit else { throw TooLarge() }
            }
            baseline.insert(status.version(at: place.hash))
            wait = max(wait, status.st_ctim.settlingTime)
        }
        return wait
    }

    /// Updates ``hasChanged``.
    func findChanges() throws {
        try walk.run { _, _, status, place in
            if !baseline.contains(status.version(at: place.hash)) { hasChanged = true }
        } missed: {
            hasChanged = true
        }
    }

    /// The digest of the source; nil if it has changed since the baseline, or cannot be read.
    func digest() -> VolumeDigest? { try? VolumeDigest(of: walk, expecting: baseline) }

    /// The path hashes of the large files that have changed since the baseline, and have only one name.
    func busyFiles() throws -> Set<Int> {
        var busy: Set<Int> = []
        try walk.run { _, _, status, place in
            guard status.kind == S_IFREG, status.st_nlink == 1, status.st_size > FileList.largeSize else { return }
            if !baseline.contains(status.version(at: place.hash)) { busy.insert(place.hash) }
        }
        return busy
    }

    /// Makes `watcher` report reads of placeholders. Returns the path hashes of the other files.
    func watchPlaceholders(with watcher: Int32) throws -> Set<Int> {
        var changed: Set<Int> = []
        try walk.run(in: InodeHandle(tree)) { parent, name, status, place in
            if status.kind == S_IFDIR {
                try Errno.check(negated: CStellar_watch_reads(watcher, parent.descriptor, name))
            } else if copies.contains(status.st_ino) {
                changed.insert(place.hash)
                guard status.kind == S_IFREG else { return }
                try Errno.check(negated: CStellar_ignore_reads(watcher, parent.descriptor, name))
            }
        }
        return changed
    }

    private func checkFileCount() throws {
        guard max(baseline.count, entries.count + inodes.count) <= Self.maximumFiles else {
            throw StellarError(
                .failedPrecondition,
                "this node has too little memory for more than \(Self.maximumFiles) files"
            )
        }
    }

    // MARK: Writing

    /// Runs one round, which only reads what may have changed since the previous one. If `isFrozen`, the result is exact.
    func update(with copier: FileCopier, isFrozen: Bool) throws {
        let (root, start): (InodeHandle, Place) = try walk.openTop()
        var place: Place = start
        let top: String = place.depth == 0 ? tree : "\(tree)/data"
        if round == 0 {
            for path in Set([directory, tree, top, "\(directory)/inodes"]).sorted() {
                try Errno.check(mkdir(path, 0o700))
            }
        }
        if walk.includesTop, !baseline.contains(root.status.version(at: place.hash)) {
            place.isChanged = true
            hasChanged = true
        }
        round += 1
        size = 0
        self.isFrozen = isFrozen
        try update(InodeHandle(top), from: root, at: place, with: copier)
    }

    private func update(
        _ target: InodeHandle,
        from source: InodeHandle,
        at place: Place,
        with copier: FileCopier
    ) throws {
        let version = source.status.version(at: place.hash)
        var isExact = source.status.isSettled
        var isStale = entries[place.hash]?.version != version
        try source.forEachEntry { name, status in
            guard var child = try walk.included(name, status: status, in: place) else { return }
            try checkFileCount()
            let isDirectory = status.kind == S_IFDIR
            let version = status.version(at: child.hash)
            size &+= status.diskUsage
            child.isChanged = child.isMoved || !baseline.contains(version)
            if child.isChanged { hasChanged = true }
            let known = entries[child.hash]
            if !isDirectory, known?.version == version {
                entries[child.hash]?.round = round
                return
            }
            guard let file = try source.entry(name, listedAs: status) else {
                if isFrozen {
                    throw StellarError(.failedPrecondition, "a process outside its containers is changing it")
                }
                hasChanged = true
                isStale = true
                isExact = false
                return
            }
            if !isDirectory || known?.isDirectory != true {
                isStale = true
                try copier.checkRoom()
                if known != nil { try remove(name, from: target, at: child) }
                if isDirectory { _ = try target.create(name, like: file) }
            }
            if isDirectory {
                // A rename changes the parent, and sets the change time alone. New entries would set both times.
                if place.isChanged, child.isChanged, Duration(status.st_ctim) != Duration(status.st_mtim) {
                    child.isMoved = true
                }
                try update(InodeHandle(name, in: target), from: file, at: child, with: copier)
            } else {
                let isCopied: Bool = child.isChanged || purpose == .archive
                let isExact = try add(file, as: name, to: target, isChanged: isCopied, with: copier)
                if !isExact, purpose == .archive { hasChanged = true }
                entries[child.hash] = Record(version: isExact ? version : nil, round: round)
            }
        }
        if isStale {
            try target.forEachEntry { name, _ in
                guard let child = place.child(name), entries[child.hash]?.round != round else { return }
                try remove(name, from: target, at: child)
            }
            try target.copyAttributes(of: source)
        }
        entries[place.hash] = Record(version: isExact ? version : nil, round: round, isDirectory: true)
    }

    /// Adds anything but a directory. Returns whether it is exact for as long as the source keeps its change time.
    private func add(
        _ source: InodeHandle,
        as name: InodeHandle.Name,
        to parent: InodeHandle,
        isChanged: Bool,
        with copier: FileCopier
    ) throws -> Bool {
        let status = source.status
        guard isChanged || status.st_nlink > 1 else {
            try parent.create(name, like: source).copyAttributes(of: source)
            return true
        }
        // Inode numbers are reused, and only a regular file can be updated to match its successor.
        let isRegular = status.kind == S_IFREG
        let generation = isRegular ? "" : "\(status.kind)-\(status.version())-\(status.isSettled ? 0 : round)"
        let key = Array("\(status.st_dev)-\(status.st_ino)-\(generation)".utf8CString)
        let store = try InodeHandle("\(directory)/inodes")
        let known = inodes[key]
        let file = try known == nil ? store.create(key, like: source) : InodeHandle(key, in: store)
        try Errno.check(linkat(store.descriptor, key, parent.descriptor, name, 0))
        let isFirstCopy = isChanged && copies.insert(file.status.st_ino).inserted
        if let known, !isFirstCopy, known.version == status.version() || known.round == round {
            return known.version == status.version()
        }
        var isExact = status.isSettled
        var modified = status.st_mtim
        if isRegular, copies.contains(file.status.st_ino) {
            do {
                isExact = try copier.update(file, from: source, isFrozen: isFrozen)
            } catch Errno.wouldBlock where !isFrozen {
                // The attempt has asked the holder of a lease to give it up.
                isExact = false
            }
            if purpose == .backup { modified = status.nextModificationTime }
            if purpose == .backup, isFirstCopy { source.advanceChangeTime() }
        }
        try file.copyAttributes(of: source, modified: modified)
        inodes[key] = Record(version: isExact ? status.version() : nil, round: round)
        return isExact
    }

    private func remove(_ name: InodeHandle.Name, from parent: InodeHandle, at place: Place) throws {
        try walk.cancellation.check()
        let isDirectory = entries.removeValue(forKey: place.hash)?.isDirectory == true
        if isDirectory {
            let directory = try InodeHandle(name, in: parent)
            try directory.forEachEntry { name, _ in
                if let child = place.child(name) { try remove(name, from: directory, at: child) }
            }
        }
        try Errno.check(unlinkat(parent.descriptor, name, isDirectory ? AT_REMOVEDIR : 0))
    }
}

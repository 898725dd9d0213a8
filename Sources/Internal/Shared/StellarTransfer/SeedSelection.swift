package import StellarCore
import StellarPlatform

/// A volume, as a deploy finds it.
package struct SeedBase: Sendable {
    /// The volume's current seed; nil if it has none.
    package var manifest: SeedManifest?
    /// Whether the volume has anything but the files of that seed.
    package var isWritten = false
    /// The choice that the cluster remembers.
    package var untracked: UntrackedFiles?
    /// Whether the volume's node is offline, so that its current seed is unknown.
    package var isOffline: Bool = false

    package init() {}
}

/// Chooses the local changes that a deploy applies to a writable mount. Git tells the project's source from local data.
///
/// Each path that is not sent keeps its entry from the current seed. So all checkouts of one commit arrive at the same seed,
/// whatever local data they have.
package struct SeedSelection: Sendable {
    private typealias Path = SeedManifest.Path

    /// The next seed.
    package private(set) var manifest = SeedManifest([])
    /// The new or changed local files that are not sent.
    package private(set) var skipped: [SeedManifest.Entry] = []
    /// The files that stay in the seed although this checkout lacks them.
    package private(set) var retained: [SeedManifest.Entry] = []
    /// The new or changed files that are sent although Git ignores them.
    package private(set) var sentIgnored: [SeedManifest.Entry] = []

    private let local: LocalSeed
    private let git: GitListing?
    private let base: SeedBase
    private let choice: UntrackedFiles?
    private let requested: [Path]
    private var entries: [Path: SeedManifest.Entry] = [:]

    /// - Parameters:
    ///   - git: nil if the files are not in a repository.
    ///   - choice: With nil, only the untracked files that Git does not ignore are sent, and only to an unwritten volume.
    ///   - requested: The files and directories that are sent this once, whatever the choice for the rest.
    package init(
        _ local: LocalSeed,
        git: GitListing?,
        base: SeedBase,
        choice: UntrackedFiles?,
        requested: [SeedManifest.Path] = []
    ) {
        self.local = local
        self.git = git
        self.base = base
        self.choice = choice
        self.requested = requested
        let old = base.manifest?.entriesByPath ?? [:]
        let sent = addLocalFiles(over: old)
        retainMissingFiles()
        addDirectories(over: old, sent: sent)
        // One side can have a file where the other has a directory.
        manifest = SeedManifest(
            entries.values.filter { $0.path.ancestors.allSatisfy { entries[$0]?.kind == .directory } }
        )
        entries = [:]
    }

    private func choice(for path: Path) -> UntrackedFiles? {
        requested.contains(where: path.isAtOrBelow) ? .once : choice
    }

    private func sends(_ path: Path) -> Bool {
        if git?.tracked.contains(path) == true || local.mountPoints[path] != nil { return true }
        return choice(for: path).map { $0 != .never } ?? (!base.isWritten && git?.ignores(path) != true)
    }

    /// - Returns: The files that are sent.
    private mutating func addLocalFiles(over old: [Path: SeedManifest.Entry]) -> [SeedManifest.Entry] {
        var sent: [SeedManifest.Entry] = []
        for var entry in local.manifest.entries where entry.kind != .directory {
            var before = old[entry.path]
            entry.isTracked = git?.tracked.contains(entry.path) ?? (before?.isTracked == true)
            before?.isTracked = entry.isTracked
            if let before, before.hasContent(of: entry), before.portableMode == entry.portableMode {
                entry.mode = before.mode
            }
            let isChanged = !entry.hasContent(of: before) && (local.isFile || !entry.isPlaceholder)
            if sends(entry.path) {
                if isChanged, git?.ignores(entry.path) == true, local.mountPoints[entry.path] == nil {
                    sentIgnored.append(entry)
                }
                sent.append(entry)
                entries[entry.path] = entry
            } else {
                if isChanged { skipped.append(entry) }
                // A container cannot start without the file that it mounts.
                entries[entry.path] = before ?? (local.isFile && !base.isWritten ? entry.emptied : nil)
            }
        }
        return sent
    }

    /// Keeps the files that may be missing only from this checkout.
    private mutating func retainMissingFiles() {
        let present = Set(local.manifest.entries.map(\.path))
        let unreadable = Set(local.unreadable)
        let areas = UntrackedAreas(in: local.manifest, tracked: git?.tracked ?? [])
        for entry in base.manifest?.entries ?? [] where entry.kind != .directory && !present.contains(entry.path) {
            if unreadable.isDisjoint(with: [entry.path] + entry.path.ancestors) {
                let choice = choice(for: entry.path)
                let isDeleted =
                    if let git, entry.isTracked { git.hasDeleted(entry.path) } else {
                        choice == .once || choice != .never && areas.hasFiles(beside: entry.path)
                    }
                if isDeleted { continue }
                retained.append(entry)
            }
            entries[entry.path] = entry
        }
    }

    private mutating func addDirectories(over old: [Path: SeedManifest.Entry], sent: [SeedManifest.Entry]) {
        let present = local.manifest.entriesByPath
        let needed = Set(entries.keys.map(\.parent) + [[]]).union(
            local.manifest.directories.filter { git?.tracked.contains($0) != true && sends($0) }
        )
        .union(base.manifest?.emptyDirectories ?? [])
        // A database refuses to initialize a directory that has a placeholder in it.
        if !local.isFile, entries.values.allSatisfy(\.isPlaceholder) { entries = [:] }
        // A local database changes the owner and mode of its directory, which must not reach the cluster.
        let sources = Set(sent.filter { !$0.isPlaceholder }.map(\.path.parent)).withAncestors
        for path in needed.withAncestors where entries[path] == nil {
            let versions = [old[path], present[path]].compactMap(\.self).filter { $0.kind == .directory }
            guard let first = versions.first, let last = versions.last else { continue }
            let differsInUmask = first.mode != last.mode && first.portableMode == last.portableMode
            entries[path] = sources.contains(path) && !differsInUmask ? last : first
        }
    }
}

/// The directories in which a checkout has untracked files, such as `dist` or `uploads`. A fresh clone has none.
package struct UntrackedAreas {
    package private(set) var directories: Set<SeedManifest.Path> = []
    /// The directories with tracked files. They matter only if there are untracked ones.
    private var tracked: Set<SeedManifest.Path> = []

    package init(in manifest: SeedManifest, tracked listed: Set<SeedManifest.Path>) {
        let files: [SeedManifest.Path] = manifest.entries.compactMap {
            $0.kind != .directory && !$0.isPlaceholder ? $0.path : nil
        }
        let untracked: [SeedManifest.Path] = files.filter { !listed.contains($0) }
        guard !untracked.isEmpty else { return }
        tracked = Set(files.filter(listed.contains).map(\.parent)).withAncestors
        directories = Set(untracked.map(area))
    }

    func hasFiles(beside path: SeedManifest.Path) -> Bool { directories.contains(area(of: path)) }

    /// The outermost directory around a file that has no tracked files, or else the file's own directory.
    private func area(of path: SeedManifest.Path) -> SeedManifest.Path {
        path.ancestors.last { !tracked.contains($0) } ?? path.parent
    }
}

extension Set<SeedManifest.Path> {
    fileprivate var withAncestors: Self {
        var all = self
        for var path in self {
            repeat { path = path.parent } while all.insert(path).inserted
        }
        return all
    }
}

extension SeedManifest {
    fileprivate var directories: Set<Path> { Set(entries.filter { $0.kind == .directory }.map(\.path)) }

    /// Git cannot track these, so no other checkout has them.
    fileprivate var emptyDirectories: Set<Path> { directories.subtracting(entries.map(\.path.parent)) }
}

extension SeedManifest.Entry {
    package var isPlaceholder: Bool { Clutter.placeholders.contains(path.name) }

    fileprivate var emptied: Self {
        var entry = self
        entry.size = 0
        entry.content = Digest.sha256([])
        return entry
    }
}

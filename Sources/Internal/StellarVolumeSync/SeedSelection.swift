package import StellarCore

/// A volume, as a deploy finds it.
package struct SeedBase: Sendable {
    /// The volume's current seed; nil if it has none.
    package var manifest: SeedManifest?
    /// Whether the volume has anything but the files of that seed.
    package var isWritten = false
    /// The choice that the cluster remembers.
    package var untracked: UntrackedFiles?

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

    private var entries: [Path: SeedManifest.Entry] = [:]

    /// - Parameters:
    ///   - git: nil if the files are not in a repository.
    ///   - choice: With nil, only the untracked files that Git does not ignore are sent, and only to an unwritten volume.
    package init(_ local: LocalSeed, git: GitListing?, base: SeedBase, choice: UntrackedFiles?) {
        let old = base.manifest?.entriesByPath ?? [:]
        let present = local.manifest.entriesByPath
        let sendsUntracked = choice.map { $0 != .never } ?? !base.isWritten
        var sent: [SeedManifest.Entry] = []
        for var entry in local.manifest.entries where entry.kind != .directory {
            var before = old[entry.path]
            entry.isTracked = git?.tracked.contains(entry.path) ?? (before?.isTracked == true)
            before?.isTracked = entry.isTracked
            // Checkouts with different umasks differ in the group's write permission.
            if let before, before.hasContent(of: entry), before.mode ^ entry.mode == 0o020 { entry.mode = before.mode }
            let isIgnored = git?.unadded.contains(entry.path) == false
            if git != nil && entry.isTracked || sendsUntracked && (choice != nil || !isIgnored)
                || local.mountPoints[entry.path] != nil
            {
                sent.append(entry)
                continue
            }
            if !entry.hasContent(of: before), local.isFile || !entry.isPlaceholder { skipped.append(entry) }
            // A container cannot start without the file that it mounts.
            entries[entry.path] = before ?? (local.isFile && !base.isWritten ? entry.emptied : nil)
        }
        retainMissingFiles(of: base, lackedBy: local, git: git, choice: choice)
        for entry in sent { entries[entry.path] = entry }
        // A database refuses to initialize a directory that has a placeholder in it.
        let hasContent = local.isFile || entries.values.contains { !$0.isPlaceholder }

        // A local database changes the owner and mode of its directory, which must not reach the cluster.
        let sources = Set(sent.filter { !$0.isPlaceholder }.map(\.path.parent)).withAncestors
        let empty =
            git == nil && sendsUntracked || choice == .once || choice == .always ? local.manifest.directories : []
        let mounted = local.mountPoints.filter { $0.value == .directory }.keys
        let needed = Set(entries.keys.map(\.parent) + mounted + [[]]).union(empty).union(
            base.manifest?.emptyDirectories ?? []
        )
        if !hasContent { entries = [:] }
        for path in needed.withAncestors where entries[path] == nil {
            let versions = [old[path], present[path]].compactMap(\.self).filter { $0.kind == .directory }
            let isUmask = versions.count == 2 && versions[0].mode ^ versions[1].mode == 0o020
            entries[path] = sources.contains(path) && !isUmask ? versions.last : versions.first
        }
        // One side can have a file where the other has a directory.
        manifest = SeedManifest(
            entries.values.filter { $0.path.ancestors.allSatisfy { entries[$0]?.kind == .directory } }
        )
        entries = [:]
    }

    /// Keeps the files that may be missing only from this checkout.
    private mutating func retainMissingFiles(
        of base: SeedBase,
        lackedBy local: LocalSeed,
        git: GitListing?,
        choice: UntrackedFiles?
    ) {
        let present = Set(local.manifest.entries.map(\.path))
        let unreadable = Set(local.unreadable)
        let areas = UntrackedAreas(in: local.manifest, git: git)
        for entry in base.manifest?.entries ?? [] where entry.kind != .directory && !present.contains(entry.path) {
            if unreadable.isDisjoint(with: [entry.path] + entry.path.ancestors) {
                let isDeleted =
                    if let git, entry.isTracked { git.hasDeleted(entry.path) } else {
                        choice != .never && areas.hasFiles(beside: entry.path)
                    }
                if isDeleted || choice == .once { continue }
                retained.append(entry)
            }
            entries[entry.path] = entry
        }
    }
}

/// The directories in which a checkout has untracked files, such as `dist` or `uploads`. A fresh clone has none.
package struct UntrackedAreas {
    package private(set) var directories: Set<SeedManifest.Path> = []
    private let tracked: Set<SeedManifest.Path>

    package init(in manifest: SeedManifest, git: GitListing?) {
        let files = manifest.entries.filter { $0.kind != .directory && !$0.isPlaceholder }.map(\.path)
        let listed = git?.tracked ?? []
        tracked = Set(files.filter(listed.contains).map(\.parent)).withAncestors
        directories = Set(files.filter { !listed.contains($0) }.map(area))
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
    package var isPlaceholder: Bool { LocalSeed.placeholders.contains(path.name) }

    fileprivate var emptied: Self {
        var entry = self
        entry.size = 0
        entry.content = FileHasher.hash(of: [])
        return entry
    }
}

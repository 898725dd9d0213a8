package import StellarTransfer

/// One path that differs between two seeds.
struct SeedChange {
    /// What the volume has at the path.
    enum Found {
        /// The old seed's version, or nothing if that seed lacks the path.
        case old
        /// The new seed's version, or nothing if that seed lacks the path.
        case new
        /// A container's version.
        case other
        /// A directory, a parent that is not one, or an open database. Nothing can be put there without destroying data.
        case obstacle
    }

    var path: SeedManifest.Path
    var old: SeedManifest.Entry?
    var new: SeedManifest.Entry?
    /// The position of `new` in its manifest.
    var index = 0

    var keepsContent: Bool { old?.hasContent(of: new) == true }

    /// SQLite replays a file with one of these suffixes into the database beside it, even if it was written for another one
    /// (https://sqlite.org/howtocorrupt.html, section 1.4).
    static let journalSuffixes = ["-wal", "-journal"].map { Array($0.utf8) }

    var hasJournalName: Bool { Self.journalSuffixes.contains { path.suffix($0.count) == $0[...] } }

    /// The changes in the order in which to apply them: deletions from the inside out, then the rest from the outside in.
    static func all(from old: SeedManifest?, to new: SeedManifest) -> [SeedChange] {
        var earlier = (old?.entries ?? [])[...]
        var (deleted, changes): ([SeedManifest.Entry], [SeedChange]) = ([], [])
        for (index, entry) in new.entries.enumerated() {
            while earlier.first?.path.lexicographicallyPrecedes(entry.path) == true {
                deleted.append(earlier.removeFirst())
            }
            let before = earlier.first?.path == entry.path ? earlier.removeFirst() : nil
            if let before, before.hasContent(of: entry), before.mode == entry.mode, before.hasOwner(of: entry) {
                continue
            }
            changes.append(SeedChange(path: entry.path, old: before, new: entry, index: index))
        }
        return (deleted + earlier).reversed().map { SeedChange(path: $0.path, old: $0) } + changes
    }
}

/// The three-way merge of a new seed into a volume, with the volume's current seed as the base.
package struct SeedPlan: Sendable {
    package struct Conflict: Sendable {
        package enum Cause: Sendable {
            case changedOnBothSides
            /// The new seed lacks a file that may be data.
            case deleted
            /// Only the new seed changes the file, but it may be part of a database.
            case binary
        }

        package var path: SeedManifest.Path
        package var cause: Cause
        package var isObstacle: Bool
    }

    package private(set) var conflicts: [Conflict] = []
    /// The positions in the new manifest of the files and links to write.
    package private(set) var written: [Int] = []
    package private(set) var deletedCount = 0
    /// The paths of the seed whose files came from elsewhere. A rollback does not delete them.
    private(set) var protected: Set<SeedManifest.Path>
    /// The paths at which the user has chosen the new seed over the volume.
    private(set) var forced: Set<SeedManifest.Path> = []

    /// - Parameter mayBeData: Whether a change needs the user's consent even if no container has changed its path.
    init(
        _ changes: [(SeedChange, SeedChange.Found)],
        protected: Set<SeedManifest.Path>,
        overwrites: Bool,
        mayBeData: (SeedChange) -> Bool
    ) {
        self.protected = protected
        for (change, found) in changes where change.new != nil || change.old?.kind != .directory {
            let (path, isDeletion) = (change.path, change.new == nil)
            if change.old == nil, found != .old, change.new?.kind != .directory { self.protected.insert(path) }
            guard found != .new else { continue }
            if found != .old || mayBeData(change) {
                let cause: Conflict.Cause =
                    isDeletion ? .deleted : found == .old || change.hasJournalName ? .binary : .changedOnBothSides
                conflicts.append(Conflict(path: path, cause: cause, isObstacle: found == .obstacle))
                guard overwrites else {
                    self.protected.insert(path)
                    continue
                }
                forced.insert(path)
            }
            if isDeletion { self.protected.remove(path) }
            if isDeletion { deletedCount += 1 } else if change.new?.kind != .directory { written.append(change.index) }
        }
    }
}

import CStellarLinux
package import FoundationEssentials
import Glibc
package import StellarCore
import StellarPlatform
package import StellarRuntime
import StellarSystem
package import StellarTransfer
import Synchronization
import SystemPackage

/// The seeds of one volume. All methods block.
///
/// An upload only adds a seed to the store. The volume changes when the app's revision names that seed, so a rollback
/// restores the earlier files in the same way. The store is a flat directory that is copied and moved with the volume:
///
///     applied          the digest of the seed that was merged last
///     DIGEST.manifest  see `SeedManifest`
///     DIGEST.forced    see ``SeedPlan/forced``; deleted once it has been applied
///     DIGEST.decided   all conflicts in which the user has chosen a version; deleted likewise
///     replaced         the files that the last merge replaced
///     protected        see ``SeedPlan/protected``
///     untracked        `never` or `always`, or the digest of the seed that got the untracked files once
///     KEY              a version of a file that is not in the volume now
package struct SeedStore: Sendable {
    /// The largest manifest that this node has the memory for, in bytes.
    package static let maximumManifestSize = min(SeedManifest.maximumSize, Sandbox.memoryLimit / 12)
    /// How long an uploaded seed waits for its deploy, in seconds.
    private static let gracePeriod = 3600

    /// How long the files that lost a conflict are kept at least, in seconds.
    private static let replacedLifetime = 7 * 86_400

    private let folders: VolumeFolders
    private let id: VolumeID
    private var directory: String { folders.seeds(id) }

    package init(of id: VolumeID, in folders: VolumeFolders) {
        self.folders = folders
        self.id = id
    }

    package var applied: String? { read("applied").map { String(decoding: $0, as: UTF8.self) } }

    package func has(_ digest: String) -> Bool { access("\(directory)/\(digest).manifest", F_OK) == 0 }

    /// The remembered choice. After the files have been sent once, it is never to send them again.
    package var untrackedFiles: UntrackedFiles? {
        read("untracked").map { UntrackedFiles(rawValue: String(decoding: $0, as: UTF8.self)) ?? .never }
    }

    /// Whether the volume has nothing but the files of its seed.
    package func isUnchanged() throws(StellarError) -> Bool {
        guard let manifest = manifest(applied) else { return try folders.isBlank(id) }
        return try tree().equals(manifest)
    }

    // MARK: Uploads

    /// - Parameter deployed: The seed of the app's revision. A volume that no container has mounted yet is waiting for it.
    package func base(deployed: String) throws(StellarError) -> SeedBase {
        var base = SeedBase()
        base.isWritten = try !isUnchanged()
        let current = applied ?? (base.isWritten || !deployed.isSHA256Digest ? nil : deployed)
        base.manifest = manifest(current)
        // If the deploy that sent the files once has failed, the question is open again.
        if let text = read("untracked").map({ String(decoding: $0, as: UTF8.self) }) {
            base.untracked = text == current ? .never : UntrackedFiles(rawValue: text)
        }
        return base
    }

    /// - Parameter keepsUntracked: Whether the untracked files of the current seed stay, although `new` lacks them.
    package func plan(
        _ new: SeedManifest,
        overwrites: Bool,
        untracked: UntrackedFiles?,
        keepsUntracked: Bool = false
    ) throws(StellarError) -> SeedPlan {
        let (tree, old) = (try tree(), manifest(applied))
        let isUnchanged = old.map(tree.equals) ?? false
        var changes = SeedChange.all(from: old, to: new).filter { !$0.keepsContent }
        func isKept(_ change: SeedChange) -> Bool {
            keepsUntracked && change.new == nil && change.old?.isTracked == false
        }
        let kept: [SeedManifest.Path] = changes.filter(isKept).map(\.path)
        changes.removeAll(where: isKept)
        return SeedPlan(
            changes.map { ($0, tree.isJournal($0.path) ? .obstacle : isUnchanged ? .old : tree.find($0)) },
            protected: paths("protected").union(kept),
            overwrites: overwrites
        ) { change in
            if change.new == nil, change.old?.isTracked != true, untracked != .always { return true }
            return !isUnchanged && tree.isBinary(change.path)
        }
    }

    /// The positions in `new` of the files that the client must send.
    package func missingFiles(of new: SeedManifest, _ plan: SeedPlan) throws(StellarError) -> [Int] {
        let store = try tree().store
        return plan.written.filter {
            let entry = new.entries[$0]
            return entry.kind == .file && !SeedTree.matches(entry, SeedTree.key(entry), in: store)
        }
    }

    package func writer(of files: [SeedManifest.Entry]) -> SeedWriter { SeedWriter(files, in: directory) }

    /// Adds a seed whose files have arrived.
    ///
    /// - Parameter plan: nil takes the seed as the base for later merges, and leaves the volume as it is.
    package func add(_ new: SeedManifest, _ plan: SeedPlan?, untracked: UntrackedFiles?) throws(StellarError) {
        try folders.create("\(id)", "seeds")
        try VolumeFolders.flush(directory)
        let digest = new.digest
        var protected = plan?.protected ?? Set(new.entries.map(\.path))
        // Initial data is not part of the version that brought it.
        if untracked == .once {
            protected.formUnion(new.entries.filter { !$0.isTracked && $0.kind != .directory }.map(\.path))
        }
        try write(protected.flatMap { $0 + [0] }, to: "protected")
        if let plan, digest != applied {
            try write(plan.forced.flatMap { $0 + [0] }, to: "\(digest).forced")
            try write(plan.conflicts.flatMap { $0.path + [0] }, to: "\(digest).decided")
        }
        if let untracked { try write(Array((untracked == .once ? digest : untracked.rawValue).utf8), to: "untracked") }
        try write(new.encoded, to: "\(digest).manifest")
        if plan == nil { try write(Array(digest.utf8), to: "applied") }
    }

    /// Deletes the old seeds that no revision needs, and their files.
    package func prune(keeping digests: Set<String>) throws(StellarError) {
        let store = try tree().store
        let names = try Disk.names(in: directory)
        var unused = Set(names).subtracting(["applied", "protected", "replaced", "untracked"])
        unused.subtract(paths("protected").map { String(decoding: SeedTree.key(displacedAt: $0), as: UTF8.self) })
        var previous: SeedManifest?
        for name in names where name.hasSuffix(".manifest") {
            let digest = String(name.prefix { $0 != "." })
            let age = time(nil) - (store.status(of: Array(name.utf8))?.st_mtim.tv_sec ?? 0)
            guard digests.contains(digest) || digest == applied || age < Self.gracePeriod else { continue }
            unused.subtract([name, "\(digest).forced", "\(digest).decided"])
            guard let kept = manifest(digest) else { continue }
            // Seeds have most files in common, and those of the previous one have been handled.
            for entry in SeedChange.all(from: previous, to: kept).compactMap(\.new) {
                unused.remove(String(decoding: SeedTree.key(entry), as: UTF8.self))
            }
            previous = kept
        }
        for name in unused { unlinkat(store.descriptor, name, 0) }
    }

    /// The directories in ``VolumeFolders/replaced(_:)`` that have been kept for long enough.
    package func expiredReplacements() throws(StellarError) -> [String] {
        let oldest = Self.replacementName(at: time(nil) - Self.replacedLifetime)
        return try Disk.names(in: folders.replaced(id)).filter { $0 < oldest }.map {
            "\(folders.replaced(id))/\($0)"
        }
    }

    /// A time in UTC, such as `2027-01-31T235959Z`.
    private static func replacementName(at seconds: Int) -> String {
        Date(timeIntervalSince1970: Double(seconds)).formatted(.iso8601).replacing(":", with: "")
    }

    /// Gives the seeds to the staged data of a restore, which then counts as a change by the containers.
    package func link(toStaging token: String) throws(StellarError) {
        guard applied != nil else { return }
        try folders.create(".staging", token, "\(id)", "seeds")
        for name in try Disk.names(in: directory) {
            guard Glibc.link("\(directory)/\(name)", "\(folders.staged(id, token: token))/seeds/\(name)") == 0 else {
                throw Disk.failure("copy", "\(directory)/\(name)")
            }
        }
    }

    // MARK: Merging

    /// Merges a seed into the volume. Repeat the call if it is interrupted. A blank volume waits for its first container.
    ///
    /// - Parameter containers: The node's containers.
    /// - Returns: The paths that kept a container's version, or whose other version is gone.
    @discardableResult
    package func apply(
        _ digest: String,
        _ policy: SeedMergePolicy = .keep,
        containers: [ContainerInfo]
    ) throws(StellarError) -> [String] {
        guard applied != digest, try !folders.isBlank(id) else { return [] }
        // After a reset, or the promotion of an old copy, the seed is missing until the next deploy uploads it.
        guard let new = manifest(digest) else { return [] }
        // runc follows a link in the source of a mount each time that it starts the container.
        let mounted = containers.flatMap(folders.sources).filter { $0.isPath(below: folders.data(id)) }
        for entry in new.entries where entry.kind == .link {
            let parts = "\(folders.data(id))/\(entry.displayPath)".pathParts
            guard mounted.contains(where: { $0.pathParts.starts(with: parts) }) else { continue }
            throw StellarError(
                .failedPrecondition,
                "\(entry.displayPath) cannot become a link, because a container mounts it"
            )
        }
        let (tree, protected) = (try tree(), paths("protected"))
        let forced = paths("\(digest).forced").union(policy == .undo ? paths("replaced") : [])
        let changes = SeedChange.all(from: manifest(applied), to: new)
        let decided = paths("\(digest).decided")
        let isRollback = read("\(digest).decided") == nil
        if policy == .deploy, !isRollback {
            let late = changes.first {
                $0.new != nil && !$0.keepsContent && !decided.contains($0.path)
                    && (tree.find($0) == .other || tree.hasJournal($0.path))
            }
            if let path = late?.new?.displayPath {
                throw StellarError(
                    .failedPrecondition,
                    "a container has just changed \(path) in volume \(id); deploy again to choose a version"
                )
            }
        }
        guard let home = OpenDirectory(Array(folders.home(id).utf8)) else {
            throw Disk.failure("open", folders.home(id))
        }
        let savedFiles = "replaced/\(Self.replacementName(at: time(nil)))-\(digest.suffix(6))"
        var replaced: [UInt8] = []
        let isNew = applied == nil && tree.root.names(limit: 1) == []
        var skipped: [String] = []
        for change in changes {
            let path = change.path
            if change.keepsContent || isNew && path.isEmpty {
                guard let parent = tree.root.directory(at: path.parent), let current = parent.status(of: path.name)
                else { continue }
                try tree.setAttributes(change, of: path.name, in: parent, current: current)
                continue
            }
            let found = tree.find(change)
            if found == .new { continue }
            let restores =
                isRollback && change.new == nil && tree.store.status(of: SeedTree.key(displacedAt: path)) != nil
            let isKept = decided.contains(path) || change.new == nil && protected.contains(path) && !restores
            let isAllowed = found != .obstacle && (forced.contains(path) || found == .old && !isKept)
            if isAllowed, found == .other || decided.contains(path) { try tree.save(path, in: home, below: savedFiles) }
            if isAllowed, try tree.apply(change) {
                if restores { try tree.restoreDisplaced(at: path) }
                if change.old != nil || found == .other, change.new != nil { replaced += path + [0] }
            } else if let new = change.new {
                skipped.append(new.displayPath)
            }
        }
        try VolumeFolders.flush(directory)
        try write(replaced, to: "replaced")
        try write(Array(digest.utf8), to: "applied")
        for suffix in ["forced", "decided"] { unlink("\(directory)/\(digest).\(suffix)") }
        return skipped
    }

    // MARK: Files

    private func tree() throws(StellarError) -> SeedTree {
        mkdir(directory, 0o700)
        guard let root = OpenDirectory(Array(folders.data(id).utf8)), let store = OpenDirectory(Array(directory.utf8))
        else {
            throw Disk.failure("open", folders.home(id))
        }
        return SeedTree(root: root, store: store)
    }

    private func manifest(_ digest: String?) -> SeedManifest? {
        digest.flatMap { read("\($0).manifest") }.flatMap(SeedManifest.init(encoded:))
    }

    private func paths(_ name: String) -> Set<SeedManifest.Path> {
        Set((read(name) ?? []).split(separator: 0).map(Array.init))
    }

    private func read(_ name: String) -> [UInt8]? {
        try? FileBytes.read("\(directory)/\(name)", limit: SeedManifest.maximumSize)
    }

    private func write(_ bytes: [UInt8], to name: String) throws(StellarError) {
        let path = "\(directory)/\(name)"
        let file = open("\(path).new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        defer { close(file) }
        guard file >= 0, (try? FileBytes.write(bytes, to: file)) == true, fsync(file) == 0,
            rename("\(path).new", path) == 0
        else {
            throw Disk.failure("write", path)
        }
    }
}

/// Splits a stream into the files of a seed, and stores each one whose hash is right.
package final class SeedWriter: Sendable {
    private struct State: ~Copyable {
        var files: ArraySlice<SeedManifest.Entry>
        var descriptor: CInt = -1
        var written: UInt64 = 0
        var hasher = Digest()
    }

    private let directory: String
    private let state: Mutex<State>
    /// The file that is being received. Each writer has its own, because a finished one may be released after the next began.
    private let partial: String

    fileprivate init(_ files: [SeedManifest.Entry], in directory: String) {
        self.directory = directory
        partial = "\(directory)/partial-\(UInt64.random(in: 0...UInt64.max))"
        state = Mutex(State(files: files[...]))
    }

    deinit {
        state.withLock { _ = close($0.descriptor) }
        unlink(partial)
    }

    /// - Returns: whether all files are complete.
    package func write(_ data: Data) throws -> Bool {
        try state.withLock { state in
            var rest = data[...]
            while let file = state.files.first {
                if state.descriptor < 0 {
                    state.descriptor = open(partial, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
                }
                let part = rest.prefix(Int(file.size - state.written))
                guard state.descriptor >= 0, (try? FileDescriptor(rawValue: state.descriptor).writeAll(part)) != nil
                else {
                    throw Disk.failure("store", file.displayPath)
                }
                state.hasher.update(part)
                state.written += UInt64(part.count)
                rest = rest.dropFirst(part.count)
                guard state.written == file.size else { return false }
                try finish(file, &state)
            }
            return true
        }
    }

    private func finish(_ file: SeedManifest.Entry, _ state: inout State) throws {
        guard state.hasher.finish() == file.content else {
            throw StellarError(
                .aborted,
                "\(file.displayPath) changed during the upload; stop the program that writes it, or use --from-docker"
            )
        }
        let time = timespec(tv_sec: Int(file.modified / 1_000_000_000), tv_nsec: Int(file.modified % 1_000_000_000))
        let path = Array(directory.utf8).appending(name: SeedTree.key(file))
        guard futimens(state.descriptor, [time, time]) == 0, rename(partial, path.cString) == 0 else {
            throw Disk.failure("store", file.displayPath)
        }
        close(exchange(&state.descriptor, with: -1))
        state.written = 0
        state.files.removeFirst()
    }
}

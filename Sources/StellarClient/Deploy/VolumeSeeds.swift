import StellarAPI
package import StellarCompose
package import StellarCore
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import StellarTransfer
import SwiftProtobuf

/// What a deploy does if a mounted file has changed both in the project and in its volume.
///
/// Deleting a file that Git does not track counts as such a conflict. So does replacing or deleting a binary file, once
/// containers have written to its volume.
public enum ConflictResolution: String, Sendable, CaseIterable {
    /// Keep the volume's version of these files, and apply the other local changes.
    case keep
    /// Apply all local changes. The node keeps the files that this replaces for a week.
    case overwrite
    /// Leave the whole volume as it is. The next deploy finds the same conflicts.
    case skip
}

extension UntrackedFiles {
    /// The option of `sctl deploy` that makes this choice for a mount.
    package func flag(for source: String) -> String {
        "--untracked \(source.shellWord)=\(rawValue)"
    }
}

/// Uploads the local files of a project's volumes. Create it, and call `compare` and then `upload`.
struct VolumeSeeds: Sendable {
    /// Gets a mount's source, and the bytes that have been sent of its total.
    typealias Progress = @Sendable (_ source: String, _ sent: UInt64, _ total: UInt64) async -> Void

    /// The volumes that get their data from elsewhere, as in a move from Docker.
    struct Imports: Sendable {
        /// Their untracked local files are local data.
        var volumes: Set<VolumeID> = []
        /// Those that are copies of the local files, which therefore only become their base.
        var adopted: Set<VolumeID> = []
    }

    struct Seed {
        var id: VolumeID
        var source: String
        var local: LocalSeed
        var git: GitListing?
        var untracked: UntrackedFiles?
        var requested: [SeedManifest.Path]
        var isMountedWritable: Bool
        var manifest = SeedManifest([])
        var digest = ""
        /// nil if there is nothing to upload.
        var action: VolumeSeedAction?
        var isNew = true
        /// Whether the volume's node is offline, so that the seed must wait in the cluster.
        var isOffline: Bool = false

        func selection(from base: SeedBase, _ choice: UntrackedFiles?) -> SeedSelection {
            SeedSelection(local, git: git, base: base, choice: choice, requested: requested)
        }

        mutating func plan(_ action: VolumeSeedAction, of selection: SeedSelection) {
            self.action = action
            manifest = selection.manifest
            digest = manifest.digest
        }

        func name(of path: String) -> String {
            local.isFile ? source : source.appending(inner: path)
        }

        /// Such as `./data/a, ./data/b, ./data/c and 4 more`.
        func list(_ files: [SeedManifest.Entry]) -> String {
            files.prefix(3).map { name(of: $0.displayPath) }.joined(separator: ", ")
                + (files.count > 3 ? " and \(files.count - 3) more" : "")
        }

        func flag(_ choice: UntrackedFiles) -> String { choice.flag(for: source) }
    }

    private static let chunkSize = 256 << 10

    private var seeds: [Seed] = []
    /// A site may be offline for days, and is never left out for that.
    private let isOfSite: Bool

    var isEmpty: Bool { seeds.isEmpty }

    /// Reads the files. Blocking.
    ///
    /// - Parameters:
    ///   - untracked: The user's choices, by the paths of their mounts. A path inside a mount can only be sent once.
    ///   - cacheDirectory: Where to remember the hashes of large directories.
    init(_ project: ComposeProject, untracked: [String: UntrackedFiles], cacheDirectory: String? = nil) throws {
        isOfSite = project.app.site != nil
        func absolute(_ path: String) -> String { LexicalPath.absolute(path, in: project.directory) }
        // An exported app names seeds that the cluster has, and may be deployed from any directory.
        let volumes = project.app.seededVolumes.filter(\.value.seed.isEmpty)
        var requested: [VolumeID: [SeedManifest.Path]] = [:]
        for (name, choice) in untracked.sorted(by: { $0.key < $1.key }) {
            func invalid(_ problem: String) -> StellarError {
                StellarError(.invalidArgument, "--untracked: \(name) \(problem)")
            }
            let path = absolute(name)
            let around = volumes.mapValues { absolute($0.source) }.filter { path.isPath(atOrBelow: $0.value) }
            guard let (id, top) = around.max(by: { $0.value.count < $1.value.count }) else {
                let known = volumes.map(\.value.source).sorted().joined(separator: ", ").nonEmpty ?? "none"
                throw invalid("is not in a writable mount; the project has: \(known)")
            }
            guard path != top else { continue }
            guard choice == .once else {
                throw invalid(
                    "is only a part of a mount, so the choice must be once. To use \"\(choice)\", give it its own mount"
                )
            }
            guard access(path, F_OK) == 0 else { throw invalid("does not exist") }
            requested[id, default: []].append(Array(path.path(inside: top).utf8))
        }
        let writable: Set<String> = Set(project.app.services.flatMap(\.volumes).filter { !$0.readOnly }.map(\.name))
        for (id, volume) in volumes.sorted(by: { $0.key < $1.key }) {
            let path = try project.localPath(of: volume)
            let local = LocalSeed(
                path: path,
                fileName: volume.subpath.nonEmpty,
                mountPoints: project.volumes(inside: volume).mapValues { $0.isFile ? .file : .directory },
                cacheDirectory: cacheDirectory
            )
            let git = try GitListing(path: path, isFile: volume.isFile, project: project.directory.realPath)
            let choice = untracked.first { absolute($0.key) == absolute(volume.source) }?.value
            seeds.append(
                Seed(
                    id: id,
                    source: volume.source,
                    local: local,
                    git: git,
                    untracked: choice,
                    requested: requested[id] ?? [],
                    isMountedWritable: writable.contains(volume.name)
                )
            )
        }
    }

    /// Returns `app` with these seeds in its volumes.
    func applied(to app: App) -> App {
        var app = app
        for (number, service) in app.services.enumerated() {
            for (index, volume) in service.volumes.enumerated() where !volume.source.isEmpty {
                app.services[number].volumes[index].seed =
                    seeds.first { $0.id.name == volume.name }?.digest ?? volume.seed
            }
        }
        return app
    }

    /// Decides what to do with each volume. Changes nothing in the cluster.
    mutating func compare(
        _ api: APIClient,
        over deployed: App?,
        imports: Imports,
        prompts: inout DeployQuestions
    ) async throws {
        guard let app = seeds.first?.id.app else { return }
        let existing = try await api.volumeIDs(of: app)
        let deployed = deployed?.seededVolumes ?? [:]
        for index in seeds.indices {
            var seed = seeds[index]
            defer { seeds[index] = seed }
            seed.digest = deployed[seed.id]?.seed ?? ""
            seed.isNew = !existing.contains(seed.id) && !imports.adopted.contains(seed.id)
            if imports.volumes.contains(seed.id) { seed.untracked = seed.untracked ?? .never }
            guard !imports.adopted.contains(seed.id) else {
                seed.plan(.adopt, of: seed.selection(from: SeedBase(), .once))
                continue
            }
            var base = SeedBase()
            // The rest of the app can be deployed without the node, unless that would leave out a change to the source.
            func isSourceUnchanged() -> Bool {
                let source = seed.selection(from: SeedBase(), seed.untracked ?? base.untracked).manifest
                return source.entries.allSatisfy { $0.kind == .directory }
                    || [source.digest, seed.local.manifest.digest].contains(seed.digest)
            }
            do {
                if !seed.isNew {
                    base = try await api.seedBase(of: seed.id, deployed: seed.digest, acceptsOffline: isOfSite)
                }
            } catch let error as RPCError where error.code == .unavailable {
                guard isSourceUnchanged() else { throw error }
                await prompts.warn("\(seed.source) stays as it is in the cluster: \(error.message)")
                continue
            }
            if base.isOffline, !seed.digest.isEmpty, isSourceUnchanged() { continue }
            seed.isOffline = base.isOffline
            try await Self.compare(&seed, with: base, api, prompts: &prompts)
        }
    }

    private static func compare(
        _ seed: inout Seed,
        with base: SeedBase,
        _ api: APIClient,
        prompts: inout DeployQuestions
    ) async throws {
        let current = seed.digest
        let selection = try await select(for: &seed, from: base, prompts: &prompts)
        let lacksFile = seed.local.isFile && !selection.manifest.entries.contains { $0.kind == .file }
        // A file that came from Docker or from a backup is in the volume, but not in its seed.
        if lacksFile, !base.isWritten || base.manifest?.entries.contains(where: { $0.kind == .file }) == true {
            throw StellarError(.invalidArgument, "\(seed.source) does not exist; create it, or remove the mount")
        }
        seed.plan(.upload, of: selection)
        if seed.isMountedWritable, !base.isWritten, seed.untracked != .never, seed.manifest.size > 0 {
            await prompts.advise("If the app never writes to \(seed.source), add :ro, so that it needs no volume")
        }
        guard !seed.isNew, !seed.isOffline else { return prompts.addUpload(of: seed.manifest.size, from: seed.source) }
        if let old = base.manifest, old.digest == seed.digest {
            let tracksSameFiles = old.entries.map(\.isTracked) == seed.manifest.entries.map(\.isTracked)
            if tracksSameFiles, seed.untracked == base.untracked { seed.action = nil }
            return
        }
        guard let changes = try await send(seed, .compare, api) else { return }
        prompts.addUpload(of: changes.size, from: seed.source)
        guard changes.conflicts > 0 else {
            guard changes.written > 0 || changes.deleted > 0 else { return }
            return await prompts.note(
                "Files in \(seed.source): \(changes.written) changed or new, \(changes.deleted) deleted"
            )
        }
        switch try await prompts.resolve(conflicts: changes.sentences(naming: seed.name), in: seed.source) {
        case .skip:
            seed.action = nil
            seed.digest = current
        case .keep:
            try checkMixesNoDatabase(seed, base: base, keeping: changes.changedOnBothSides + changes.binary)
            seed.action = .keep
        case .overwrite:
            seed.action = .overwrite
            await prompts.warn(
                "overwriting these files. To get them back within a week: \(Remedy("volumes", "export", seed.id, "--replaced")) > files.tar"
            )
        }
    }

    /// Chooses the files to send, and asks about the untracked ones if the cluster has no answer.
    private static func select(
        for seed: inout Seed,
        from base: SeedBase,
        prompts: inout DeployQuestions
    ) async throws -> SeedSelection {
        // The remembered answer is about data. Without Git, it would apply to the source too.
        let lacksGit = seed.git == nil && base.manifest?.entries.contains(where: \.isTracked) == true
        seed.untracked = seed.untracked ?? (lacksGit ? nil : base.untracked)
        var selection = seed.selection(from: base, seed.untracked)
        let reason = seed.git == nil ? "are not in a Git repository" : "Git does not track"
        if seed.untracked == nil, !selection.skipped.isEmpty {
            let subject = base.isWritten ? "the app writes to \(seed.source), and your copy" : seed.source
            let situation =
                seed.local.isFile
                ? "\(seed.source) is new or has changed, and it is not in Git"
                : "\(subject) has new or changed files that \(reason): \(seed.list(selection.skipped))"
            seed.untracked = try await prompts.chooseUntracked(in: seed.source, situation: situation)
            selection = seed.selection(from: base, seed.untracked)
        } else {
            let groups = Dictionary(grouping: selection.skipped) { seed.git?.ignores($0.path) == true }
            if let ignored = groups[true] { await prompts.advise("Skipped local data: \(seed.list(ignored))") }
            // A text file that was sent before is more likely to be configuration than data.
            let sent = base.manifest?.entriesByPath ?? [:]
            if let edited = groups[true]?.first(where: {
                sent[$0.path]?.size ?? 0 > 0 && !isBinary(file: seed.local.open($0))
            }) {
                let name = seed.name(of: edited.displayPath)
                await prompts.warn(
                    "\(name) has changed since it was deployed. To send it again: \(UntrackedFiles.once.flag(for: name))"
                )
            }
            if let others = groups[false] {
                let advice = seed.git == nil ? "name each file or directory in --untracked PATH=once" : "run git add"
                await prompts.warn(
                    "skipped local files that \(reason): \(seed.list(others)). To deploy them, \(advice)"
                )
            }
        }
        if let ignored = selection.sentIgnored.nonEmpty {
            await prompts.advise("Including files that Git ignores: \(seed.list(ignored))")
        }
        if let kept = selection.retained.filter({ !$0.isPlaceholder && ($0.isTracked || seed.untracked != .never) })
            .nonEmpty
        {
            await prompts.warn("this checkout lacks files that stay in the cluster: \(seed.list(kept))")
        }
        let tracked = (seed.git?.tracked ?? []).filter { !Clutter.placeholders.contains($0.name) }
        for path in seed.local.unreadable
        where seed.untracked != .never || tracked.contains(where: { $0.isAtOrBelow(path) }) {
            let name = seed.name(of: String(decoding: path, as: UTF8.self))
            let advice = "If it is local data, add \(seed.flag(.never)). To move it from Docker, add --from-docker"
            guard !seed.isNew else { throw StellarError(.permissionDenied, "cannot read \(name). \(advice)") }
            await prompts.warn("cannot read \(name), so local changes to it are not deployed")
            break
        }
        return selection
    }

    /// Throws if some of the changed binary files would be sent, and others would not.
    private static func checkMixesNoDatabase(_ seed: Seed, base: SeedBase, keeping kept: [String]) throws {
        let old = base.manifest?.entriesByPath ?? [:]
        let binary = seed.manifest.entries.filter {
            $0.kind == .file && !$0.hasContent(of: old[$0.path]) && isBinary(file: seed.local.open($0))
        }.map(\.displayPath)
        guard binary.contains(where: kept.contains), !binary.allSatisfy(kept.contains) else { return }
        throw StellarError(
            .aborted,
            "this would send some of the changed binary files in \(seed.source), but not all. They may be a database, "
                + "which that would corrupt. Deploy with --on-conflict skip, "
                + "or first replace the conflicting local files with the cluster's (see: \(Remedy("cp")))"
        )
    }

    var createsVolumes: Bool { seeds.contains(where: \.isNew) }

    /// Creates the new volumes on the `nodes` of their replicas, and uploads the seeds.
    ///
    /// - Parameter onConflict: The user's choice for conflicts that only an offline node can find.
    /// - Returns: The seeds that wait in the cluster for an offline node.
    func upload(
        for app: App,
        on nodes: [ContainerID: String],
        onConflict: ConflictResolution?,
        _ api: APIClient,
        progress: @escaping Progress
    ) async throws -> [ApplicationStoredSeed] {
        var seeds: [Seed] = seeds
        for (index, seed) in seeds.enumerated() where seed.isNew {
            let node = app.node(for: seed.id, among: nodes) ?? ""
            do {
                _ = try await api.volumes.create(.with { ($0.name, $0.node) = ("\(seed.id)", node) })
            } catch let error as RPCError where error.code == .unavailable && isOfSite {
                seeds[index].isOffline = true
            }
        }
        var stored: [ApplicationStoredSeed] = []
        for seed in seeds {
            guard let action = seed.action else { continue }
            if seed.isOffline {
                stored.append(try await seed.store(onConflict: onConflict, api, progress: progress))
            } else {
                _ = try await Self.send(seed, action, api, progress: progress)
            }
        }
        return stored
    }

    /// - Returns: nil if the node has compared nothing.
    private static func send(
        _ seed: Seed,
        _ action: VolumeSeedAction,
        _ api: APIClient,
        progress: Progress = { _, _, _ in }
    ) async throws -> VolumeSeedChanges? {
        let (entries, manifest) = (seed.manifest.entries, seed.manifest.encoded)
        let local = seed.local.manifest.entriesByPath
        var first = VolumeSeedRequest()
        (first.start.name, first.start.digest) = ("\(seed.id)", seed.digest)
        (first.start.manifestSize, first.start.action) = (UInt64(manifest.count), action)
        first.start.untracked = seed.untracked?.rawValue ?? ""
        return try await api.volumes.seed { call in
            // If a send fails, the call has ended, and its responses have the reason.
            try? await call.send(first)
            var changes: VolumeSeedChanges?
            var sent: UInt64 = 0
            for try await response in call.responses {
                if response.hasChanges { changes = response.changes }
                for start in stride(from: 0, to: response.needsManifest ? manifest.count : 0, by: chunkSize) {
                    try? await call.send(.with { $0.data = Data(manifest[start...].prefix(chunkSize)) })
                }
                let files = response.files.map(Int.init).filter(entries.indices.contains).map { entries[$0] }
                // The other entries come from the node, which must not choose what is read here.
                if let other = files.first(where: { $0.size > 0 && !$0.hasContent(of: local[$0.path]) }) {
                    throw StellarError(
                        .aborted,
                        "another deploy has just changed \(seed.name(of: other.displayPath)); try again"
                    )
                }
                try await read(files, of: seed) { data in
                    sent += UInt64(data.count)
                    await progress(seed.source, sent, changes?.size ?? 0)
                    return (try? await call.send(.with { $0.data = data })) != nil
                }
            }
            return changes
        }
    }

    /// Passes the content of the files to `body` in chunks, until that returns false.
    private static func read(_ files: [SeedManifest.Entry], of seed: Seed, _ body: (Data) async -> Bool) async throws {
        var (chunk, length) = ([UInt8](repeating: 0, count: chunkSize), 0)
        for file in files where file.size > 0 {
            let descriptor = seed.local.open(file)
            defer { close(descriptor) }
            var remaining = Int(file.size)
            while remaining > 0 {
                let count = chunk.withUnsafeMutableBytes {
                    StellarPlatform.read(
                        descriptor,
                        $0.baseAddress?.advanced(by: length),
                        min(remaining, chunkSize - length)
                    )
                }
                guard count > 0 else {
                    throw StellarError(
                        .aborted,
                        "\(file.displayPath) in \(seed.source) changed during the upload; try again"
                    )
                }
                (remaining, length) = (remaining - count, (length + count) % chunkSize)
                if length == 0, await !body(Data(chunk)) { return }
            }
        }
        if length > 0 { _ = await body(Data(chunk[..<length])) }
    }
}

extension String {
    /// This path of a mount, followed by a relative path inside it.
    func appending(inner path: String) -> String { path.isEmpty || hasSuffix("/") ? self + path : "\(self)/\(path)" }
}

extension VolumeSeedChanges {
    fileprivate func sentences(naming name: (String) -> String) -> [String] {
        var lines = changedOnBothSides.map { "\(name($0)) has changed both here and in the cluster" }
        lines += missingLocally.map { "\(name($0)) was deleted here, but the app may still need it" }
        lines += binary.map {
            "\(name($0)) has changed here, but it is a binary file and may be part of the app's data"
        }
        return lines + (conflicts > lines.count ? ["\(name("")) has \(conflicts) such conflicts in all"] : [])
    }
}

extension ComposeProject {
    /// The volumes whose sources are inside that of `outer`, by their paths relative to it.
    package func volumes(inside outer: Volume) -> [String: Volume] {
        let top = LexicalPath.absolute(outer.source, in: directory)
        // A large read-only directory has no extra mounts, so only a volume that is mounted beside it counts.
        let beside: [Volume] = app.services.indices.flatMap { index -> [Volume] in
            let mounts: [Volume] = app.services[index].volumes
            return mounts.contains { $0.name == outer.name } ? mounts.filter { !$0.source.isEmpty } : []
        }
        return beside.reduce(into: [:]) { inside, volume in
            let path = LexicalPath.absolute(volume.source, in: directory)
            guard path.isPath(below: top) else { return }
            inside[path.path(inside: top)] = volume
        }
    }
}

extension App {
    /// The node of the replicas that a volume must be with; nil if none of them runs.
    package func node(for volume: VolumeID, among nodes: [ContainerID: String]) -> String? {
        if let replica = volume.replica { return nodes[replica] }
        return nodes.filter { isVolume(volume, tiedTo: $0.key) }.min { $0.key < $1.key }?.value
    }
}

extension LocalSeed {
    /// Reads the files. If there are many, their hashes are remembered in `cacheDirectory`.
    init(path: String, fileName: String?, mountPoints: [String: SeedManifest.Kind], cacheDirectory: String?) {
        let cache = cacheDirectory.map { "\($0)/\(fingerprint(of: path))" }
        let known = cache.flatMap { try? FileBytes.read($0, limit: SeedManifest.maximumSize) }
        self.init(
            path: path,
            fileName: fileName,
            mountPoints: mountPoints,
            cache: known.flatMap(SeedManifest.init(encoded:))
        )
        guard let cache, let cacheDirectory, manifest.entries.reduce(0, { $0 + max($1.size, 4096) }) > 16 << 20 else {
            return
        }
        try? FileManager.default.createDirectory(
            atPath: cacheDirectory,
            withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700]
        )
        _ = FileManager.default.createFile(atPath: cache, contents: Data(manifest.encoded))
    }
}

extension APIClient {
    /// - Parameter deployed: The seed that the deployed app names.
    /// - Throws: `RPCError` with Unavailable if the volume's node is down, unless `acceptsOffline` is set.
    func seedBase(of volume: VolumeID, deployed: String, acceptsOffline: Bool = false) async throws -> SeedBase {
        var request = VolumeSeedRequest()
        request.start.acceptsOffline = acceptsOffline
        request.start.name = "\(volume)"
        request.start.digest = deployed
        request.start.action = .describe
        return try await volumes.seed { call in
            try? await call.send(request)
            var state: VolumeSeedState?
            var bytes: [UInt8] = []
            for try await response in call.responses {
                guard bytes.count <= SeedManifest.maximumSize else { break }
                if response.hasState { state = response.state }
                bytes += response.manifest
            }
            guard let state else { throw RPCError(.unavailable, "the node of volume \(volume) did not describe it") }
            var base = SeedBase()
            base.manifest = state.offline ? nil : SeedManifest(encoded: bytes)
            base.isOffline = state.offline
            base.isWritten = state.written
            base.untracked = [.never, .always].first { $0.rawValue == state.untracked }
            return base
        }
    }
}

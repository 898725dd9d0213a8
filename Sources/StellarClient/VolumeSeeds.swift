package import StellarAPI
package import StellarCompose
package import StellarCore
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import StellarVolumeSync
import SwiftProtobuf

/// What a deploy does if a mounted file has changed both in the project and in its volume.
///
/// A file that was deleted from the project counts as such a conflict if containers write to its volume.
public enum ConflictResolution: String, Sendable, CaseIterable {
    /// Keep the volume's version of these files, and apply the other local changes.
    case keep
    /// Apply all local changes.
    case overwrite
    /// Leave the whole volume as it is. The next deploy finds the same conflicts.
    case skip
}

/// Uploads the local files of a project's volumes. Create it, and call ``compare(_:imported:note:resolve:)`` and then
/// ``upload(for:_:progress:)``.
package struct VolumeSeeds: Sendable {
    /// Gets a volume's source, and the bytes that have been sent of its total.
    package typealias Progress = @Sendable (_ source: String, _ sent: UInt64, _ total: UInt64) async -> Void

    private struct Seed {
        var id: VolumeID
        var source: String
        var local: LocalSeed
        var digest: String
        /// nil if there is nothing to upload.
        var action: VolumeSeedAction? = .upload
        var isNew = true

        /// - Parameter current: the seed of the deployed app.
        mutating func resolve(_ changes: VolumeSeedChanges, by choice: ConflictResolution, current: String) throws {
            switch choice {
            case .skip: (action, digest) = (nil, current)
            case .overwrite: action = .overwrite
            case .keep where changes.written > 0 && changes.changedOnBothSides.contains(where: local.isBinary):
                throw StellarError(
                    .aborted,
                    "\(source) may be a database, which a mix of two versions would corrupt. Deploy with --on-conflict skip, "
                        + "or first replace the conflicting local files with the cluster's (see: sctl cp)"
                )
            case .keep: action = .keep
            }
        }
    }

    private static let chunkSize = 256 << 10

    private var seeds: [Seed] = []

    package var isEmpty: Bool { seeds.isEmpty }

    /// Reads the files. Blocking.
    ///
    /// - Parameter cacheDirectory: Where to remember the hashes of large directories.
    package init(_ project: ComposeProject, cacheDirectory: String? = nil) throws(ComposeError) {
        let volumes = project.app.seededVolumes
        // An exported app names seeds that the cluster has, and may be deployed from any directory.
        for (id, volume) in volumes.sorted(by: { $0.key < $1.key }) where volume.seed.isEmpty {
            let path = try project.localPath(of: volume)
            let cache = cacheDirectory.map { "\($0)/\(fingerprint(of: path))" }
            let local = LocalSeed(
                path: path,
                fileName: volume.subpath.nonEmpty,
                mountPoints: project.volumes(inside: volume).mapValues { $0.isFile ? .file : .directory },
                cache: cache.flatMap { try? FileBytes.read($0, limit: SeedManifest.maximumSize) }.flatMap(
                    SeedManifest.init(encoded:)
                )
            )
            if let cache, let cacheDirectory, local.manifest.entries.reduce(0, { $0 + max($1.size, 4096) }) > 16 << 20 {
                try? FileManager.default.createDirectory(
                    atPath: cacheDirectory,
                    withIntermediateDirectories: true,
                    attributes: [.posixPermissions: 0o700]
                )
                _ = FileManager.default.createFile(atPath: cache, contents: Data(local.manifest.encoded))
            }
            seeds.append(Seed(id: id, source: volume.source, local: local, digest: local.manifest.digest))
        }
    }

    /// Returns `app` with these seeds in its volumes.
    package func applied(to app: App) -> App {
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
    ///
    /// - Parameters:
    ///   - imported: The volumes that have just been copied from Docker. The local files only become their base.
    ///   - resolve: Gets the sentences that describe one volume's conflicts.
    package mutating func compare(
        _ api: APIClient,
        imported: Set<VolumeID> = [],
        note: (String) async -> Void,
        resolve: (_ source: String, _ conflicts: [String]) throws -> ConflictResolution
    ) async throws {
        guard let app = seeds.first?.id.app else { return }
        let existing = try await api.volumeSummaries(of: app)
        let deployed = try await api.deployedApp(app)?.seededVolumes ?? [:]
        for index in seeds.indices {
            var seed = seeds[index]
            defer { seeds[index] = seed }
            let (roles, current) = (existing.filter { $0.id == seed.id }.map(\.role), deployed[seed.id]?.seed ?? "")
            seed.isNew = roles.isEmpty && !imported.contains(seed.id)
            if imported.contains(seed.id) {
                seed.action = .adopt
                continue
            }
            if let path = seed.local.unreadable.first {
                let advice = "run sctl as a user who can, or add --from-docker if it is Docker's data"
                guard !seed.isNew else { throw StellarError(.permissionDenied, "cannot read \(path); \(advice)") }
                await note("warning: cannot read \(path), so local changes to it are not deployed")
            }
            guard !seed.isNew else { continue }
            if seed.local.isEmpty || seed.digest == current && !roles.contains(.primary) {
                if seed.digest != current {
                    await note("\(seed.source) has nothing to upload, so volume \(seed.id) stays as it is")
                }
                (seed.action, seed.digest) = (nil, current)
            } else if let changes = try await Self.send(seed, .compare, api) {
                if let path = seed.local.unreadable.first, changes.deleted > 0 {
                    throw StellarError(.permissionDenied, "cannot read \(path); run sctl as a user who can")
                }
                if changes.conflicts > 0 {
                    let choice = try resolve(seed.source, changes.conflicts(in: seed.source, isFile: seed.local.isFile))
                    try seed.resolve(changes, by: choice, current: current)
                } else if changes.written > 0 || changes.deleted > 0 {
                    await note("Files in \(seed.source): \(changes.written) changed or new, \(changes.deleted) deleted")
                }
            } else {
                seed.action = nil
            }
        }
    }

    /// Checks the deploy, creates the new volumes where it would place their services, and uploads the seeds.
    package func upload(for request: ApplicationCreateRequest, _ api: APIClient, progress: Progress) async throws {
        if seeds.contains(where: \.isNew) {
            let (app, nodes) = (try App(request: request), try await api.plannedNodes(for: request))
            for seed in seeds where seed.isNew {
                let node = app.node(for: seed.id, among: nodes) ?? ""
                _ = try await api.volumes.create(.with { ($0.name, $0.node) = ("\(seed.id)", node) })
            }
        }
        for seed in seeds {
            if let action = seed.action { _ = try await Self.send(seed, action, api, progress: progress) }
        }
    }

    /// - Returns: nil if the volume has this seed already.
    private static func send(
        _ seed: Seed,
        _ action: VolumeSeedAction,
        _ api: APIClient,
        progress: Progress = { _, _, _ in }
    ) async throws -> VolumeSeedChanges? {
        let (entries, manifest) = (seed.local.manifest.entries, seed.local.manifest.encoded)
        var first = VolumeSeedRequest()
        (first.start.name, first.start.digest) = ("\(seed.id)", seed.digest)
        (first.start.manifestSize, first.start.action) = (UInt64(manifest.count), action)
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

extension VolumeSeedChanges {
    fileprivate func conflicts(in source: String, isFile: Bool) -> [String] {
        func name(_ path: String) -> String { isFile ? source : source + (source.hasSuffix("/") ? "" : "/") + path }
        let lines =
            changedOnBothSides.map { "\(name($0)) has changed both here and in the cluster" }
            + missingLocally.map { "\(name($0)) was deleted here, but the app may still need it" }
        return lines + (conflicts > lines.count ? ["\(source) has \(conflicts) such conflicts in all"] : [])
    }
}

extension ComposeProject {
    /// The volumes whose sources are inside that of `outer`, by their paths relative to it.
    package func volumes(inside outer: Volume) -> [String: Volume] {
        let top = LexicalPath.absolute(outer.source, in: directory)
        return app.seededVolumes.values.reduce(into: [:]) { inside, volume in
            let path = LexicalPath.absolute(volume.source, in: directory)
            // A large read-only directory has no extra mounts.
            let isMounted = app.services.contains {
                Set($0.volumes.map(\.name)).isSuperset(of: [outer.name, volume.name])
            }
            guard path.isPath(below: top), isMounted else { return }
            inside[path.pathParts.dropFirst(top.pathParts.count).joined(separator: "/")] = volume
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

extension APIClient {
    package func deployedApp(_ name: String) async throws -> App? {
        do {
            return try await application.get(name).definition.decodedSpec
        } catch let error as RPCError where error.code == .notFound {
            return nil
        }
    }

    /// Checks a deploy, and returns the nodes that it would give the replicas.
    package func plannedNodes(for request: ApplicationCreateRequest) async throws -> [ContainerID: String] {
        var request = request
        request.secrets = request.secrets.mapValues { _ in .init() }
        return try await application.plan(.with { $0.create = request }).steps.reduce(into: [:]) { nodes, step in
            if let replica = ContainerID(step.slot), step.action != "remove" { nodes[replica] = step.node }
        }
    }
}

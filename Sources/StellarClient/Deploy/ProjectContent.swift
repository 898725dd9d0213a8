import StellarAPI
import StellarCompose
import StellarCore
import StellarPlatform
import StellarRPC
import StellarTransfer
import SwiftProtobuf

/// Deploys a project's read-only mounts. Small ones are part of the request, and large ones are pushed as images.
struct ProjectContent: Sendable {
    /// The app label that lists the directories of read-only mounts with files that Git ignores, separated by colons.
    static let untrackedLabel = "stellar.untracked-content"
    private static let maximumLabelBytes = 2000
    /// Directories that running the project leaves in its source, and that no app needs.
    private static let caches: Set = ["__pycache__", ".pytest_cache", ".mypy_cache", ".ruff_cache"]

    /// Reads a source once, however many services mount it in the same way.
    private struct Scans {
        let cacheDirectory: String?
        var results: [String: [[String: SeedManifest.Kind]: LocalSeed]] = [:]

        mutating func files(at path: String, isFile: Bool, mountPoints: [String: SeedManifest.Kind]) -> LocalSeed {
            if let known = results[path]?[mountPoints] { return known }
            let name = isFile ? Mount.contentName : nil
            let files = LocalSeed(path: path, fileName: name, mountPoints: mountPoints, cacheDirectory: cacheDirectory)
            results[path, default: [:]][mountPoints] = files
            return files
        }
    }

    /// The files that must be pushed, by the provisional name of their image.
    private var pending: [ImageReference: (source: String, files: LocalSeed, hasBase: Bool)] = [:]

    init() {}

    var isEmpty: Bool { pending.isEmpty }

    /// Whether the project has read-only mounts.
    static func isNeeded(for project: ComposeProject) -> Bool {
        !project.document.contentMounts.isEmpty
            || project.app.services.flatMap(\.mounts).contains { $0.contentPath != nil }
    }

    /// Reads the files, and names their images in the project's app. Changes nothing in the cluster.
    ///
    /// - Parameter isImported: Whether a service's mount becomes a volume, because its files come from elsewhere.
    init(
        preparing project: inout ComposeProject,
        over deployed: App?,
        _ api: APIClient,
        isImported: (Volume, Service) -> Bool,
        cacheDirectory: String?,
        prompts: inout DeployQuestions
    ) async throws {
        // A login with the deploy role may have chosen the deployed files, which must not gain privileges unasked.
        let gainsPrivileges = !project.app.privileges.isSubset(of: deployed?.privileges ?? [])
        var sources: Set<String> = []
        for mount in project.document.contentMounts {
            guard let index = project.app.services.firstIndex(where: { $0.name == mount.service }) else { continue }
            let service = project.app.services[index]
            let isMoving: Bool = isImported(mount.volume, service)
            if !service.isGlobal,
                try await Self.hasOtherData(mount.volume, of: project, deployed: deployed, api) || isMoving
            {
                if gainsPrivileges, !isMoving {
                    prompts.add(
                        .newPrivileges,
                        of: mount.volume.source,
                        "the app gains privileges, and the cluster's \(mount.volume.source) may differ from yours"
                    )
                }
                project.app.services[index].replaceMount(with: mount.volume)
                await prompts.advise(
                    "\(mount.volume.source) is stored in a volume, so \(service.name) must stay on one node"
                )
            } else {
                sources.insert(mount.volume.source)
            }
        }
        var scans = Scans(cacheDirectory: cacheDirectory)
        let areas = try sources.sorted().flatMap {
            try Self.ignoredAreas(in: $0, of: project, scans: &scans)
        }
        try await Self.checkCheckout(
            of: project,
            sources: sources,
            ignoredAreas: areas,
            against: deployed,
            prompts: &prompts
        )
        // In a deploy of some services, the label has the directories of the others.
        let others = (project.app.labels[Self.untrackedLabel] ?? "").split(separator: ":").map(String.init)
            .filter { !sources.contains(where: $0.isPath(atOrBelow:)) }
        var room = Self.maximumLabelBytes
        project.app.labels[Self.untrackedLabel] =
            (areas + others).prefix { area in
                room -= area.utf8.count + 1
                return room >= 0
            }.joined(separator: ":").nonEmpty
        try await nameImages(in: &project, deployed: gainsPrivileges ? nil : deployed, api, scans: &scans)
        for (source, files, _) in pending.values { prompts.addUpload(of: files.manifest.size, from: source) }
    }

    /// Whether the app has a read-only volume for the mount, with files that the project cannot provide.
    private static func hasOtherData(
        _ volume: Volume,
        of project: ComposeProject,
        deployed: App?,
        _ api: APIClient
    ) async throws -> Bool {
        let old = deployed?.services.flatMap(\.volumes).first { $0.name == volume.name && $0.readOnly }
        let id = VolumeID(app: project.app.name, name: volume.name)
        // An app that was removed has left its volumes.
        let left = deployed == nil ? try await api.volumeIDs(of: id.app) : []
        guard old != nil || left.contains(id) else { return false }
        guard let base = try? await api.seedBase(of: id, deployed: old?.seed ?? "") else { return true }
        let path = try project.localPath(of: volume)
        return base.isWritten || base.untracked == .never
            || !volume.isFile
                && base.manifest?.entries.contains { access("\(path)/\($0.displayPath)", F_OK) != 0 } == true
    }

    /// The directories of a mount that have files which a fresh clone would lack, such as `./public/build`.
    private static func ignoredAreas(
        in source: String,
        of project: ComposeProject,
        scans: inout Scans
    ) throws -> [String] {
        let (path, isFile) = try project.localPath(of: source)
        guard !isFile, let cloned = try GitListing.cloned(in: path, project: project.directory.realPath) else {
            return []
        }
        let files = scans.files(at: path, isFile: false, mountPoints: [:])
        return UntrackedAreas(in: files.manifest, tracked: cloned).directories.map {
            source.appending(inner: String(decoding: $0, as: UTF8.self))
        }.filter { !$0.contains(":") && !caches.contains($0.pathParts.last ?? "") }.sorted()
    }

    /// Asks before a checkout deletes content that it only lacks, such as the output of a build that has not run.
    private static func checkCheckout(
        of project: ComposeProject,
        sources: Set<String>,
        ignoredAreas: [String],
        against deployed: App?,
        prompts: inout DeployQuestions
    ) async throws {
        let recorded = (deployed?.labels[untrackedLabel] ?? "").split(separator: ":").map(String.init)
        var missing = Set(recorded).subtracting(ignoredAreas).filter { sources.contains(where: $0.isPath(atOrBelow:)) }
        for mount in project.document.contentMounts where sources.contains(mount.volume.source) {
            let kind = try project.document.reader.kind(of: project.localPath(of: mount.volume))
            let versions = [deployed, project.app].map {
                $0?.service(named: mount.service)?.content(at: mount.volume.destination)
            }
            if kind == nil || kind == .emptyDirectory, versions[0] != nil, versions[0] != versions[1] {
                missing.insert(mount.volume.source)
            }
        }
        guard !missing.isEmpty else { return }
        let paths = missing.sorted().joined(separator: ", ")
        prompts.add(
            .removedFiles,
            of: project.app.name,
            "this deploy would remove files from \(paths) that this checkout lacks. If they are build output or submodules, build or fetch them first"
        )
    }

    private mutating func nameImages(
        in project: inout ComposeProject,
        deployed: App?,
        _ api: APIClient,
        scans: inout Scans
    ) async throws {
        // Another checkout has other modification times, so its image would replace the containers for nothing.
        var current = deployed?.services.flatMap(\.mounts).compactMap(\.contentImage) ?? []
        if !current.isEmpty {
            let stored = try await api.images.list(.init()).images.filter { !$0.nodes.isEmpty }
            current.removeAll { image in !stored.contains { $0.digest == image.digest } }
        }
        for (number, service) in project.app.services.enumerated() {
            for (index, mount) in service.mounts.enumerated() {
                guard let source = mount.contentPath else { continue }
                let (path, isFile) = try project.localPath(of: source)
                let points = project.mountPoints(of: service, below: mount.destination, in: path)
                let files = scans.files(at: path, isFile: isFile, mountPoints: points)
                if let unreadable = files.unreadable.first {
                    let name = isFile ? source : source.appending(inner: String(decoding: unreadable, as: UTF8.self))
                    throw StellarError(.permissionDenied, "cannot read \(name); run sctl as a user who can")
                }
                let digest = files.manifest.contentDigest
                let name = "\(Name.suggestion(for: "files-\(source)")):\(digest.suffix(32))"
                guard access(path, F_OK) == 0, let tag = ImageReference(name)?.pushed(for: project.app.name) else {
                    throw StellarError(.invalidArgument, "\(source) does not exist; create it, or remove the mount")
                }
                let existing = current.first { $0.unpinned == tag }
                if existing == nil {
                    try Self.checkNames(of: files, in: source)
                    let hasBase: Bool = current.contains { $0.repository == tag.repository }
                    pending[tag.pinned(to: digest)] = (source, files, hasBase)
                }
                project.app.services[number].mounts[index].source = (existing ?? tag.pinned(to: digest)).description
            }
        }
    }

    /// Throws if an image cannot hold one of the files.
    private static func checkNames(of files: LocalSeed, in source: String) throws {
        let prefix: String = FolderLayer.whiteoutPrefix
        guard let entry = files.manifest.entries.first(where: { $0.path.name.starts(with: prefix.utf8) }) else {
            return
        }
        throw StellarError(
            .invalidArgument,
            "cannot deploy \(quoted(source.appending(inner: entry.displayPath))): in an image, "
                + "a name that starts with \(prefix) marks a deleted file. Rename it, or mount the directory without :ro"
        )
    }

    /// Pushes the images, and puts their digests into the app.
    ///
    /// - Parameter pushed: The images that this command has pushed for any app, by the digests of their files.
    func upload(
        for app: inout App,
        pushed: inout [String: ImageReference],
        _ api: APIClient,
        progress: @escaping VolumeSeeds.Progress
    ) async throws {
        for (name, (source, files, hasBase)) in pending {
            let upload: FolderUpload = FolderUpload(files: files, tag: name.unpinned, hasBase: hasBase) { sent, total in
                await progress(source, sent, total)
            }
            let contentDigest: String = name.digest ?? ""
            let digest: String =
                if let original = pushed[contentDigest] {
                    try await api.copyImage(original.description, to: upload.tag.description)
                } else {
                    try await upload.run(api)
                }
            pushed[contentDigest] = name.pinned(to: digest)
            for (number, service) in app.services.enumerated() {
                for (index, mount) in service.mounts.enumerated() where mount.contentImage == name {
                    app.services[number].mounts[index].source = name.pinned(to: digest).description
                }
            }
        }
    }
}

extension SeedManifest {
    /// Like ``digest``, but independent of the checkout's umask.
    fileprivate var contentDigest: String {
        let plain = entries.map { entry in
            var entry = entry
            entry.mode = entry.portableMode
            return entry
        }
        return SeedManifest(plain).digest
    }
}

extension App {
    fileprivate var privileges: Set<String> {
        Set(
            services.flatMap { service in
                var service = service
                service.mounts.removeAll { $0.contentPath != nil }
                return service.privileges(allowedMounts: [])
            }
        )
    }
}

extension Service {
    /// Identifies the read-only content that is mounted at a path.
    fileprivate func content(at destination: String) -> String? {
        files.first { $0.destination == destination }?.digest
            ?? mounts.first { $0.destination == destination }?.contentImage?.description
    }

    fileprivate mutating func replaceMount(with volume: Volume) {
        mounts.removeAll { $0.destination == volume.destination }
        files.removeAll { $0.destination == volume.destination }
        volumes.append(volume)
    }
}

extension ComposeProject {
    /// The places inside a read-only mount at which a service mounts something else. runc cannot create them there.
    fileprivate func mountPoints(
        of service: Service,
        below destination: String,
        in path: String
    ) -> [String: SeedManifest.Kind] {
        var isFile: [String: Bool] = [:]
        for mount in service.mounts { isFile[mount.destination] = false }
        for file in service.files { isFile[file.destination] = true }
        for secret in service.secrets { isFile[secret.destination] = true }
        for volume in service.volumes + document.contentMounts.filter({ $0.service == service.name }).map(\.volume) {
            isFile[volume.destination] = volume.isFile
        }
        return isFile.filter { $0.key.isPath(below: destination) }.reduce(into: [:]) { points, inner in
            let relative = inner.key.path(inside: destination)
            points[relative] =
                inner.value || document.reader.kind(of: "\(path)/\(relative)") == .file ? .file : .directory
        }
    }
}

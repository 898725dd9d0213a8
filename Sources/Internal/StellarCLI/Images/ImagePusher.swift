import NIOPosix
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform

/// Builds and pushes images, and shows the progress.
struct ImagePusher: Sendable {
    /// The bytes from which an upload without rsync is worth a hint.
    private static let largeUpload = 20_000_000

    let client: ClusterClient
    /// nil for images that all apps may use.
    let app: String?
    let console: Console
    var progress: ProgressReporter.Mode
    /// Whether the builder's output is shown only if it fails.
    var isQuiet = false
    /// Whether a build gets one line for its upload, instead of one for each layer and name.
    var isBrief = false
    /// Whether builds may reach any file, if the builder cannot prevent that.
    var trustsBuilds = false

    func push(_ archive: ImageArchive, as name: String, isUploadOnly: Bool = false) async throws -> PushResult {
        let counter = ByteCounter(console: console, mode: progress, printsTotals: !isBrief)
        defer { counter.finish() }
        // An early upload runs beside a build, which handles signals itself.
        let restoreSignal = isUploadOnly ? nil : Interruption.explainDuringUpload()
        defer { restoreSignal?() }
        let result = try await client.push(archive, as: name, for: app, isUploadOnly: isUploadOnly) {
            digest,
            sent,
            size in
            // Manifests and other small blobs are not worth a line.
            guard size >= 64 << 10 else { return }
            counter.show(
                "Uploading layer \(digest.drop { $0 != ":" }.dropFirst().prefix(12))",
                UInt64(sent),
                of: UInt64(size)
            )
        }
        counter.finish()
        if let warning = result.warning { console.warn(warning) }
        if result.sentBytes >= Self.largeUpload, !Program("rsync").isInstalled {
            console.note("To upload only the changes to a layer, install rsync on this machine")
        }
        return result
    }

    /// Pushes an image of Docker, Podman or Buildah.
    ///
    /// - Parameter exported: The result of an earlier export.
    func push(
        _ image: String,
        of tool: ImageTool,
        as name: String,
        exported: ImageArchive? = nil
    ) async throws -> PushResult {
        do {
            if let exported { return try await push(exported, as: name) }
            return try await push(tool.export(image, over: client.versions(of: name, for: app)), as: name)
        } catch is PushedVersions.Outdated {
            return try await push(tool.export(image, over: .empty), as: name)
        }
    }

    /// Builds an app's images, and pushes them. Each is uploaded during the next build, but no name in the cluster changes
    /// until all builds have succeeded.
    func buildAndPush(_ builds: [ServiceBuild], platform: String, tags: TemporaryTags) async throws -> [PushResult] {
        let tool = try ImageTool.forBuilding()
        // Services with the same settings share a build. Two builds could differ, and would count as different code.
        var groups: [[ServiceBuild]] = []
        for build in builds where !groups.contains(where: { $0[0].settings == build.settings }) {
            groups.append(builds.filter { $0.settings == build.settings })
        }
        return try await tags.with(groups.count, of: tool) {
            try await buildAndPush(groups, as: $0, with: tool, platform: platform)
        }
    }

    func buildAndPush(
        _ groups: [[ServiceBuild]],
        as tags: [String],
        with tool: ImageTool,
        platform: String
    ) async throws -> [PushResult] {
        let builds = Array(groups.joined())
        var archives: [ImageArchive] = []
        var uploaded: [String: UInt64] = [:]
        var pending: (archive: ImageArchive, name: String)?
        for (group, tag) in zip(groups, tags) {
            let previous = pending
            async let sent = upload(previous)
            async let pushed = client.versions(of: group[0].image, for: app)
            try await build(group, among: builds, with: tool, tag: tag, platform: platform)
            if let previous { uploaded[previous.name] = await sent }
            let versions = try await pushed
            let archive = try await tool.export(tag, over: versions.adding(archives))
            archives.append(archive)
            pending = (archive, group[0].image)
        }
        var results: [PushResult] = []
        for (index, group) in groups.enumerated() {
            for build in group {
                var result = try await push(tags[index], of: tool, as: build.image, exported: archives[index])
                result.sentBytes += uploaded[build.image] ?? 0
                if !isBrief { console.note(result.summary) }
                results.append(result)
            }
        }
        if isBrief { console.note("Uploaded \(HumanSize.format(results.map(\.sentBytes).reduce(0, +)))") }
        return results
    }

    /// Returns the bytes sent. After a failure, the push tries again and reports the error.
    private func upload(_ image: (archive: ImageArchive, name: String)?) async -> UInt64? {
        guard let image else { return nil }
        // The builder is drawing on the terminal.
        var pusher = self
        if progress == .auto { pusher.progress = .plain }
        return try? await pusher.push(image.archive, as: image.name, isUploadOnly: true).sentBytes
    }

    /// Returns true if the build has passed the check of its mounts, and false if it needs none or the user trusts it.
    private func checkOrAsk(_ build: ServiceBuild, with tool: ImageTool, platform: String) throws -> Bool {
        guard tool.hasUnconfinedMounts, !trustsBuilds else { return false }
        do {
            try tool.checkMounts(of: build, platform: platform, isQuiet: isQuiet)
            return true
        } catch let doubt as DockerfileAccess.Doubt {
            let problem =
                "\(build.service): \(doubt.reason), and this version of \(tool.program.name) can let a build read and change all of your files"
            if console.isInteractive, console.confirm("\(problem.singleLine). Build anyway?") { return false }
            throw Failure(
                problem,
                status: .conflict,
                notes: [
                    "Nothing was deployed. If you trust the project, add --allow unsafe-build. Otherwise \(ImageTool.upgradeAdvice)."
                ]
            )
        }
    }

    private func build(
        _ group: [ServiceBuild],
        among builds: [ServiceBuild],
        with tool: ImageTool,
        tag: String,
        platform: String
    ) async throws {
        var build = group[0]
        console.note(
            "Building \(group.map { Selection($0.service)?.service ?? $0.service }.joined(separator: ", ")) for \(platform)"
                .singleLine
        )
        // Pulling would replace the project's own base image with a registry's image of the same name.
        let usesOwnBase = builds.contains { !build.names(for: $0).isEmpty }
        if build.settings.pullsBaseImages, usesOwnBase {
            console.note("Not pulling its base images, because this project builds one of them")
            build.settings.pullsBaseImages = false
        }
        // For Buildah and Podman, a short name and its full form are different names.
        let names = Set(builds.flatMap { group.flatMap($0.names) }).flatMap {
            [$0, ImageReference($0)?.description ?? $0]
        }
        try await NIOThreadPool.singleton.runIfActive { [build] in
            try tool.build(
                build,
                tags: group.map(\.image) + [tag] + names,
                platform: platform,
                usesLocalImages: usesOwnBase,
                isChecked: checkOrAsk(build, with: tool, platform: platform),
                isQuiet: isQuiet
            )
        }
    }
}

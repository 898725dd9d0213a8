import StellarCompose
import StellarCore

/// Builds an app's images, and pushes them. No name in the cluster changes until all builds have succeeded.
struct ProjectBuild: Sendable {
    /// An image that has been built, and the services that use it.
    struct Image: Sendable {
        var builds: [ServiceBuild]
        /// Its ID on this machine.
        var id: String
        var archive: ImageArchive
        /// What was uploaded during the next build.
        var sentBytes: UInt64 = 0
    }

    let client: ClusterClient
    let app: String
    let tool: ImageTool
    let builder: LocalBuilder
    let platform: String
    let options: DeployOptions
    let progress: ClusterClient.ImageProgress

    /// Builds the images in order. Each is uploaded during the next build.
    func build(_ builds: [ServiceBuild]) async throws -> [Image] {
        // The files of a process that was killed can include secrets.
        ScratchDirectory.removeAbandoned()
        var images: [Image] = []
        for first in builds where !images.contains(where: { $0.builds[0].settings == first.settings }) {
            // Services with the same settings share a build. Two builds could differ, and would count as different code.
            let group = builds.filter { $0.settings == first.settings }
            let earlier = images
            async let sent = uploadEarly(earlier.last)
            let versions = Task { try await client.versions(of: first.image, for: app).adding(earlier.map(\.archive)) }
            defer { versions.cancel() }
            let (id, archive) = try await tool.export(named: first.image) {
                try await versions.value
            } after: {
                try await build(group, among: builds)
            }
            if !images.isEmpty { images[images.count - 1].sentBytes = await sent }
            images.append(Image(builds: group, id: id, archive: archive))
        }
        return images
    }

    /// Points the names in the cluster to the images, and returns their digests by name.
    func push(_ images: [Image]) async throws -> [String: String] {
        var digests: [String: String] = [:]
        for image in images {
            for (index, build) in image.builds.enumerated() {
                var result = try await client.upload(
                    image.archive,
                    of: image.id,
                    in: tool,
                    as: build.image,
                    for: app,
                    progress: progress
                )
                if index == 0 { result.sentBytes += image.sentBytes }
                digests[build.image] = result.digest
                await progress(.pushed(result))
            }
        }
        return digests
    }

    /// Returns the bytes sent. After a failure, the push tries again and reports the error.
    private func uploadEarly(_ image: Image?) async -> UInt64 {
        guard let image else { return 0 }
        let name = image.builds[0].image
        let result = try? await client.upload(image.archive, as: name, for: app, isUploadOnly: true, progress: progress)
        return result?.sentBytes ?? 0
    }

    /// Returns true if the build has passed the check of its mounts, and false if it needs none or the user trusts it.
    private func checkOrAsk(_ build: ServiceBuild, log: inout BuildLog) async throws -> Bool {
        guard tool.hasUnconfinedMounts, !options.acceptedRisks.contains(.unsafeBuild) else { return false }
        do {
            try await tool.checkMounts(of: build, platform: platform, log: &log)
            return true
        } catch let doubt as DockerfileAccess.Doubt {
            let danger = "this version of \(tool.program) can let a build read and change all of your files"
            let message = "\(build.service): \(doubt.reason), and \(danger). To be safe, \(ImageTool.upgradeAdvice)"
            let risk = DeployRisk(kind: .unsafeBuild, subject: build.service, message: message)
            guard try await options.prompts?.accepts([risk]) == true else {
                throw DeployRefusal(questions: [.risk(risk)])
            }
            return false
        }
    }

    /// Returns the image's ID.
    private func build(_ group: [ServiceBuild], among builds: [ServiceBuild]) async throws -> String {
        var build = group[0]
        await progress(.building(services: group.map(\.service), platform: platform))
        // Pulling would replace the project's own base image with a registry's image of the same name.
        let usesOwnBase = builds.contains { !build.names(for: $0).isEmpty }
        if build.settings.pullsBaseImages, usesOwnBase {
            await progress(.output("Not pulling its base images, because this project builds one of them"))
            build.settings.pullsBaseImages = false
        }
        // For Buildah and Podman, a short name and its full form are different names.
        let names = Set(builds.flatMap { group.flatMap($0.names) }).flatMap {
            [$0, ImageReference($0)?.description ?? $0]
        }
        var log = BuildLog(builder, progress: progress)
        let isChecked = try await checkOrAsk(build, log: &log)
        let id = try await tool.build(
            build,
            tags: group.map(\.image) + names,
            platform: platform,
            usesLocalImages: usesOwnBase,
            isChecked: isChecked,
            log: &log
        )
        await progress(.built)
        return id
    }
}

import StellarAPI
import StellarCompose
import StellarCore
import SwiftProtobuf

extension ComposeProject {
    /// Does what Docker does with a missing file, with volumes of one name, and with `image` beside `build`, unless that would
    /// replace a file, a volume or a built image that the cluster has.
    mutating func applyFallbacks(
        with lookups: inout DeployLookups,
        options: DeployOptions,
        progress: ClusterClient.ProgressHandler
    ) async throws {
        try await joinAliases(using: lookups.client, progress: progress)
        let images = options.alwaysBuilds || options.builder == nil ? [] : pullableImages
        guard !images.isEmpty || !document.fallbacks.directories.isEmpty else { return }
        let deployed = try await lookups.currentApp()?.definition.decodedSpec
        for image in images where try await shouldPull(image, over: deployed, with: &lookups) {
            for index in app.services.indices where app.services[index].image == image {
                app.services[index].build = nil
            }
            await progress(
                .warning(
                    "using \(image) from its registry, as Docker does. To deploy your own code, add --build, or set pull_policy: build"
                )
            )
        }
        guard !document.fallbacks.directories.isEmpty else { return }
        let stored = try await lookups.client.volumeIDs(of: app.name).map(\.name)
        useDirectories(except: stored + (deployed?.services.flatMap(\.volumes).map(\.name) ?? []))
    }

    private mutating func joinAliases(using client: ClusterClient, progress: ClusterClient.ProgressHandler) async throws
    {
        guard !document.fallbacks.aliases.isEmpty else { return }
        let existing: [VolumeID] = try await client.volumeIDs(of: app.name).filter { $0.replica == nil }
        for aliases in document.fallbacks.aliases {
            let names: [String] = aliases.join(in: &app, existing: Set(existing.map(\.name)))
            guard names.count > 1 else { continue }
            let volumes: String = names.map { "\(app.name).\($0)" }.joined(separator: " and ")
            await progress(
                .warning(
                    "the volumes \(volumes) have the same name, \(quoted(aliases.name)), but stay apart, because each "
                        + "already exists. To share the data, copy it into one of them, and mount only that one"
                )
            )
        }
    }

    /// The images that no service insists on building, and that no other build uses as a context.
    private var pullableImages: [String] {
        let built = app.services.filter { $0.build != nil }
        let contexts = built.compactMap(\.build).flatMap(\.additionalContexts.values)
        return Dictionary(grouping: built, by: \.image).filter { _, users in
            users.allSatisfy {
                document.fallbacks.pullableServices.contains($0.name) && !contexts.contains("service:\($0.name)")
            }
        }.keys.sorted()
    }

    private func shouldPull(
        _ image: String,
        over deployed: App?,
        with lookups: inout DeployLookups
    ) async throws -> Bool {
        let users = app.services.filter { $0.image == image }
        let running = users.compactMap { deployed?.service(named: $0.name) }.compactMap { ImageReference($0.image) }
        // The registry's image may be older than the code that was built here.
        guard !running.contains(where: \.isPushed) else { return false }
        // If the lookup fails, the image is built.
        let found = (try? await lookups.image(named: image)) ?? .init()
        return !found.pushed && (found.inRegistry || running.contains { $0.unpinned == ImageReference(image) })
    }

    private mutating func useDirectories(except existing: [String]) {
        for (number, service) in app.services.enumerated() {
            for (index, var volume) in service.volumes.enumerated() where !existing.contains(volume.name) {
                guard let directory = document.fallbacks.directories[volume.name] else { continue }
                volume.name = directory.volume
                volume.subpath = ""
                if !directory.isShared { volume.scope = nil }
                app.services[number].volumes[index] = volume
            }
        }
    }
}

extension App {
    /// Keeps the deployed read-only mounts of host paths that differ only in not creating their source, as after a move from
    /// Docker. Their paths exist, so the change would replace the replicas for nothing.
    mutating func keepHostMounts(of deployed: App) {
        for (number, service) in services.enumerated() {
            let old = deployed.service(named: service.name)?.mounts ?? []
            // For a writable mount, the setting also affects placement.
            for (index, var mount) in service.mounts.enumerated() where mount.isReadOnly {
                mount.createsSource = false
                if old.contains(mount) { services[number].mounts[index] = mount }
            }
        }
    }
}

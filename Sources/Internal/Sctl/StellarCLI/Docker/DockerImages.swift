import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf

/// Gives the cluster the images that a project runs on Docker, from their registries if possible.
struct DockerImages {
    private struct Kept {
        var image: DockerImage
        /// The name with the image's digest; nil if only Docker has the image.
        var pinned: String?
        var nameOfCopy: String
    }

    private let app: App
    /// By service.
    private var kept: [String: Kept] = [:]

    /// - Parameter updated: The services for which the user wants new images.
    init(of project: DockerComparison, except updated: [String]) throws {
        app = project.app
        for service in app.services where !updated.contains(service.name) {
            guard let container = project.containers.filter({ $0.serviceName == service.name }).representative,
                container.hasImage(of: service)
            else { continue }
            guard let image = project.images[container.imageID] else {
                throw Self.refusal("Docker has deleted the image of \(service.name)", service: service.name)
            }
            // A service with both `image` and `build` may run the registry's image.
            let name = container.configuration.image.flatMap { ImageReference($0) }
            let isNamed = [name, name?.pushed(for: app.name)].contains(ImageReference(service.image))
            let pinned = isNamed && service.pullPolicy != .never ? name.flatMap(image.pinning)?.description : nil
            kept[service.name] = Kept(
                image: image,
                pinned: pinned,
                nameOfCopy: DockerOrigin.copiedImage(of: service, in: app.name)
            )
        }
    }

    /// The image of each service that keeps Docker's.
    var names: [String: String] { kept.mapValues { $0.pinned ?? $0.nameOfCopy } }

    var notes: [String] {
        kept.map { "\($0) keeps its image" + ($1.pinned.map { ", \($0)" } ?? ", which is copied from Docker") }.sorted()
    }

    /// Gets all of the app's images onto the connected node, from which the others can fetch them. This can change ``names``.
    mutating func fetch(from host: DockerHost, by verb: Deploy) async throws {
        func pull(_ image: String) async throws {
            verb.console.note("Pulling \(image)")
            try await verb.withClient(limit: nil) { try await $0.images.pull(.with { $0.image = image }) { _ in } }
        }
        let stored = try await verb.withCluster { try await $0.imageNames() }
        for service in app.services where kept[service.name] == nil && service.replicas > 0 {
            if stored.isDisjoint(with: service.pushedNames(in: app.name) + [service.image]) {
                try await pull(service.image)
            }
        }
        for image in Set(kept.values.compactMap(\.pinned)).sorted() {
            if (try? await pull(image)) != nil, await !hasLocalTag(image, by: verb) { continue }
            verb.console.note("The cluster cannot pull that image by its name, so it is copied from Docker")
            for (service, item) in kept where item.pinned == image { kept[service]?.pinned = nil }
        }
        let platforms = try await verb.withClient { try await $0.images.platforms().platforms }
        let copies = kept.filter { $0.value.pinned == nil }.sorted { $0.key < $1.key }
        for (service, item) in copies
        where !platforms.contains(where: { $0.pathParts.contains(item.image.architecture) }) {
            throw Self.refusal("no node can run the \(item.image.architecture) image of \(service)", service: service)
        }
        for (id, users) in Dictionary(grouping: copies, by: \.value.image.id) {
            verb.console.note("Copying the image of \(users.map(\.key).joined(separator: ", "))")
            let archive = try host.export(id)
            try await verb.withCluster { [name = app.name] client in
                let progress = UploadProgress(console: verb.console, mode: verb.progress.progress)
                for copy in users.map(\.value.nameOfCopy) {
                    _ = try await progress.during {
                        try await client.push(archive, as: copy, for: name, progress: progress.show(image:))
                    }
                }
            }
        }
    }

    /// Whether only Docker knows a pinned image's tag, as after `docker tag`. A later `--pull` would fail on that tag.
    private func hasLocalTag(_ pinned: String, by verb: Deploy) async -> Bool {
        guard let image = ImageReference(pinned), !app.services.contains(where: { ImageReference($0.image) == image })
        else { return false }
        var request = ImagesPushStart()
        request.name = image.unpinned.description
        request.app = app.name
        let found = try? await verb.withClient { [request] in try await $0.images.lookUp(request) }
        return found.map { !$0.inRegistry && !$0.pushed } ?? false
    }

    private static func refusal(_ problem: String, service: String) -> Failure {
        Failure("\(problem); to pull or build a new image, add --pull \(service)".singleLine, status: .conflict)
    }
}

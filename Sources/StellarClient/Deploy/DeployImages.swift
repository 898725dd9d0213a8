import StellarCompose
import StellarCore
import Synchronization

/// The images that a deploy has yet to build, or to copy from other apps.
struct DeployImages: Sendable {
    private let client: ClusterClient
    private(set) var builds: [ServiceBuild] = []
    /// The images of other apps, by the tag that this app gives them.
    private(set) var copies: [String: String] = [:]
    /// Set if the lookup began before the deploy.
    var target: BuildTarget?

    /// The names that the images will have in the cluster.
    var names: [String] { builds.map(\.image) + copies.keys }

    init(client: ClusterClient) { self.client = client }

    /// Takes the builds of the selected services out of a project's draft, whose services then name the pushed images.
    ///
    /// - Parameter excluded: The absolute paths of the files that no builder may see.
    mutating func addBuilds(from draft: inout DeployDraft, isEnabled: Bool, excluding excluded: [String]) throws {
        guard let project = draft.project else { return }
        let all: [ServiceBuild] = try ServiceBuilds(
            resolving: &draft.spec.app,
            in: project.directory,
            reader: project.document.reader,
            variables: project.document.environment,
            isEnabled: isEnabled
        ).builds
        for var build in draft.selection.needed(all, by: draft.spec.app) {
            let context: String = build.settings.context
            build.excludedFiles = excluded.filter { $0.isPath(below: context) }.map { $0.path(inside: context) }
            builds.append(build)
        }
    }

    mutating func give(_ file: BuildEnvFile, toBuildOf image: String) {
        for index in builds.indices where builds[index].image == image {
            builds[index].envFile = file
            builds[index].excludedFiles.removeAll { $0 == file.path }
        }
    }

    /// Copies these images, by the tag that each gets, instead of building them.
    mutating func addCopies(_ images: [String: String]) {
        copies.merge(images) { $1 }
        builds.removeAll { images[$0.image] != nil }
    }

    /// Drops the builds if none of them makes one of these images. One may be the base of another, so all stay or none.
    mutating func dropBuilds(unlessAnyMakes needed: [String]) {
        if !builds.contains(where: { needed.contains($0.image) }) { builds = [] }
    }

    /// Builds and pushes the images.
    ///
    /// - Parameters:
    ///   - platform: nil for that of most nodes.
    ///   - check: Runs during the builds. Its error, such as for a missing secret, cancels them, and nothing is pushed.
    /// - Returns: The digests of the pushed images, by name.
    mutating func build(
        for app: String,
        platform: String?,
        options: DeployOptions,
        progress: @escaping ClusterClient.ProgressHandler,
        during check: @escaping @Sendable () async throws -> Void
    ) async throws -> [String: String] {
        guard let builder = options.builder, !builds.isEmpty else { return [:] }
        let target: BuildTarget = self.target ?? BuildTarget(for: builder, client: client)
        let events: EventQueue = EventQueue(progress)
        let (build, images) = try await alongside(check) {
            [client, builds] () -> (ProjectBuild, [ProjectBuild.Image]) in
            let (tool, usualPlatform) = try await target.value()
            let build: ProjectBuild = ProjectBuild(
                client: client,
                app: app,
                tool: tool,
                builder: builder,
                platform: platform ?? usualPlatform,
                options: options
            ) { await events.send(.image($0)) }
            return (build, try await ContextDownloads.with(builds, progress: events.send, build.build))
        }
        let digests: [String: String] = try await build.push(images)
        builds = []
        return digests
    }

    mutating func copy() async throws {
        for (tag, image) in copies.sorted(by: { $0.key < $1.key }) {
            _ = try await client.call { try await $0.copyImage(image, to: tag) }
        }
        copies = [:]
    }

    /// Throws if an image of the app's own is not in the cluster, which a plan accepts.
    func checkArePushed(for app: App) async throws {
        let needed: [String] = app.services.filter { $0.replicas > 0 }.compactMap { ImageReference($0.image) }
            .filter { $0.domain == ImageReference.pushedDomain(of: app.name) && $0.digest == nil }.map(\.description)
        guard !needed.isEmpty, let missing = Set(needed).subtracting(try await client.imageNames()).min() else {
            return
        }
        throw StellarError(.notFound, "image \(missing) is not in the cluster; deploy with a build, or push it first")
    }
}

/// Runs `work` and `check` at the same time, and waits for both. The first error cancels the other one.
private func alongside<Result: Sendable>(
    _ check: @escaping @Sendable () async throws -> Void,
    _ work: @escaping @Sendable () async throws -> Result
) async throws -> Result {
    try await withThrowingTaskGroup(of: Result?.self) { group in
        group.addTask {
            try await check()
            return nil
        }
        group.addTask { try await work() }
        var result: Result?
        for try await case let value? in group { result = value }
        guard let result else { throw CancellationError() }
        return result
    }
}

/// Gives a handler one event at a time, although an upload runs beside the next build.
private final class EventQueue: Sendable {
    private let handler: ClusterClient.ProgressHandler
    private let last = Mutex<Task<Void, Never>?>(nil)

    init(_ handler: @escaping ClusterClient.ProgressHandler) { self.handler = handler }

    @Sendable func send(_ event: DeployEvent) async {
        let task = last.withLock { last in
            let task = Task { [previous = last, handler] in
                await previous?.value
                await handler(event)
            }
            last = task
            return task
        }
        await task.value
    }
}

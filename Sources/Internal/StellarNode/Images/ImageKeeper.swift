import FoundationEssentials
package import Logging
package import StellarAPI
package import StellarCore
import StellarOrchestrator
import StellarPeers
package import StellarRuntime
package import StellarState
import StellarStore
import StellarSystem
import Synchronization

/// Stores this node's copies of pushed images, and removes unused images.
package final class ImageKeeper: Sendable {
    /// How many nodes keep each pushed image.
    package static let copies = 2
    /// The debounce delay. A rollout changes the store many times, and one pass covers all of them.
    private static let delay = Duration.seconds(2)

    private struct State {
        /// The time at which this process first found each image unused.
        var unusedSince: [ImageReference: ContinuousClock.Instant] = [:]
        /// The images of each history entry, so that it is decoded only once.
        var revisions: [StoreKey: (stamp: StoreStamp, app: String, images: [String])] = [:]
        /// The images that are being pushed, backed up or restored.
        var protected: [ImageReference] = []
    }

    package let exchange: ImageExchange
    private let state = Mutex(State())
    private let copying: Controller
    private let cleanup: Controller
    private let logger: Logger

    package init(exchange: ImageExchange, logger: Logger) {
        let clock = exchange.cluster.clock
        self.exchange = exchange
        self.logger = logger
        copying = Controller(
            failure: "cannot replicate a pushed image",
            interval: .seconds(60),
            clock: clock,
            logger: logger
        )
        cleanup = Controller(
            failure: "cannot remove unused images",
            interval: .seconds(60),
            clock: clock,
            logger: logger
        )
    }

    private var cluster: ClusterOperations { exchange.cluster }
    private var store: ReplicatedStore { cluster.store }
    private var runtime: ContainerRuntime { exchange.runtime }

    package var problems: [String] { copying.problems }

    /// Runs until cancelled.
    package func run() async {
        async let copied: Void = copying.run(on: [store.changes(in: Tables.pushedImages), cluster.gossip.changes()]) {
            try await cluster.clock.sleep(for: Self.delay)
            try await keepCopies()
        }
        await cleanup.run(on: [store.changes(in: Tables.history)], waitsFirst: true) {
            try await cluster.clock.sleep(for: Self.delay)
            try await cleanUp()
        }
        await copied
    }

    /// The images of all apps: their current revisions, their history, and the deploys that are still pulling.
    package func usage() -> ImageUsage {
        var usage = ImageUsage()
        let cache = exchange.cache.current
        var specs = store.pendingCommands(on: store.machines, cache).compactMap {
            $1.command.spec(given: cache.apps[$0])
        }
        for desired in cache.apps.values {
            specs += [desired.pinned] + (desired.rollout?.former ?? []).map { $0.app.pinned(to: $0.images) }
        }
        for app in specs {
            for service in app.services { usage.add(service.image, app: app.name) }
        }
        var revisions = state.withLock { $0.revisions }
        let entries = store.entries(in: Tables.history)
        for entry in entries where revisions[entry.key]?.stamp != entry.stamp {
            guard let revision = Tables.history.row(entry)?.value else { continue }
            let images = revision.app.pinned(to: revision.images).services.map(\.image)
            revisions[entry.key] = (entry.stamp, revision.app.name, images)
        }
        let keys = Set(entries.map(\.key))
        revisions = revisions.filter { keys.contains($0.key) }
        state.withLock { $0.revisions = revisions }
        for revision in revisions.values {
            for image in revision.images { usage.add(image, app: revision.app) }
        }
        return usage
    }

    // MARK: Copies

    /// Protects images from the cleanup while `body` stores or reads them.
    package func protecting<Result>(
        _ images: [ImageReference],
        _ body: () async throws -> Result
    ) async rethrows -> Result {
        state.withLock { $0.protected += images }
        defer {
            state.withLock { state in
                for image in images { _ = state.protected.firstIndex(of: image).map { state.protected.remove(at: $0) } }
            }
        }
        return try await body()
    }

    /// Pulls a pushed image from the other nodes, even if it is for another platform than this node's.
    package func keep(_ image: ImageReference) async throws {
        var options = exchange.options(for: image.description)
        options.platforms = exchange.platforms
        try await runtime.pull(image.description, options: options)
    }

    private func keepCopies() async throws {
        let nodes = await cluster.nodes()
        let pushed = Set(store.pushedImages.map { $0.pinned(to: $1.digest) } + usage().pushed)
        // All versions of an image are on the same nodes, where they share layers.
        let wanted = Dictionary(grouping: pushed, by: \.repository)
            .filter { nodes.ranked(for: $0.key).prefix(Self.copies).contains(where: \.isSelf) }.flatMap(\.value)
        guard !wanted.isEmpty else { return }
        let present = Set(try await runtime.images(withSizes: false).map(\.name))
        var failure: (any Error)?
        for image in wanted where !present.contains(image.description) {
            do {
                try await keep(image)
                logger.info("copied a pushed image", metadata: ["image": "\(image)"])
            } catch {
                // If no node has the image now, a retry helps only after a node has returned, which starts another pass.
                if StellarError(of: error).code != .notFound { failure = error }
            }
        }
        if let failure { throw failure }
    }

    // MARK: Cleanup

    private func cleanUp() async throws {
        guard store.hasSynced else { return }
        if await cluster.nodes().ranked(for: "images").first?.isSelf == true {
            let tags = ImageRetention.routine.expired(
                store.pushedImages,
                usage: usage(),
                now: cluster.clock.unixSeconds
            )
            if !tags.isEmpty { try await store.write(tags.map { Tables.pushedImages.delete($0.description) }) }
        }
        let disk = try await runtime.imageDisk()
        let isFull = disk.map { 1 - Double($0.free) / Double($0.total) > ImageRetention.fullDisk } ?? false
        try await remove(try await expiredImages(isFull ? .diskPressure : .routine, deletedTags: []))
    }

    /// Removes this node's unused images, or those with one name, and returns them.
    package func remove(_ request: PeerImageRemoval) async throws -> [ImageInfo] {
        var images: [ImageInfo]
        if request.name.isEmpty {
            guard store.hasSynced else {
                throw StellarError(.unavailable, "the node has not received the cluster state yet; try again")
            }
            images = try await expiredImages(.prune, deletedTags: Set(request.deletedTags), withSizes: true)
        } else {
            images = try await runtime.images().filter {
                $0.name == request.name || $0.name.hasPrefix(request.name + "@")
            }
            let names = Set(images.map(\.name))
            if let container = try await runtime.containers(filters: []).first(where: { names.contains($0.image) }) {
                throw StellarError(.failedPrecondition, "container \(container.id) uses the image")
            }
        }
        if !request.dryRun { try await remove(images) }
        return images
    }

    private func remove(_ images: [ImageInfo]) async throws {
        try await runtime.deleteImages(named: images.map(\.name))
        for image in images { logger.info("removed an image", metadata: ["image": "\(image.name)"]) }
    }

    private func expiredImages(
        _ retention: ImageRetention,
        deletedTags: Set<String>,
        withSizes: Bool = false
    ) async throws -> [ImageInfo] {
        // List the images first, so that the usage computed below includes the reason for every listed image.
        let images = try await runtime.images(withSizes: withSizes).filter { $0.labels[ContentLabels.managed] != nil }
        guard !images.isEmpty else { return [] }
        var kept = Set(try await runtime.containers(filters: []).compactMap { ImageReference($0.image) })
        kept.formUnion(state.withLock { $0.protected })
        for (tag, image) in store.pushedImages where !deletedTags.contains(tag.description) {
            kept.insert(tag.pinned(to: image.digest))
        }
        let usage = usage()
        let now = cluster.clock.now
        var unusedSince = state.withLock { $0.unusedSince }
        let unused = images.compactMap { image -> ImageRetention.UnusedImage? in
            guard let reference = ImageReference(image.name), !kept.contains(reference),
                usage.users(of: reference).isEmpty
            else { return nil }
            let arrival = Int64(image.updated?.timeIntervalSince1970 ?? 0)
            return .init(reference, arrivedAt: arrival, unusedFor: now - unusedSince[reference, default: now])
        }
        unusedSince = Dictionary(unused.map { ($0.reference, now - $0.unusedFor) }) { first, _ in first }
        state.withLock { $0.unusedSince = unusedSince }
        let expired = Set(retention.expired(unused).map(\.description))
        return images.filter { expired.contains($0.name) }
    }
}

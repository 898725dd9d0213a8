import FoundationEssentials
package import Logging
package import StellarAPI
package import StellarCore
import StellarOrchestrator
import StellarPeers
import StellarPlanning
package import StellarRuntime
package import StellarState
import StellarStore
package import StellarSystem
import Synchronization

/// Stores this node's copies of pushed images, and removes unused images.
package final class ImageKeeper: PullSettings {
    /// How many nodes keep each pushed image.
    package static let copies = 2
    /// The debounce delay. A rollout changes the store many times, and one pass covers all of them.
    private static let delay = Duration.seconds(2)
    /// How many seconds `sctl run` may take to start the image that it has just pulled.
    private static let startDelay: Int64 = 120

    /// The images that an app's stored records name.
    private struct RecordedImages {
        /// The records.
        var entries: [StoreEntry]
        var live: Set<String>
        var history: [(image: String, time: Int64)]
        /// See `AppHistory.resolvedImages`.
        var resolved: Set<String>
    }

    private struct State {
        /// The time at which this process first found each image unused.
        var unusedSince: [ImageReference: ContinuousClock.Instant] = [:]
        /// By app, so that a deploy decodes only the records of its own app.
        var recorded: [String: RecordedImages] = [:]
        /// The images that are being pushed, backed up or restored.
        var protected: [ImageReference] = []
        var shortDisk: DiskRoom?
    }

    package let exchange: ImageExchange
    private let state = Mutex(State())
    private let reserve: DiskReserve
    private let eviction = KeyedLock<Bool>()
    private let copying: Controller
    private let cleanup: Controller
    private let logger: Logger

    package init(exchange: ImageExchange, reserve: DiskReserve, logger: Logger) {
        let clock = exchange.cluster.clock
        self.exchange = exchange
        self.reserve = reserve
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

    /// The disk with the images, if the last cleanup left too little room for a new build of the largest image in use.
    package var shortDisk: DiskRoom? { state.withLock { $0.shortDisk } }

    package func options(for image: String) -> PullOptions {
        var options = exchange.options(for: image)
        options.makeRoom = { [self] in try await makeRoom(forLayers: $0) }
        return options
    }

    /// Runs until cancelled.
    package func run() async {
        async let copied: Void = copying.run(on: [store.changes(in: Tables.pushedImages), cluster.gossip.changes()]) {
            try await cluster.clock.sleep(for: Self.delay)
            try await keepCopies()
        }
        await fillReserve()
        await cleanup.run(on: [store.changes(in: Tables.history)], waitsFirst: true) {
            // An app's history goes with the app, but its images stay as a cache.
            await markResolvedImages()
            try await cluster.clock.sleep(for: Self.delay)
            try await cleanUp()
        }
        await copied
    }

    package func markResolvedImages() async {
        // An image that stays unmarked is looked up in its registry.
        try? await runtime.markResolved(Set(recordedImages().values.flatMap(\.resolved)))
    }

    /// The images of the apps' current revisions, and of the deploys in progress.
    private func activeUsage() -> ImageUsage {
        var usage = ImageUsage()
        let cache = exchange.cache.current
        var specs = store.pendingCommands(on: store.machines, cache).compactMap {
            $1.command.spec(given: cache.apps[$0])
        }
        specs += cache.apps.values.flatMap(\.releases).flatMap(\.specs)
        for app in specs { usage.add(app) }
        for seed in cache.apps.values.flatMap({ $0.rollout?.seeds ?? [] }) {
            usage.add(seed.image, app: seed.volume.app)
        }
        return usage
    }

    /// The images that are never removed: the active ones, and those of each app's previous version.
    package func essentialUsage() -> ImageUsage {
        var usage = activeUsage()
        for (name, desired) in exchange.cache.current.apps {
            guard let previous = AppHistory(of: name, in: store).rollbackTarget(for: desired) else { continue }
            usage.add(previous.pinned)
        }
        return usage
    }

    /// The images of all apps: the active ones, and those of all live releases.
    package func usage() -> ImageUsage {
        var usage = activeUsage()
        for (app, images) in recordedImages() {
            // The history also counts for an app that has a record that cannot be decoded.
            for image in images.live.union(images.history.map(\.image)) { usage.add(image, app: app) }
        }
        return usage
    }

    private func recordedImages() -> [String: RecordedImages] {
        let (known, apps) = (state.withLock { $0.recorded }, exchange.cache.current.apps)
        var recorded: [String: RecordedImages] = [:]
        for app in Set(store.keys(in: Tables.history).map(\.parent)).union(apps.keys) {
            let entries = store.releaseEntries(of: app)
            if let same = known[app], same.entries == entries {
                recorded[app] = same
                continue
            }
            let history = AppHistory(of: app, in: store)
            let specs = store.liveReleases(of: app)?.flatMap(\.specs) ?? []
            recorded[app] = RecordedImages(
                entries: entries,
                live: Set(specs.flatMap(\.services).flatMap(\.requiredImages)),
                history: history.revisions.flatMap { revision in
                    revision.release.pinned.services.flatMap(\.requiredImages).map { ($0, revision.time) }
                },
                resolved: history.resolvedImages
            )
        }
        state.withLock { [recorded] in $0.recorded = recorded }
        return recorded
    }

    private func undeployedImages() -> [ImageReference] {
        let deployed = Dictionary(recordedImages().values.flatMap(\.history).map { ($0.image, $0.time) }) {
            max($0, $1)
        }
        return ImageRetention.undeployed(store.pushedImages, deployed: deployed, now: cluster.clock.unixSeconds)
    }

    /// The IDs of an app's versions that use a pushed image that no reachable node has.
    package func versionsWithoutImages(of app: String) async -> Set<String> {
        let ids = RevisionIDs(store)
        var missing: [String: Set<String>] = [:]
        for revision in AppHistory(of: app, in: store).revisions {
            for name in revision.release.pinned.services.flatMap(\.requiredImages) {
                guard let image = ImageReference(name), image.isPushed, image.digest != nil else { continue }
                missing[image.description, default: []].insert(ids.id(for: revision.release.hash))
            }
        }
        guard !missing.isEmpty, let local = try? await runtime.images(withSizes: false) else { return [] }
        for image in local { missing[image.name] = nil }
        guard !missing.isEmpty else { return [] }
        let results = await cluster.everywhere(here: { [RuntimeImage]() }, there: { try await $0.images() })
        for result in results {
            for image in result.value ?? [] {
                if let name = ImageReference(image.id) { missing[name.pinned(to: image.digest).description] = nil }
            }
        }
        return Set(missing.values.joined())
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
        var options = self.options(for: image.description)
        options.platforms = exchange.platforms
        try await runtime.pull(image.description, options: options)
    }

    private func keepCopies() async throws {
        let nodes = await cluster.nodes()
        guard !store.pushedImages.isEmpty || !usage().pushed.isEmpty else { return }
        // Older versions are not copied again, because this node may have removed them for lack of space.
        let pushed = Set(undeployedImages() + essentialUsage().pushed)
        // All versions of an image are on the same nodes, where they share layers.
        let wanted = Dictionary(grouping: pushed, by: \.repository).values
            .filter { images in
                let candidates = nodes.candidates(toKeep: images[0], apps: exchange.cache.current)
                return candidates.ranked(for: images[0].repository).prefix(Self.copies).contains(where: \.isSelf)
            }.joined()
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

    private func fillReserve() async {
        if let directory = try? await runtime.contentDirectory() { reserve.extend(to: directory) }
        reserve.fill()
    }

    private func cleanUp() async throws {
        await fillReserve()
        guard store.hasSynced else { return }
        // Remove images first, because the write below fails on a full disk.
        let disk = try await runtime.imageDisk()
        let isFull = disk?.isUnderPressure ?? false
        exchange.deltas.discardOldParts(isDiskShort: isFull)
        try await remove(try await expiredImages(isFull ? .diskPressure : .routine, deletedTags: []))
        try await keepRoomForNextDeploy()
        if await cluster.nodes().ranked(for: "images").first?.isSelf == true {
            let tags = ImageRetention.routine.expired(
                store.pushedImages,
                usage: usage(),
                now: cluster.clock.unixSeconds
            )
            if !tags.isEmpty { try await store.write(tags.map { Tables.pushedImages.delete($0.description) }) }
        }
    }

    /// Removes this node's unused images, or those with one name, and returns them.
    package func remove(_ request: PeerImageRemoval) async throws -> [ImageInfo] {
        var images: [ImageInfo]
        if request.name.isEmpty {
            guard store.hasSynced else {
                throw StellarError(.unavailable, "the node has not received the cluster state yet; try again")
            }
            images = try await expiredImages(.prune, deletedTags: Set(request.deletedTags), withSizes: true)
            if try await runtime.imageDisk()?.isTight(forLayers: 0) == true {
                let names = Set(images.map(\.name))
                images += try await expendableImages(withSizes: true).filter { !names.contains($0.name) }
            }
            if let listed = Set(request.listed).nonEmpty {
                images = images.filter { image in
                    ImageReference(image.name).map { listed.contains("\($0.unpinned)@\(image.digest)") } == true
                }
            }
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
        guard !images.isEmpty else { return }
        try await reserve.spending { try await runtime.deleteImages(named: images.map(\.name)) }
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
        var kept = Set(try await runtime.containerImages().compactMap { ImageReference($0) })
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

    // MARK: Disk pressure

    /// Removes old images to make room for new layers, and refuses layers that would still fill the disk.
    func makeRoom(forLayers bytes: UInt64) async throws {
        guard let before = try? await runtime.imageDisk(), before.isTight(forLayers: bytes) else { return }
        let required = before.required(forLayers: bytes)
        // An image that cannot fit must not cost the history. If the eviction fails, the image may still fit.
        let expendable = (try? await expendableImages(withSizes: true)) ?? []
        let packed: UInt64 = expendable.reduce(0) { $0 + min(UInt64(clamping: $1.size), before.totalBytes) }
        if required <= min(before.totalBytes, before.freeBytes + DiskRoom.footprint(ofLayers: packed)) {
            try? await evict { $0.isTight(forLayers: bytes) }
        }
        guard let disk = try await runtime.imageDisk() else { return }
        if disk.isOutOfInodes {
            throw ImageError(
                .tooLarge,
                "the disk of node \(cluster.own.id) has too many files (\(disk.freeInodes) inodes left). "
                    + "Find what uses them with \(Remedy("cluster", "health", "--disk"))"
            )
        }
        guard disk.freeBytes < required else { return }
        throw ImageError(
            .tooLarge,
            "node \(cluster.own.id) has \(HumanSize.format(disk.freeBytes)) of free disk space, but the image needs "
                + "\(HumanSize.format(required)). Find what uses the disk with \(Remedy("cluster", "health", "--disk")), and free some "
                + "space, for example with \(Remedy("images", "prune"))"
        )
    }

    private func keepRoomForNextDeploy() async throws {
        var short: DiskRoom?
        if let disk = try await runtime.imageDisk(), disk.isOverHalfFull {
            let usage = activeUsage()
            var largest: UInt64 = 0
            for image in try await runtime.images() {
                guard let name = ImageReference(image.name), !usage.users(of: name).isEmpty else { continue }
                largest = max(largest, UInt64(clamping: image.size))
            }
            let required = disk.required(forLayers: min(largest, disk.totalBytes))
            try await evict { $0.isTight(forLayers: 0) || $0.freeBytes < required }
            if let after = try await runtime.imageDisk(), after.freeBytes < required { short = after }
        }
        state.withLock { [short] in $0.shortDisk = short }
    }

    /// Removes images one at a time, because shared layers hide how much space each one frees.
    private func evict(while isShort: (DiskRoom) -> Bool) async throws {
        guard store.hasSynced else { return }
        try await eviction.withLock(true) {
            while let disk = try await runtime.imageDisk(), isShort(disk),
                let oldest = try await expendableImages().first
            {
                try await remove([oldest])
            }
        }
    }

    /// The unused images and those of old versions, in the order of their arrival.
    private func expendableImages(withSizes: Bool = false) async throws -> [ImageInfo] {
        let images = try await runtime.images(withSizes: withSizes).filter { $0.labels[ContentLabels.managed] != nil }
        var kept = Set(try await runtime.containerImages().compactMap { ImageReference($0) })
        kept.formUnion(state.withLock { $0.protected })
        kept.formUnion(undeployedImages())
        let essential = essentialUsage()
        let all = usage()
        let recently = Double(cluster.clock.unixSeconds - Self.startDelay)
        let oldestFirst = images.sorted { ($0.updated ?? .distantPast) < ($1.updated ?? .distantPast) }
        var newest: [ImageReference: ImageReference] = [:]
        for name in oldestFirst.compactMap({ ImageReference($0.name) }) { newest[name.unpinned] = name }
        return oldestFirst.filter { image in
            guard let name = ImageReference(image.name) else { return false }
            let isNew = (image.updated?.timeIntervalSince1970 ?? 0) > recently && all.users(of: name).isEmpty
            guard !isNew, !kept.contains(name) else { return false }
            // A deploy in progress refers to a tag such as `latest`, whose older images must still make way for it.
            let isSuperseded = !name.isPushed && name.digest != nil && newest[name.unpinned] != name
            return isSuperseded ? !essential.pins(name) : essential.users(of: name).isEmpty
        }
    }
}

extension [NodeView] {
    /// The nodes that may keep copies of an image, whether or not they are up.
    ///
    /// A site fetches its images when its turn comes, and must not spend its link on those of other sites.
    func candidates(toKeep image: ImageReference, apps: AppCache) -> [NodeView] {
        guard let owner = image.owner else { return self }
        // An image is pushed before its app's first deploy, when only the app's name shows whether it is a site's.
        let isOfSite =
            apps.apps[owner].map { $0.app.site != nil }
            ?? compactMap { $0.labels[Site.nodeLabel] }.contains { owner.hasSuffix("-\($0)") }
        return (isOfSite ? filter { $0.labels[Site.nodeLabel] == nil }.nonEmpty : nil) ?? self
    }
}

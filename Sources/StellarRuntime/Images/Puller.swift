import FoundationEssentials
import Logging
import StellarCore
import StellarRPC
import StellarSystem
import SwiftProtobuf

/// Performs one pull under a containerd lease, from the resolved name to the unpacked image.
struct Puller: Sendable {
    let store: ContentStore
    let reference: ImageReference
    /// The registry or the pushing client; nil if only other nodes have the image.
    let origin: (any ContentSource)?
    let options: PullOptions
    var report: @Sendable (PullProgress) -> Void = { _ in }
    /// Whether the image may reuse the blobs of any app's images.
    var isTrusted = false
    /// Whether to keep an incomplete blob, because the origin may come back to resume.
    var isResumable = false
    /// Lets the pull run one rsync at a time.
    let deltaTurn = KeyedLock<Bool>()

    private var name: String { reference.description }
    private var unpacker: Unpacker { Unpacker(store: store, snapshotter: options.snapshotter, name: name) }

    /// Fetches and unpacks the image of `target`, and returns its platform.
    func pull(_ target: Descriptor) async throws -> Platform {
        let (descriptor, manifest) = try await manifest(of: target)
        let configuration = try await configuration(of: manifest)
        let chain = ChainID.chain(configuration.diffIDs)
        try await store.setLabels(ContentLabels.children(of: manifest), on: descriptor.digest)
        try await layers(manifest.layers, diffIDs: configuration.diffIDs, chain: chain)
        if let top = chain.last {
            try await store.setLabels(
                [ContentLabels.snapshot(unpacker.snapshotter): top.description],
                on: manifest.configuration.digest
            )
        }
        return configuration.platform
    }

    private func note(_ kind: PullProgress.Kind, _ part: Descriptor, _ state: PullProgress.State, _ offset: Int64 = 0) {
        report(
            PullProgress(
                reference: name,
                digest: part.digest.description,
                kind: kind,
                state: state,
                offset: offset,
                total: part.size
            )
        )
    }

    // MARK: Manifests and configuration

    /// Follows the indexes from `target` to the manifest for the platform.
    private func manifest(of target: Descriptor) async throws -> (Descriptor, ImageManifest) {
        var descriptor = target
        for _ in 0..<ImageIndex.maximumDepth {
            let kind: PullProgress.Kind = descriptor.kind == .index ? .index : .manifest
            let bytes = try await small(descriptor, kind, limit: ManifestDocument.maximumSize)
            switch try ManifestDocument(parsing: bytes, mediaType: descriptor.mediaType, name: name) {
            case .manifest(let manifest): return (descriptor, manifest)
            case .index(let index):
                try await store.setLabels(ContentLabels.children(of: index), on: descriptor.digest)
                let platform = options.platforms.first { index.best(for: $0) != nil } ?? options.platforms.first
                descriptor = try index.required(for: platform ?? .current, name: name)
            }
        }
        throw ImageIndex.tooDeep(name)
    }

    private func configuration(of manifest: ImageManifest) async throws -> ImageConfiguration {
        let descriptor = manifest.configuration
        let limit = Int(ManifestDocument.maximumConfigurationSize)
        let bytes = try await small(descriptor, .configuration, limit: limit)
        let configuration = try ImageConfiguration(parsing: bytes, name: name)
        guard configuration.diffIDs.count == manifest.layers.count else {
            throw ImageError(
                .corrupt,
                "image \(name) is corrupt: the manifest has \(manifest.layers.count) layers, "
                    + "but the configuration has \(configuration.diffIDs.count)"
            )
        }
        guard options.platforms.contains(where: { $0.rank(of: configuration.platform) != nil }) else {
            throw ImageIndex.noVariant(
                name,
                for: options.platforms.first ?? .current,
                among: "\(configuration.platform)"
            )
        }
        return configuration
    }

    /// Returns the bytes of a small object; fetches it if the store does not have it.
    private func small(_ descriptor: Descriptor, _ kind: PullProgress.Kind, limit: Int) async throws -> Data {
        try await fetch(descriptor, kind)
        guard let bytes = try await store.read(descriptor.digest, limit: limit) else {
            throw ImageError(
                .unavailable,
                "\(kind.rawValue) \(descriptor.digest) of image \(name) is missing in containerd; pull again"
            )
        }
        return bytes
    }

    // MARK: Blobs

    /// Brings a blob into the content store and under the lease, unless it is there already.
    ///
    /// - Parameters:
    ///   - number: The blob's index in `order`.
    ///   - base: The layer that it most likely replaces.
    private func fetch(
        _ descriptor: Descriptor,
        _ kind: PullProgress.Kind,
        number: Int = 0,
        over base: Descriptor? = nil,
        in order: LayerOrder = LayerOrder()
    ) async throws {
        defer { order.rest(number) }
        var hasReadDelta = false
        func write(from source: (any ContentSource)?) async throws -> Ingest.Outcome {
            try await ingest(descriptor, kind).write(
                from: { offset, sink in
                    guard let source else { throw ImageError.notOnAnyNode(reference) }
                    order.rest(number)
                    // containerd needs no bytes for a blob that is in another namespace, or that awaits garbage collection.
                    // It takes a size of 0 as unknown. The proof must precede the commit, which gives the blob to this domain.
                    if offset >= descriptor.size, !isTrusted {
                        return try await verify(descriptor, kind, at: source)
                    }
                    if kind == .layer, offset == 0, !hasReadDelta,
                        try await readDelta(descriptor, over: base, from: source, sink)
                    {
                        hasReadDelta = true
                        return
                    }
                    try await source.read(descriptor, from: offset, idle: { order.rest(number) }) { bytes in
                        try await order.turn(of: number)
                        try await sink(bytes)
                    }
                },
                waiting: { note(kind, descriptor, .waiting) },
                progress: { if kind == .layer { note(kind, descriptor, .downloading, $0) } }
            )
        }
        func attempt(_ source: (any ContentSource)?) async throws {
            hasReadDelta = false
            let outcome: Ingest.Outcome
            do {
                outcome = try await write(from: source)
            } catch  where hasReadDelta && !isInterruption(error) {
                // containerd has rejected what rsync produced.
                store.runtime.logger.info(
                    "a delta gave a corrupt layer; fetching all of it",
                    metadata: ["layer": "\(descriptor.digest)"]
                )
                outcome = try await write(from: source)
            }
            if outcome == .existed {
                if try await !isAvailable(descriptor) { try await verify(descriptor, kind, at: source) }
                try await take(descriptor, kind)
            }
            if allowsDelta(descriptor) { options.deltas?.discardPart(of: descriptor, for: reference.domain) }
            note(kind, descriptor, outcome == .existed ? .exists : .downloaded, descriptor.size)
        }
        guard let peers = options.peers, try await !isAvailable(descriptor) else { return try await attempt(origin) }
        try await peers.fetch(descriptor, origin: origin, attempt: attempt)
    }

    private func isAvailable(_ descriptor: Descriptor) async throws -> Bool {
        try await store.runtime.hasBlob(descriptor.digest, for: isTrusted ? nil : reference.domain)
    }

    /// Makes a source prove that it has a blob that this node holds only for other apps or programs.
    private func verify(
        _ descriptor: Descriptor,
        _ kind: PullProgress.Kind,
        at source: (any ContentSource)?
    ) async throws {
        guard let source else { throw ImageError.notOnAnyNode(reference) }
        var hasher: ContentHasher? = ContentHasher(descriptor.digest.algorithm)
        var offset: Int64 = 0
        try await source.read(descriptor, from: 0, idle: {}) { bytes in
            hasher?.update(bytes)
            offset += Int64(bytes.count)
            if kind == .layer { note(kind, descriptor, .downloading, offset) }
        }
        guard hasher.take()?.finish() == descriptor.digest else {
            throw ImageError(.corrupt, "blob \(descriptor.digest) of image \(name) is corrupt: digest mismatch")
        }
    }

    private func ingest(_ descriptor: Descriptor, _ kind: PullProgress.Kind) -> Ingest {
        let prefix = kind == .configuration ? "config" : kind.rawValue
        // Otherwise one app could finish another app's interrupted upload, and get the whole blob.
        let owner = reference.isPushed ? "-\(reference.domain)" : ""
        return Ingest(
            store: store,
            descriptor: descriptor,
            reference: "\(prefix)-\(descriptor.digest)\(owner)",
            labels: [ContentLabels.source(of: reference.domain): reference.path],
            name: "\(kind.rawValue) \(descriptor.digest) of image \(name)",
            isResumable: isResumable
        )
    }

    /// Reuses a blob that is already in the store, after checking its size.
    private func take(_ descriptor: Descriptor, _ kind: PullProgress.Kind) async throws {
        let digest = descriptor.digest
        let size = try await store.addSource(registry: reference.domain, repository: reference.path, to: digest)
        guard let size, size != descriptor.size else { return }
        throw ImageError(
            .corrupt,
            "\(kind.rawValue) \(digest) of image \(name) is corrupt: expected \(descriptor.size) bytes, got \(size)"
        )
    }

    // MARK: Layers

    private func allowsDelta(_ layer: Descriptor) -> Bool {
        options.deltas != nil && reference.isPushed && LayerDeltas.applies(to: layer)
    }

    /// Rebuilds a layer from its previous version. Returns false, without calling `sink`, if it must be fetched whole.
    private func readDelta(
        _ layer: Descriptor,
        over base: Descriptor?,
        from source: any ContentSource,
        _ sink: (Data) async throws -> Void
    ) async throws -> Bool {
        guard let deltas = options.deltas, allowsDelta(layer) else { return false }
        var base = base
        // The source gets the base's checksums. A push verifies one platform of an index, so another could name any layer.
        if let digest = base?.digest, try await !store.runtime.hasBlob(digest, for: reference.domain) { base = nil }
        guard source.prefersRsync(hasBase: base != nil) else { return false }
        return try await deltaTurn.withLock(true) {
            try await deltas.read(layer, over: base, from: source, for: reference.domain, sink)
        }
    }

    /// The layers of the newest image with this name, or for a new name, those of the app's most similar image.
    private func previousLayers(of layers: [Descriptor]) async throws -> [Descriptor] {
        func rank(_ image: ContainerdImagesImage) -> (Int, Int64, Int32) {
            (ImageReference(image.name)?.tag == reference.tag ? 1 : 0, image.updatedAt.seconds, image.updatedAt.nanos)
        }
        func read(_ record: ContainerdImagesImage) async -> [Descriptor] {
            guard let target = Descriptor(record.target) else { return [] }
            let image = try? await store.image(target, platform: options.platforms.first ?? .current, name: name)
            return image?.manifest.layers ?? []
        }
        let records = try await store.runtime.imageRecords().filter { $0.name.hasPrefix(reference.domain + "/") }
            .map { (record: $0, rank: rank($0)) }.sorted { $0.rank > $1.rank }.map(\.record)
        if let newest = records.first(where: { $0.name.hasPrefix(reference.repository + ":") }) {
            return await read(newest)
        }
        var seen: Set<String?> = []
        let others = records.filter { seen.insert(ImageReference($0.name)?.repository).inserted }
        var images: [[Descriptor]] = []
        for record in others.prefix(LayerDeltas.maximumComparedImages) { images.append(await read(record)) }
        return LayerDeltas.image(mostLike: layers, among: images) ?? []
    }

    /// The bytes of the layers that the store does not have.
    private func missingSize(of layers: [Descriptor]) async throws -> UInt64 {
        var bytes: UInt64 = 0
        var seen: Set<ContentDigest> = []
        for layer in layers where seen.insert(layer.digest).inserted {
            guard try await store.info(layer.digest) == nil else { continue }
            // The sizes are not verified yet, and their sum must not overflow.
            bytes += min(UInt64(clamping: layer.size), 1 << 40)
        }
        return bytes
    }

    private func layers(_ layers: [Descriptor], diffIDs: [ContentDigest], chain: [ContentDigest]) async throws {
        // An unknown snapshotter fails here, before any layer is downloaded.
        if let top = chain.last { _ = try await self.unpacker.has(top) }
        let missingBytes: UInt64 = try await missingSize(of: layers)
        if missingBytes > 0 { try await options.makeRoom?(missingBytes) }
        let mayBeFolder: Bool = reference.isPushed && layers.map(\.kind) == [.layer(.none)]
        let needsPrevious: Bool = mayBeFolder || layers.contains(where: allowsDelta)
        let previous: [Descriptor] = needsPrevious ? (try? await previousLayers(of: layers)) ?? [] : []
        let similar: ContentDigest? = mayBeFolder && previous.count == 1 ? previous[0].digest : nil
        let unpacker: Unpacker = Unpacker(store: store, snapshotter: options.snapshotter, name: name, similar: similar)
        let parallel = origin?.isSequential == true ? 1 : PullSchedule.parallelDownloads
        var schedule = PullSchedule(layers: layers.count, parallel: parallel)
        let order = LayerOrder()
        for layer in layers { note(.layer, layer, .waiting) }
        try await withThrowingTaskGroup(of: PullSchedule.Event.self) { group in
            func begin(_ actions: [PullSchedule.Action]) {
                for action in actions {
                    switch action {
                    case .download(let number):
                        group.addTask {
                            let base = LayerDeltas.base(for: number, of: layers, among: previous)
                            try await fetch(layers[number], .layer, number: number, over: base, in: order)
                            return .downloaded(number)
                        }
                    case .unpack(let number):
                        group.addTask {
                            try await unpacker.unpack(layers[number], diffID: diffIDs[number], chain: chain[...number])
                            {
                                note(.layer, layers[number], .unpacking, layers[number].size)
                            }
                            note(.layer, layers[number], .done, layers[number].size)
                            return .unpacked(number)
                        }
                    }
                }
            }
            begin(schedule.start())
            while let event = try await group.next() {
                let actions: [PullSchedule.Action] = schedule.handle(event)
                if case .downloaded = event, schedule.isDownloaded { options.didFetchLayers?(missingBytes) }
                begin(actions)
            }
        }
    }
}

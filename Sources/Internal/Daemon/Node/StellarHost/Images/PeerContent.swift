import FoundationEssentials
import NIOCore
import StellarAPI
import StellarCore
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Finds the blobs of one image on other nodes.
///
/// A blob comes from the first of these that works: a nearby node that has it, a nearby node that is downloading it, a
/// distant node that has it, the registry or client, and a node that was too slow before.
///
/// A node that fails is not asked for the image's other blobs, except as that last resort.
final class PeerContent: ImagePeers {
    /// How many nodes are asked for a blob while there is another source.
    private static let maximumCandidates = 16
    /// How many of the nodes that have a blob are tried before the other sources.
    private static let maximumAttempts = 3
    private static let lookupLimit = Duration.seconds(2)

    private let exchange: ImageExchange
    private let image: ImageReference
    /// Limits the blobs to those that this domain's images may use; empty for no limit.
    private let domain: String
    private let failedNodes = Mutex<Set<String>>([])

    init(exchange: ImageExchange, image: ImageReference, domain: String) {
        self.exchange = exchange
        self.image = image
        self.domain = domain
    }

    private var cluster: ClusterOperations { exchange.cluster }

    /// A manifest or configuration, if a node has it that responds quickly. The bytes are verified.
    func document(_ digest: ContentDigest) async -> Data? {
        for node in await holders(of: digest, isLastResort: false) {
            if let bytes = await manifest(digest, from: source(node, isLastResort: false)) { return bytes }
            failedNodes.withLock { _ = $0.insert(node.id) }
        }
        return nil
    }

    func manifest(_ digest: ContentDigest) async -> Data? {
        if let bytes = await document(digest) { return bytes }
        guard image.isPushed else { return nil }
        for node in await holders(of: digest, isLastResort: true) {
            if let bytes = await manifest(digest, from: source(node, isLastResort: true)) { return bytes }
        }
        return nil
    }

    private func manifest(_ digest: ContentDigest, from source: PeerSource) async -> Data? {
        var bytes = Data()
        try? await source.read(digest, range: 0..<Int64(ManifestDocument.maximumSize), idle: {}) { bytes += $0 }
        return ContentDigest.sha256(bytes) == digest ? bytes : nil
    }

    func fetch(
        _ descriptor: Descriptor,
        origin: (any ContentSource)?,
        attempt: (any ContentSource) async throws -> Void
    ) async throws {
        var failure: ImageError?
        /// Returns false if the source failed.
        func succeeds(_ source: any ContentSource) async throws -> Bool {
            do {
                try await attempt(CountedSource(source: source, exchange: exchange))
                return true
            } catch let error as ImageError where error.kind != .interrupted {
                failure = error
                return false
            }
        }
        func succeeds(withAnyOf nodes: some Sequence<NodeView>, isLastResort: Bool) async throws -> Bool {
            for node in nodes where isLastResort || !failedNodes.withLock({ $0.contains(node.id) }) {
                if try await succeeds(source(node, isLastResort: isLastResort)) { return true }
                if failure?.kind != .notFound { failedNodes.withLock { _ = $0.insert(node.id) } }
            }
            return false
        }
        try await exchange.downloading(descriptor.digest) {
            var nodes = await holders(of: descriptor.digest, isLastResort: false)
            let distant = nodes.filter(\.distance.isDistant)
            var nearby = nodes.filter { !$0.distance.isDistant }
            if nearby.isEmpty, !image.isPushed || !distant.isEmpty, case .layer = descriptor.kind {
                nearby = await claim(descriptor.digest)
                nodes = nearby + distant
            }
            for group in [nearby, distant] {
                if try await succeeds(withAnyOf: group.prefix(Self.maximumAttempts), isLastResort: false) { return }
            }
            if let origin, try await succeeds(origin) { return }
            let originFailure = origin == nil ? nil : failure
            if origin == nil { nodes = await holders(of: descriptor.digest, isLastResort: true) }
            if try await succeeds(withAnyOf: nodes, isLastResort: true) { return }
            throw originFailure ?? failure ?? .notOnAnyNode(image)
        }
    }

    private func source(_ node: NodeView, isLastResort: Bool) -> PeerSource {
        PeerSource(exchange: exchange, node: node, domain: domain, pace: isLastResort ? .any : .brisk)
    }

    /// The nodes that have a blob, nearest first, and otherwise in an order that spreads the load over them.
    private func holders(of digest: ContentDigest, isLastResort: Bool) async -> [NodeView] {
        let nodes = await cluster.nodes()
        let all = nodes.filter(\.isReachable)
        // Another site's link is only a last resort, even for a node that belongs to no site.
        let site = nodes.first?.labels[Site.nodeLabel]
        let likely = candidates(among: all.filter { !$0.distance.isDistant || !$0.isAtSite(otherThan: site) })
        var request = PeerBlob()
        request.digest = digest.description
        request.domain = domain
        let limit = isLastResort ? Self.lookupLimit * 5 : Self.lookupLimit
        let found = await withTaskGroup(of: NodeView?.self) { [request] group in
            for node in isLastResort ? all : likely {
                group.addTask { await self.call(node, limit: limit) { try await $0.find(request) }.map { node } }
            }
            return await group.reduce(into: []) { $0 += [$1].compactMap(\.self) }
        }
        return found.ranked(for: "\(cluster.own.id) \(digest)", by: \.id).nearestFirst
    }

    /// The nodes that are most likely to have the image: those that keep its repository, and those that run a version of it.
    private func candidates(among nodes: [NodeView]) -> [NodeView] {
        let failed = failedNodes.withLock { $0 }
        let ranked = nodes.ranked(for: image.repository).filter { !failed.contains($0.id) }
        guard ranked.count > Self.maximumCandidates else { return ranked }
        var likely = Set(ranked.prefix(ImageKeeper.copies).map(\.id))
        for desired in exchange.cache.current.apps.values {
            let services = Set(desired.app.services.filter { $0.image.hasPrefix(image.repository) }.map(\.name))
            likely.formUnion(desired.assignment.entries.filter { services.contains($0.slot.service) }.map(\.node))
        }
        let sorted = ranked.nearestFirst
        let ordered = sorted.filter { likely.contains($0.id) } + sorted.filter { !likely.contains($0.id) }
        return Array(ordered.prefix(Self.maximumCandidates))
    }

    /// The nodes that are already downloading a layer; empty if this node should download it.
    ///
    /// The coordinator is a nearby node, so each site has its own, and downloads the layer once.
    private func claim(_ digest: ContentDigest) async -> [NodeView] {
        let nodes = await cluster.nodes().filter { !$0.distance.isDistant }
        let failed = failedNodes.withLock { $0 }
        guard let coordinator = nodes.ranked(for: digest.description).first(where: { !failed.contains($0.id) })
        else { return [] }
        var request = PeerBlobClaim()
        request.digest = digest.description
        request.node = cluster.own.id
        let names =
            coordinator.isSelf
            ? exchange.claim(request)
            : await call(coordinator, limit: Self.lookupLimit) { try await $0.claim(request).nodes }
        return (names ?? []).compactMap { name in nodes.first { $0.id == name && $0.isReachable } }
    }

    private func call<Response>(
        _ node: NodeView,
        limit: Duration,
        _ body: (APIClient.PeerImages) async throws -> Response
    ) async -> Response? {
        do {
            return try await body(try await cluster.clients.client(node, limit: limit).peerImages)
        } catch {
            if StellarError(of: error).code != .notFound { failedNodes.withLock { _ = $0.insert(node.id) } }
            return nil
        }
    }
}

extension [NodeView] {
    /// Nearby nodes keep their order.
    fileprivate var nearestFirst: [NodeView] {
        sorted { ($0.distance.roundTrip ?? Duration.zero) < ($1.distance.roundTrip ?? Duration.zero) }
    }
}

/// Reports download progress to the nodes that are waiting for this node.
private struct CountedSource: ContentSource {
    let source: any ContentSource
    let exchange: ImageExchange

    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        try await source.read(descriptor, from: offset, idle: idle) { bytes in
            exchange.didReceive()
            try await sink(bytes)
        }
    }

    func prefersRsync(hasBase: Bool) -> Bool { source.prefersRsync(hasBase: hasBase) }

    func rsync(_ descriptor: Descriptor, to receiver: RsyncReceiver) async throws {
        try await source.rsync(descriptor) { [exchange] input, output in
            let counted: ByteSource = {
                exchange.didReceive()
                return try await input()
            }
            try await receiver(counted, output)
        }
    }
}

/// Reads blobs from one node.
private struct PeerSource: ContentSource {
    /// The node must send `bytes` in every `period`.
    struct Pace {
        var bytes: Int
        var period: Duration

        /// The minimum rate while other sources are available.
        static let brisk = Pace(bytes: 1 << 20, period: .seconds(5))
        static let any = Pace(bytes: 1, period: .seconds(30))
    }

    let exchange: ImageExchange
    let node: NodeView
    let domain: String
    let pace: Pace

    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        try await read(descriptor.digest, range: min(offset, descriptor.size)..<descriptor.size, idle: idle, sink)
    }

    /// Without a base, rsync still compresses.
    func prefersRsync(hasBase: Bool) -> Bool { hasBase || node.distance.isDistant }

    func rsync(_ descriptor: Descriptor, to receiver: RsyncReceiver) async throws {
        var start = PeerBlobRsyncInput()
        start.blob.digest = descriptor.digest.description
        start.blob.domain = domain
        let clock = exchange.cluster.clock
        try await exchange.cluster.clients.client(node, limit: nil).peerImages.rsync { call in
            try await call.send(start)
            try await receiver {
                try await call.responses.next(before: clock.now + Pace.any.period, on: clock).map {
                    ByteBuffer(bytes: $0.data)
                }
            } _: { bytes in
                guard bytes.readableBytes > 0 else { return call.finishSending() }
                // If this fails, the call has ended, and its responses have the reason.
                try? await call.send(.with { $0.data = Data(bytes.readableBytesView) })
            }
        }
    }

    /// Reads from the start of `range` to the end of the blob, which must be within `range`.
    func read(
        _ digest: ContentDigest,
        range: Range<Int64>,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        var request = PeerBlob()
        request.digest = digest.description
        request.domain = domain
        request.offset = range.lowerBound
        var sinkError: (any Error)?
        do {
            let client = try await exchange.cluster.clients.client(node, limit: nil)
            let method = StellarMethods.PeerImages.read
            try await client.rpc.serverStreaming(
                method,
                request,
                returning: PeerBlobChunk.self,
                options: client.options
            ) {
                try await receive($0, of: digest, limit: Int64(range.count), idle: idle) { bytes in
                    do { try await sink(bytes) } catch {
                        sinkError = error
                        throw error
                    }
                }
            }
        } catch {
            try Task.checkCancellation()
            let cause = StellarError(of: error)
            let kind: ImageError.Kind = cause.code == .notFound ? .notFound : .unavailable
            throw sinkError ?? ImageError(kind, "cannot get \(digest) from node \(node.id): \(cause.message)")
        }
    }

    private func receive(
        _ chunks: RPCResponses<PeerBlobChunk>,
        of digest: ContentDigest,
        limit: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        let clock = exchange.cluster.clock
        var deadline = clock.now + node.distance.timeout(pace.period)
        var progress: Int64 = -1
        var total: Int64 = 0
        var sinceDeadline = 0
        idle()
        while let chunk = try await chunks.next(before: deadline, on: clock) {
            guard !chunk.data.isEmpty else {
                // The node's registry can take some seconds to start sending.
                if chunk.progress > progress { deadline = clock.now + pace.period * 2 }
                progress = max(progress, chunk.progress)
                exchange.didHear(progress, of: digest)
                continue
            }
            total += Int64(chunk.data.count)
            guard total <= limit else { throw StellarError(.dataLoss, "the node sent more data than expected") }
            let start = clock.now
            try await sink(chunk.data)
            idle()
            sinceDeadline += chunk.data.count
            // The time that this node takes to store the bytes does not count.
            deadline = sinceDeadline >= pace.bytes ? clock.now + pace.period : deadline + (clock.now - start)
            if sinceDeadline >= pace.bytes { sinceDeadline = 0 }
        }
    }
}

extension RPCResponses where Element: Sendable {
    /// The next message; nil after the last one.
    ///
    /// - Throws: deadlineExceeded if none arrives in time.
    func next(before deadline: ContinuousClock.Instant, on clock: HostClock) async throws -> Element? {
        try await race {
            try await next()
        } against: {
            try await clock.sleep(until: deadline)
            throw StellarError(.deadlineExceeded, "the transfer is too slow")
        }
    }
}

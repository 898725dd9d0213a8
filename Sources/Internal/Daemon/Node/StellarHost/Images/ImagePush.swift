package import FoundationEssentials
import NIOCore
package import StellarAPI
import StellarCore
import StellarPeers
import StellarPlanning
import StellarRPC
package import StellarRPCProtobuf
package import StellarRuntime
package import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Receives one image from a client. A push is a pull in which the client takes the place of the registry.
package final class ImagePush: ContentSource {
    private static let stallLimit = Duration.seconds(60)
    /// The bytes of new layers from which unpacking takes longer than one more call to the second node.
    private static let headStartSize: UInt64 = 8 << 20

    private let keeper: ImageKeeper
    private let requests: RPCRequests<ImagesPushRequest>
    private let responses: RPCResponseWriter<ImagesPushResponse>
    private let lastID = Atomic<UInt32>(0)

    package init(
        keeper: ImageKeeper,
        requests: RPCRequests<ImagesPushRequest>,
        responses: RPCResponseWriter<ImagesPushResponse>
    ) {
        self.keeper = keeper
        self.requests = requests
        self.responses = responses
    }

    private var exchange: ImageExchange { keeper.exchange }
    private var cluster: ClusterOperations { exchange.cluster }

    /// Stores the image on this node and on a second one, and points its tag to it.
    package func run(_ start: ImagesPushStart, by requester: Requester) async throws {
        let tag = try exchange.checkedTag(of: start, by: requester)
        var start = start
        let original = start.copyOf.isEmpty ? nil : try await original(for: &start, by: requester)
        var source: any ContentSource = original ?? self
        if original == nil, start.folderChanges {
            let receiver: FolderReceiver = FolderReceiver(
                keeper: keeper,
                requests: requests,
                responses: responses,
                client: self
            )
            source = try await receiver.receive(over: await fetchPreviousVersion(of: tag), for: &start)
        }
        guard let digest = ContentDigest(start.digest), (1...Int64(ManifestDocument.maximumSize)).contains(start.size)
        else { throw StellarError(.invalidArgument, "the image's manifest has an invalid digest or size") }
        var image = tag.pinned(to: start.digest)
        let isAdmin = requester.isAdmin
        var options = PullOptions(platforms: exchange.platforms)
        // The original of a copy is on this node.
        if original == nil {
            options.peers = PeerContent(exchange: exchange, image: tag, domain: isAdmin ? "" : tag.domain)
        }
        options.makeRoom = { [keeper] in try await keeper.makeRoom(forLayers: $0) }
        if start.supportsRsync {
            options.deltas = exchange.deltas
            await fetchPreviousVersion(of: tag)
        }
        let target = Descriptor(mediaType: start.mediaType, digest: digest, size: start.size)
        var result = ImagesPushResult()
        result.image.digest = start.digest
        let current = cluster.store.get(tag.description, from: Tables.pushedImages).map { tag.pinned(to: $0.digest) }
        let (fetches, fetched) = AsyncStream<Void>.makeStream()
        if !start.uploadOnly { options.didFetchLayers = { if $0 >= Self.headStartSize { fetched.yield() } } }
        let pushed: ImageReference = image
        async let headStart: Void = startSecondCopy(of: pushed, replacing: current, after: fetches)
        try await keeper.protecting([image, current].compactMap(\.self)) {
            result.image.size = try await exchange.runtime.receive(
                tag,
                target: target,
                from: source,
                isTrusted: isAdmin,
                options: options
            ).size
            guard !start.uploadOnly else { return }
            if let current, let kept = current.digest, await canKeep(current, insteadOf: image) {
                image = current
                result.image.digest = kept
            }
            let record = PushedImage(
                digest: result.image.digest,
                time: cluster.clock.unixSeconds,
                isRestricted: !isAdmin || original?.isRestricted == true
            )
            try await cluster.store.writeAndReplicate([Tables.pushedImages.put(record, at: tag.description)])
        }
        fetched.finish()
        result.image.name = tag.description
        result.image.nodes = [cluster.own.id]
        do {
            if !start.uploadOnly, let node = try await makeSecondCopy(of: image) { result.image.nodes.append(node) }
        } catch {
            result.warning =
                "only \(cluster.own.id) has the image until another node can copy it: \(StellarError(of: error).message)"
        }
        // A cancelled copy would leave its lease on the other node.
        await headStart
        try await responses.send(.with { $0.result = result })
    }

    /// Brings the image that a request copies to this node, and describes its manifest in the request.
    private func original(for start: inout ImagesPushStart, by requester: Requester) async throws -> StoredImage {
        guard let image = ImageReference(start.copyOf), let owner = image.owner, image.digest != nil else {
            throw StellarError(.invalidArgument, "\(quoted(start.copyOf)) is not an app's pushed image with a digest")
        }
        try requester.checkAccess(to: App(name: owner))
        try requester.checkAccess(toExisting: exchange.cache.current.apps[owner])
        if try await exchange.runtime.blobs(ofImage: image.description) == nil { try await keeper.keep(image) }
        guard let manifest = try await exchange.runtime.blobs(ofImage: image.description)?.first else {
            throw StellarError(.notFound, "no node has the image that \(owner) runs; deploy \(owner) again")
        }
        start.mediaType = manifest.mediaType
        start.digest = manifest.digest.description
        start.size = manifest.size
        start.supportsRsync = false
        let record = cluster.store.get(image.unpinned.description, from: Tables.pushedImages)
        return StoredImage(
            exchange: exchange,
            domain: image.domain,
            isRestricted: record?.digest != image.digest || record?.isRestricted != false
        )
    }

    /// Whether the tag's current image is equivalent to the pushed one, and complete on this node. Builders and versions of sctl
    /// write different manifests for one image, and a new digest would restart its replicas.
    private func canKeep(_ current: ImageReference, insteadOf pushed: ImageReference) async -> Bool {
        guard current != pushed, await exchange.isEquivalent(pushed, to: current) else { return false }
        func isComplete() async -> Bool { (try? await exchange.runtime.blobs(ofImage: current.description)) != nil }
        if await isComplete() { return true }
        try? await keeper.keep(current)
        return await isComplete()
    }

    /// Returns the base for sending only changes, and gets it from the other nodes if the last push went to one of them.
    @discardableResult
    private func fetchPreviousVersion(of tag: ImageReference) async -> ImageReference? {
        guard let previous = exchange.images(like: tag).first, previous.repository == tag.repository else { return nil }
        guard let digest = previous.digest.flatMap({ ContentDigest($0) }),
            (try? await exchange.runtime.hasBlob(digest, for: tag.domain)) == false,
            (try? await exchange.runtime.imageDisk())?.isUnderPressure == false
        else { return previous }
        try? await cluster.clock.withTimeout(Self.stallLimit) { [keeper] in try await keeper.keep(previous) }
        return previous
    }

    /// Lets the second node fetch the layers while this one unpacks them. ``makeSecondCopy(of:)`` later waits for that pull,
    /// or repeats it and reports its error.
    ///
    /// - Parameter fetches: Yields when this node has stored all layers, or ends if no head start is needed.
    private func startSecondCopy(
        of image: ImageReference,
        replacing current: ImageReference?,
        after fetches: AsyncStream<Void>
    ) async {
        for await _ in fetches {
            // The tag may keep its current image.
            if let current, await exchange.isEquivalent(image, to: current) { return }
            let nodes: [NodeView] = await cluster.nodes().candidates(toKeep: image, apps: exchange.cache.current)
            guard let node = nodes.ranked(for: image.repository).first(where: { !$0.isSelf }) else { return }
            try? await copy(image, to: node)
        }
    }

    private func copy(_ image: ImageReference, to node: NodeView) async throws {
        try await cluster.clients.client(node, limit: nil).peerImages.keep(.with { $0.name = image.description })
    }

    /// - Returns: the node with the second copy; nil if the cluster has only this node.
    private func makeSecondCopy(of image: ImageReference) async throws -> String? {
        let nodes = await cluster.nodes().candidates(toKeep: image, apps: exchange.cache.current)
        var failure = nodes.first { !$0.isSelf && $0.belongs }.map { StellarError(.unavailable, $0.standing) }
        for node in nodes.ranked(for: image.repository).filter({ !$0.isSelf }).prefix(3) {
            do {
                try await copy(image, to: node)
                return node.id
            } catch {
                failure = StellarError(.unavailable, "\(node.id): \(StellarError(of: error).message)")
            }
        }
        if let failure { throw failure }
        return nil
    }

    // MARK: The client as a source

    package var isSequential: Bool { true }

    package func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        idle()
        let id = try await request(descriptor, from: offset, withRsync: false)
        var position = offset
        while position < descriptor.size {
            let message = try await nextMessage(answering: id)
            guard let chunk = message.chunk, (1...descriptor.size - position).contains(Int64(chunk.count)) else {
                throw ImageError(.corrupt, "the client sent a malformed part of \(descriptor.digest)")
            }
            try await sink(chunk)
            position += Int64(chunk.count)
            idle()
        }
    }

    package func prefersRsync(hasBase: Bool) -> Bool { hasBase }

    package func rsync(_ descriptor: Descriptor, to receiver: RsyncReceiver) async throws {
        let id = try await request(descriptor, from: 0, withRsync: true)
        try await receiver { [self] in
            try await nextMessage(answering: id).chunk.flatMap { $0.isEmpty ? nil : ByteBuffer(bytes: $0) }
        } _: { [self] bytes in
            try await withClient {
                try await responses.send(.with { $0.rsyncInput = Data(bytes.readableBytesView) })
            }
        }
    }

    /// Asks for a blob, and returns the request's ID.
    private func request(_ descriptor: Descriptor, from offset: Int64, withRsync: Bool) async throws -> UInt32 {
        var request = ImagesBlobRequest()
        request.id = lastID.add(1, ordering: .relaxed).newValue
        request.digest = descriptor.digest.description
        request.offset = offset
        request.size = descriptor.size
        request.rsync = withRsync
        try await withClient { try await responses.send(.with { $0.request = request }) }
        return request.id
    }

    /// Skips the rest of any blob that an earlier read gave up on.
    private func nextMessage(answering id: UInt32) async throws -> ImagesPushRequest {
        while true {
            let message = try await withClient {
                try await requests.next(before: cluster.clock.now + Self.stallLimit, on: cluster.clock)
            }
            if message.id == id { return message }
        }
    }

    private func withClient<Result>(_ body: () async throws -> Result?) async throws -> Result {
        guard let result = try? await body() else {
            throw ImageError(.interrupted, "the upload was interrupted; push the image again to resume")
        }
        return result
    }
}

/// Another app's image on this node, as the source of a copy.
private struct StoredImage: ContentSource {
    let exchange: ImageExchange
    let domain: String
    /// See `PushedImage.isRestricted`. An admin's copy must not make the image more trusted.
    let isRestricted: Bool

    func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        idle()
        var blob = PeerBlob()
        blob.digest = descriptor.digest.description
        blob.domain = domain
        blob.offset = offset
        try await exchange.send(blob) { if !$0.data.isEmpty { try await sink($0.data) } }
    }
}

package import FoundationEssentials
package import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
package import StellarRPCProtobuf
package import StellarRuntime
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Receives one image from a client. A push is a pull in which the client takes the place of the registry.
package final class ImagePush: ContentSource {
    /// The maximum number of tags for each app, and of tags shared by all apps.
    private static let maximumTags = 1000
    private static let stallLimit = Duration.seconds(60)

    private let keeper: ImageKeeper
    private let requests: RPCRequests<ImagesPushRequest>
    private let responses: RPCResponseWriter<ImagesPushResponse>
    /// The client sends one blob at a time.
    private let turn = KeyedLock<Bool>()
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
    package func run(_ start: ImagesPushStart) async throws {
        let tag = try checkedTag(of: start)
        guard let digest = ContentDigest(start.digest), (1...Int64(ManifestDocument.maximumSize)).contains(start.size)
        else { throw StellarError(.invalidArgument, "the image's manifest has an invalid digest or size") }
        let image = tag.pinned(to: start.digest)
        let isAdmin = Requester.current.isAdmin
        var options = PullOptions(platforms: exchange.platforms)
        options.peers = PeerContent(exchange: exchange, image: tag, domain: isAdmin ? "" : tag.domain)
        options.makeRoom = { [keeper] in try await keeper.makeRoom(forLayers: $0) }
        let target = Descriptor(mediaType: start.mediaType, digest: digest, size: start.size)
        var result = ImagesPushResult()
        try await keeper.protecting([image]) {
            result.image.size = try await exchange.runtime.receive(
                tag,
                target: target,
                from: self,
                isTrusted: isAdmin,
                options: options
            ).size
            let record = PushedImage(digest: start.digest, time: cluster.clock.unixSeconds, isRestricted: !isAdmin)
            try await cluster.store.writeAndReplicate([Tables.pushedImages.put(record, at: tag.description)])
        }
        result.image.name = tag.description
        result.image.digest = start.digest
        result.image.nodes = [cluster.own.id]
        do {
            result.image.nodes += [try await makeSecondCopy(of: image)].compactMap(\.self)
        } catch {
            result.warning =
                "only \(cluster.own.id) has the image until another node can copy it: \(StellarError(of: error).message)"
        }
        try await responses.send(.with { $0.result = result })
    }

    private func checkedTag(of start: ImagesPushStart) throws -> ImageReference {
        // A name that was copied from the list of images includes its app.
        let app = start.app.isEmpty ? ImageReference(start.name)?.owner : start.app
        if let app {
            if let problem = Name.problem(with: app) { throw StellarError(.invalidArgument, "app: \(problem)") }
            try Requester.current.checkAccess(to: App(name: app))
            try Requester.current.checkAccess(toExisting: exchange.cache.current.apps[app])
        } else if !Requester.current.isAdmin {
            let advice = "to push it for one app, add --app NAME"
            throw StellarError(.permissionDenied, "pushing an image for all apps requires the admin role; \(advice)")
        }
        guard let name = ImageReference(start.name), name.digest == nil, let tag = name.pushed(for: app) else {
            throw StellarError(.invalidArgument, "invalid image name \(quoted(start.name)); use NAME or NAME:TAG")
        }
        let tags = cluster.store.entries(in: Tables.pushedImages, prefix: tag.domain + "/")
        guard tags.count < Self.maximumTags || cluster.store.contains(tag.description, in: Tables.pushedImages) else {
            let advice = "remove some with sctl images prune"
            throw StellarError(.resourceExhausted, "\(Self.maximumTags) images have already been pushed; \(advice)")
        }
        return tag
    }

    /// - Returns: the node with the second copy; nil if the cluster has only this node.
    private func makeSecondCopy(of image: ImageReference) async throws -> String? {
        let nodes = await cluster.nodes()
        var failure = nodes.first { !$0.isSelf && $0.belongs }.map { StellarError(.unavailable, $0.standing) }
        for node in nodes.ranked(for: image.repository).filter({ !$0.isSelf }).prefix(3) {
            do {
                let client = try await cluster.clients.client(node, limit: nil)
                try await client.peerImages.keep(.with { $0.name = image.description })
                return node.id
            } catch {
                failure = StellarError(.unavailable, "\(node.id): \(StellarError(of: error).message)")
            }
        }
        if let failure { throw failure }
        return nil
    }

    // MARK: The client as a source

    package func read(
        _ descriptor: Descriptor,
        from offset: Int64,
        idle: () -> Void,
        _ sink: (Data) async throws -> Void
    ) async throws {
        idle()
        try await turn.withLock(true) {
            var request = ImagesBlobRequest()
            request.id = lastID.add(1, ordering: .relaxed).newValue
            request.digest = descriptor.digest.description
            request.offset = offset
            request.size = descriptor.size
            try await withClient { try await responses.send(.with { $0.request = request }) }
            var position = offset
            while position < descriptor.size {
                let message = try await withClient {
                    try await requests.next(before: cluster.clock.now + Self.stallLimit, on: cluster.clock)
                }
                // Skip the rest of a blob that an earlier read gave up on.
                guard message.id == request.id else { continue }
                guard let chunk = message.chunk, (1...descriptor.size - position).contains(Int64(chunk.count)) else {
                    throw ImageError(.corrupt, "the client sent a malformed part of \(descriptor.digest)")
                }
                try await sink(chunk)
                position += Int64(chunk.count)
                idle()
            }
        }
    }

    private func withClient<Result>(_ body: () async throws -> Result?) async throws -> Result {
        guard let result = try? await body() else {
            throw ImageError(.interrupted, "the upload was interrupted; push the image again to resume")
        }
        return result
    }
}

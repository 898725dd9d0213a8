import FoundationEssentials
package import StellarAPI
import StellarCore
import StellarPeers
import StellarPlanning
import StellarRuntime
package import StellarState
import StellarStore
import SwiftProtobuf

// Tells a client what it does not need to push.
extension ImageExchange {
    /// The maximum number of tags for each app, and of tags shared by all apps.
    private static let maximumTags = 1000
    /// How many images a client is told about. Each takes two reads, possibly from another node.
    private static let maximumVersions = 8

    /// The name under which the requester may push an image.
    func checkedTag(of start: ImagesPushStart, by requester: Requester) throws -> ImageReference {
        let app = start.owner
        if let app {
            if let problem = Name.problem(with: app) { throw StellarError(.invalidArgument, "app: \(problem)") }
            try requester.checkAccess(to: App(name: app))
            try requester.checkAccess(toExisting: cache.current.apps[app])
        } else if !requester.isAdmin {
            let advice = "to push it for one app, add --app NAME"
            throw StellarError(.permissionDenied, "pushing an image for all apps requires the admin role; \(advice)")
        }
        guard let name = ImageReference(start.name), name.digest == nil, let tag = name.pushed(for: app) else {
            throw StellarError(.invalidArgument, "invalid image name \(quoted(start.name)); use NAME or NAME:TAG")
        }
        let tags = cluster.store.entries(in: Tables.pushedImages, prefix: tag.domain + "/")
        guard tags.count < Self.maximumTags || cluster.store.contains(tag.description, in: Tables.pushedImages) else {
            let advice = "remove some with \(Remedy("images", "prune"))"
            throw StellarError(.resourceExhausted, "\(Self.maximumTags) images have already been pushed; \(advice)")
        }
        return tag
    }

    /// The images of the app that owns `tag`: that tag's, then those with its name, and then the rest, newest first.
    func images(like tag: ImageReference) -> [ImageReference] {
        func rank(_ entry: (key: ImageReference, value: PushedImage)) -> (Int, Int64) {
            (entry.key == tag ? 2 : entry.key.repository == tag.repository ? 1 : 0, entry.value.time)
        }
        return cluster.store.pushedImages.filter { $0.key.domain == tag.domain }.sorted { rank($0) > rank($1) }
            .map { $0.key.pinned(to: $0.value.digest) }
    }

    package func versions(for start: ImagesPushStart, by requester: Requester) async throws -> ImagesVersionsResponse {
        let tag = try checkedTag(of: start, by: requester)
        var response = ImagesVersionsResponse()
        response.distantNodes = await cluster.nodes().contains(where: \.distance.isDistant)
        guard start.padding.isEmpty else { return response }
        let peers = PeerContent(exchange: self, image: tag, domain: tag.domain)
        for image in images(like: tag).prefix(Self.maximumVersions) {
            guard var version = try? await contents(of: image, peers: peers, isPatient: image.unpinned == tag)?.version
            else {
                continue
            }
            version.sameName = image.repository == tag.repository
            response.versions.append(version)
        }
        return response
    }

    /// Whether two images have the same files and settings. Their manifests can still differ, for example in compression.
    func isEquivalent(_ image: ImageReference, to other: ImageReference) async -> Bool {
        let peers = PeerContent(exchange: self, image: image.unpinned, domain: image.domain)
        guard let first = try? await contents(of: image, peers: peers, isPatient: false),
            let second = try? await contents(of: other, peers: peers, isPatient: false)
        else { return false }
        return first.configuration == second.configuration
    }

    /// nil if no node has the image, or if it is an index.
    ///
    /// - Parameter isPatient: Whether to wait for slow nodes. Without its current version, an unchanged image may get a new digest.
    private func contents(
        of image: ImageReference,
        peers: PeerContent,
        isPatient: Bool
    ) async throws -> (version: ImagesVersion, configuration: ImageConfiguration)? {
        func read(_ digest: ContentDigest) async throws -> Data? {
            if let bytes = try await runtime.document(digest, for: image.domain) { return bytes }
            return await isPatient ? peers.manifest(digest) : peers.document(digest)
        }
        guard let digest = image.digest.flatMap({ ContentDigest($0) }), let bytes = try await read(digest),
            let mediaType = ManifestDocument.mediaType(of: bytes),
            // An index could hide other images behind the one that the client recognizes.
            case .manifest(let manifest) = try ManifestDocument(parsing: bytes, mediaType: mediaType, name: "\(image)"),
            let configuration = try await read(manifest.configuration.digest)
        else { return nil }
        var version = ImagesVersion()
        version.manifest = ImagesDescriptor(Descriptor(mediaType: mediaType, digest: digest, size: Int64(bytes.count)))
        version.configuration = manifest.configuration.digest.description
        let parsed = try ImageConfiguration(parsing: configuration, name: "\(image)")
        for (diffID, layer) in zip(parsed.diffIDs, manifest.layers) {
            version.layers[diffID.description] = ImagesDescriptor(layer)
        }
        return (version, parsed)
    }
}

extension ImagesDescriptor {
    init(_ descriptor: Descriptor) {
        self.init()
        mediaType = descriptor.mediaType
        digest = descriptor.digest.description
        size = descriptor.size
    }
}

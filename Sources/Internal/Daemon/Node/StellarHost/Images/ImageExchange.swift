import FoundationEssentials
import NIOCore
package import StellarAPI
import StellarCore
package import StellarPeers
package import StellarRPCProtobuf
package import StellarRuntime
package import StellarState
import StellarSystem
import SwiftProtobuf
import Synchronization

/// Decides which node downloads a layer from the registry when several need it at once.
///
/// The first node to claim a layer downloads it. The others form a tree below that node, in the order of their claims.
struct LayerClaims {
    /// How many nodes get a layer from one node.
    private static let fanOut = 4
    private static let lifetime = Duration.seconds(3600)
    private static let maximumLayers = 10_000

    private var claims: [String: (nodes: [String], time: ContinuousClock.Instant)] = [:]

    /// Registers a node, and returns its ancestors in the tree, nearest first.
    mutating func claim(_ layer: String, for node: String, now: ContinuousClock.Instant) -> [String] {
        claims = claims.filter { now - $0.value.time < Self.lifetime }
        guard claims.count < Self.maximumLayers else { return [] }
        var nodes = claims[layer]?.nodes ?? []
        var index = nodes.firstIndex(of: node) ?? nodes.count
        if index == nodes.count { nodes.append(node) }
        claims[layer] = (nodes, now)
        var ancestors: [String] = []
        while index > 0 {
            index = (index - 1) / Self.fanOut
            ancestors.append(nodes[index])
        }
        return ancestors
    }
}

/// Shares images between nodes: lets this node's pulls fetch blobs from other nodes, and serves blobs to them.
package final class ImageExchange: Sendable {
    /// The interval between progress reports to a node that is waiting for one of this node's downloads.
    private static let reportInterval = Duration.milliseconds(100)

    private struct Download {
        var pulls = 0
        var progress: Int64 = 0
    }

    package let cluster: ClusterOperations
    package let runtime: ContainerRuntime
    package let cache: LiveAppCache
    let deltas: LayerDeltas
    let registry: RegistryOptions
    private let downloads = Mutex<[ContentDigest: Download]>([:])
    private let claims = Mutex(LayerClaims())

    package init(
        cluster: ClusterOperations,
        runtime: ContainerRuntime,
        cache: LiveAppCache,
        registry: RegistryOptions,
        deltas: LayerDeltas
    ) {
        self.cluster = cluster
        self.runtime = runtime
        self.cache = cache
        self.registry = registry
        self.deltas = deltas
    }

    package func options(for image: String) -> PullOptions {
        var options = PullOptions(registry: registry)
        for row in cluster.store.rows(in: Tables.registryLogins) {
            options.registry.logins[row.key] = .basic(user: row.value.user, password: row.value.password)
        }
        options.peers = ImageReference(image).map { PeerContent(exchange: self, image: $0, domain: $0.domain) }
        options.deltas = deltas
        return options
    }

    /// The platforms of the nodes, the most common one first.
    package var platforms: [Platform] {
        let names = cluster.store.rows(in: Tables.nodeInfo).map(\.value.platform)
        let counts = Dictionary(names.map { ($0, 1) }, uniquingKeysWith: +)
        let platforms = counts.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.compactMap { Platform($0.key) }
        return platforms.isEmpty ? [.current] : platforms
    }

    // MARK: This node's downloads

    /// Lets other nodes wait for a blob while `body` fetches it.
    func downloading(_ digest: ContentDigest, _ body: () async throws -> Void) async throws {
        downloads.withLock { $0[digest, default: Download()].pulls += 1 }
        defer {
            downloads.withLock { downloads in
                downloads[digest]?.pulls -= 1
                if downloads[digest]?.pulls == 0 { downloads[digest] = nil }
            }
        }
        try await body()
    }

    /// Records that bytes have arrived. This counts as progress for all downloads, because they share the link.
    func didReceive() {
        downloads.withLock { downloads in
            for digest in downloads.keys { downloads[digest]?.progress &+= 1 }
        }
    }

    /// Passes on the progress of the node that this node waits for. Two nodes that wait for each other show no progress.
    func didHear(_ progress: Int64, of digest: ContentDigest) {
        downloads.withLock { downloads in
            if downloads[digest]?.progress ?? .max < progress { downloads[digest]?.progress = progress }
        }
    }

    // MARK: Requests from other nodes

    package func claim(_ request: PeerBlobClaim) -> [String] {
        claims.withLock { $0.claim(request.digest, for: request.node, now: cluster.clock.now) }
    }

    package func has(_ blob: PeerBlob) async throws -> Bool {
        try await runtime.hasBlob(try Self.digest(of: blob), for: blob.domain.isEmpty ? nil : blob.domain)
    }

    /// Sends a blob. If this node is still downloading it, sends the progress until it is complete.
    package func send(_ blob: PeerBlob, to sink: (PeerBlobChunk) async throws -> Void) async throws {
        let digest = try Self.digest(of: blob)
        while true {
            // Read this first, so that a download that ends meanwhile is found in the content store.
            let progress = downloads.withLock { $0[digest]?.progress }
            if try await has(blob) { break }
            guard let progress else { throw StellarError(.notFound, "blob \(digest) not found") }
            try await sink(.with { $0.progress = progress })
            try await cluster.clock.sleep(for: Self.reportInterval)
        }
        try await runtime.readBlob(digest, from: blob.offset) { bytes in try await sink(.with { $0.data = bytes }) }
    }

    /// Sends the blob that the first request names, with rsync.
    package func rsync(
        _ requests: RPCRequests<PeerBlobRsyncInput>,
        to sink: (PeerBlobChunk) async throws -> Void
    ) async throws {
        guard let blob = try await requests.next()?.blob, try await has(blob) else {
            throw StellarError(.notFound, "blob not found")
        }
        try await deltas.send(try Self.digest(of: blob)) {
            try await requests.next().map { ByteBuffer(bytes: $0.data) }
        } output: { bytes in
            try await sink(.with { $0.data = Data(bytes.readableBytesView) })
        }
    }

    private static func digest(of blob: PeerBlob) throws -> ContentDigest {
        guard let digest = ContentDigest(blob.digest), blob.offset >= 0 else {
            throw StellarError(.invalidArgument, "invalid digest or offset")
        }
        return digest
    }
}

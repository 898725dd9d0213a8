import FoundationEssentials
import NIOCore
package import StellarAPI
package import StellarAgent
import StellarCore
package import StellarOrchestrator
package import StellarPeers
import StellarPlanning
import StellarRPC
package import StellarRPCProtobuf
import StellarRuntime
package import StellarState
import StellarSystem
package import StellarVolumes
import SwiftProtobuf

/// The volume calls that read or write the data itself: measuring, backup and restore. Each runs on the node that has the data.
package struct VolumeOperations: Sendable {
    /// Measuring millions of files on a slow disk takes minutes.
    private static let measuringLimit = Duration.seconds(300)
    /// Nodes answer a request for estimates after a second. One that is merely busy must not count as missing.
    private static let estimatingLimit = Duration.seconds(5)

    package var cluster: ClusterOperations
    package var host: HostVolumes
    var keeper: StellarAgent.VolumeKeeper
    package var apps: Orchestrator

    package init(cluster: ClusterOperations, host: HostVolumes, keeper: StellarAgent.VolumeKeeper, apps: Orchestrator) {
        self.cluster = cluster
        self.host = host
        self.keeper = keeper
        self.apps = apps
    }

    var own: String { cluster.own.id }

    // MARK: List

    package func list(_ request: VolumeListRequest) async throws -> VolumeListResponse {
        let nodes = await apps.context.nodes()
        let view = VolumesView(cache: apps.context.cache, nodes: nodes, now: cluster.clock.unixSeconds)
        var response = try view.list(request)
        let listed = Set(response.volumes.map(\.node) + response.trash.map(\.node))
        response.missing = await cluster.members().missing(among: listed)
        guard request.measure || request.estimate else { return response }
        let present = response.volumes.filter { $0.hasCreatedAt && (request.measure || !$0.hasSize) }
        var query = PeerNodeVolumeSizesRequest()
        query.ids = Set(present.map(\.id) + response.trash.map(\.id)).sorted()
        query.estimate = !request.measure
        var cluster = cluster
        cluster.limit = request.measure ? Self.measuringLimit : Self.estimatingLimit
        let names = Set(present.map(\.node) + response.trash.map(\.node)).sorted()
        let holders = names.map { id in nodes.first { $0.id == id } ?? .unknown(id) }
        let results = await cluster.everywhere(holders) {
            try await sizes(query)
        } there: { [query] in
            try await $0.volumeSizes(query).sizes
        }
        for result in results { response.add(result.value ?? [:], of: result.node.id) }
        response.missing = (response.missing + results.missing()).merged
        return response
    }

    /// The size in bytes of each of the requested volumes and trash items that this node has.
    package func sizes(_ request: PeerNodeVolumeSizesRequest) async throws -> [String: UInt64] {
        try await host.sizes(of: Set(request.ids), isEstimate: request.estimate)
    }

    // MARK: Backup and restore

    package func backup(
        _ request: VolumeBackupRequest,
        to responses: RPCResponseWriter<VolumeBackupResponse>,
        by requester: Requester
    ) async throws {
        let (id, node) = try await apps.volumes(for: requester).backupSource(request.name, on: request.node.nonEmpty)
        guard node == own else {
            let client = try await cluster.client(of: node, for: requester)
            var request = request
            request.name = "\(id)"
            request.node = node
            return try await client.volumes.backup(request) { try await responses.send($0) }
        }
        guard let status = try await keeper.disk.volumes(of: id.app).first(where: { $0.volume == id }) else {
            throw StellarError(
                .notFound,
                "\(own) has no data for volume \(id) (see: \(Remedy("volumes", "list", id.app)))"
            )
        }
        // The volume may be marked as privileged on disk before the store shows it.
        try status.checkAccess(by: requester)
        let send: HostVolumes.ArchiveSink = { bytes in
            try await responses.send(.with { $0.data = Data(bytes.readableBytesView) })
        }
        let digest: ContentDigest =
            request.replaced
            ? try await host.exportReplacedFiles(of: id, send) : try await host.export(status, keeper: keeper, send)
        try await responses.send(.with { $0.digest = "\(digest)" })
    }

    /// - Parameter requests: the requests that follow `start`.
    package func restore(
        _ start: VolumeRestoreStart,
        from requests: RPCRequests<VolumeRestoreRequest>,
        to responses: RPCResponseWriter<VolumeRestoreResponse>,
        by requester: Requester
    ) async throws {
        let (id, node) = try await apps.volumes(for: requester).restoreTarget(start.name, on: start.node.nonEmpty)
        guard node == own else {
            var first = VolumeRestoreRequest()
            first.start.name = "\(id)"
            first.start.node = node
            first.start.size = start.size
            return try await cluster.relay(
                StellarMethods.Volumes.restore,
                to: node,
                for: requester,
                first,
                requests,
                responses
            )
        }
        try await keeper.restore(id, size: start.size, by: requester) { token in
            try await host.unpack(id, token: token) { try await requests.next()?.content.map(ArchivePart.init) }
        }
        var response = VolumeRestoreResponse()
        response.outcome.volumes = ["\(id)"]
        response.outcome.nodes = [own]
        try await responses.send(response)
    }
}

extension ArchivePart {
    fileprivate init(_ content: VolumeRestoreRequest.OneOf_Content) throws {
        switch content {
        case .data(let data): self = .data(ByteBuffer(bytes: data))
        case .digest(""): self = .end(nil)
        case .digest(let text):
            guard let digest = ContentDigest(text) else { throw StellarError(.invalidArgument, "invalid digest") }
            self = .end(digest)
        case .start: throw StellarError(.invalidArgument, "only the first request may name the volume")
        }
    }
}

extension VolumeListResponse {
    fileprivate mutating func add(_ sizes: [String: UInt64], of node: String) {
        for index in volumes.indices where volumes[index].node == node {
            if let size = sizes[volumes[index].id] { volumes[index].size = size }
        }
        for index in trash.indices where trash[index].node == node {
            if let size = sizes[trash[index].id] { trash[index].size = size }
        }
    }
}

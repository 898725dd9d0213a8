import FoundationEssentials
import NIOCore
import StellarAPI
import StellarAgent
import StellarCore
import StellarOrchestrator
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import SwiftProtobuf
import Synchronization

/// Lists, copies and moves volumes. Passes a call on to the volume's node.
struct VolumeOperations: Sendable {
    typealias Copies = RPCResponseWriter<VolumeCopyResponse>

    /// Progress for people: more often, nobody can read it.
    private static let progressPeriod = Duration.milliseconds(250)
    /// To go through millions of files on a slow disk takes minutes.
    private static let measuringLimit = Duration.seconds(300)

    var cluster: ClusterOperations
    var host: HostVolumes
    var apps: Orchestrator

    private var own: String { cluster.own.id }

    // MARK: List, create, delete

    func list(_ request: VolumeListRequest) async throws -> VolumeListResponse {
        let found = try select(request.names, on: request.node)
        var response = VolumeListResponse()
        response.volumes = found.map(message)
        guard request.measure else { return response }
        let ids = Dictionary(grouping: found, by: \.node).mapValues { $0.map { "\($0.id)" } }
        var cluster = cluster
        cluster.limit = Self.measuringLimit
        let known = await cluster.nodes()
        let nodes = ids.keys.sorted().map { id in known.first { $0.id == id } ?? .unknown(id) }
        let all = ids.values.flatMap(\.self)
        let shares = await cluster.everywhere(nodes) {
            try await sizes(ids[own] ?? [])
        } there: {
            try await $0.volumeSizes(all)
        }
        for share in shares {
            guard let sizes = share.value else {
                response.missing.append("\(share.node.id): \(share.failure?.message ?? share.node.standing)")
                continue
            }
            for index in response.volumes.indices where response.volumes[index].node == share.node.id {
                if let size = sizes[response.volumes[index].id] { response.volumes[index].size = size }
            }
        }
        return response
    }

    /// The bytes of this node's volumes among these, by id.
    func sizes(_ ids: [String]) async throws -> [String: UInt64] {
        var sizes: [String: UInt64] = [:]
        for id in try host.folders.ids() where ids.contains("\(id)") { sizes["\(id)"] = try await host.size(id) }
        return sizes
    }

    func create(_ request: VolumeCreateRequest) async throws {
        let id = try Self.id(request.id)
        guard !id.isOfImage else {
            throw ClusterError(.invalidArgument, "\(id): a name begins with a letter or a digit")
        }
        let node = request.node.isEmpty ? own : request.node
        guard node != own else { return try await host.create(id) }
        try await cluster.client(of: node).volumes.create("\(id)", on: node)
    }

    func delete(_ request: VolumeDeleteRequest) async throws {
        let id = try Self.id(request.id)
        let nodes = try nodes(of: id).filter { request.node.isEmpty || $0 == request.node }
        guard let node = nodes.first else { throw ClusterError(.notFound, "\(request.node) has no volume \(id)") }
        guard nodes.count == 1 else {
            throw ClusterError(
                .failedPrecondition,
                "volume \(id) is on \(nodes.joined(separator: ", ")); say which: --node"
            )
        }
        guard node != own else { return try await host.delete(id) }
        try await cluster.client(of: node).volumes.delete("\(id)", on: node)
    }

    // MARK: Copy, move

    func copy(_ request: VolumeCopyRequest, _ responses: Copies) async throws {
        let ids = try volumesOfOneReplica(request.name)
        guard request.node == own else {
            return try await cluster.client(of: request.node).volumes.copy(request) { try await responses.send($0) }
        }
        if let replica = ids.first?.replica { try requireNotMoving(replica) }
        for id in ids {
            let source = try nodes(of: id)[0]
            guard source != own else {
                throw ClusterError(.failedPrecondition, "cannot copy \(id) to \(own): its newest data is there already")
            }
            try await cluster.client(of: source).volumes.backup("\(id)", on: source) {
                try await replace(id, by: $0, responses)
            }
        }
    }

    /// Copies a volume of a replica that moves to this node.
    func take(_ id: String, from node: String, _ responses: Copies) async throws {
        let id = try Self.id(id)
        try await cluster.client(of: node).peerNode.packVolume("\(id)") { try await replace(id, by: $0, responses) }
    }

    private func replace(
        _ id: VolumeID,
        by archive: RPCResponses<VolumeBackupResponse>,
        _ responses: Copies
    ) async throws {
        var (iterator, bytes, nextReport) = (archive.makeAsyncIterator(), UInt64(0), ContinuousClock.now)
        try await host.replace(id) {
            guard let part = try await iterator.next().flatMap({ ArchivePart($0.content) }) else { return nil }
            if case .data(let buffer) = part { bytes += UInt64(buffer.readableBytes) }
            if ContinuousClock.now >= nextReport {
                nextReport = .now + Self.progressPeriod
                try await responses.send(
                    .with { ($0.step, $0.volume, $0.bytes) = (VolumeStep.copying.rawValue, "\(id)", bytes) }
                )
            }
            return part
        }
        try await responses.send(
            .with { ($0.step, $0.volume, $0.bytes) = (VolumeStep.copied.rawValue, "\(id)", bytes) }
        )
    }

    func move(_ request: VolumeCopyRequest, _ responses: Copies) async throws {
        guard let replica = try volumesOfOneReplica(request.name).first?.replica else { return }
        // The nodes check again when they copy, but by then the replica is stopped.
        try host.checkAccess(toVolumesOf: replica)
        let moved = Mutex<[String]>([])
        let from = try await apps.volumeMover.move(replica, to: request.node) { step in
            try await responses.send(.with { $0.step = step.rawValue })
        } copy: { from in
            // That node itself knows best which volumes it has.
            let own = VolumeListRequest.with { ($0.names, $0.node) = (["\(replica)"], from) }
            let present = from == self.own ? try await list(own) : try await cluster.client(of: from).volumes.list(own)
            for id in present.volumes.map(\.id) where VolumeID(id)?.isOfImage == false {
                if request.node == self.own {
                    try await take(id, from: from, responses)
                } else {
                    let target = try await cluster.client(of: request.node).peerNode
                    try await target.takeVolume(id, from: from) { try await responses.send($0) }
                }
                moved.withLock { $0.append(id) }
            }
        }
        try await deleteOld(moved.withLock { $0 }, replica, from: from, to: request.node)
    }

    /// Nothing is deleted before the replica runs with the copy.
    private func deleteOld(_ ids: [String], _ replica: ContainerID, from: String, to target: String) async throws {
        let state = apps.context.store.status(of: replica, on: target)?.state
        do {
            guard state == .known(.running) else {
                throw ClusterError(.failedPrecondition, "\(replica) does not run there yet")
            }
            for id in ids { try await delete(.with { ($0.id, $0.node) = (id, from) }) }
        } catch {
            throw ClusterError(
                .failedPrecondition,
                "\(replica) is on \(target) now; its old data stays on \(from): \(Cause(of: error).message)"
            )
        }
    }

    // MARK: Backup, restore

    func backup(_ request: VolumeBackupRequest, _ responses: RPCResponseWriter<VolumeBackupResponse>) async throws {
        let id = try Self.id(request.id)
        let node = request.node.isEmpty ? try nodes(of: id)[0] : request.node
        guard node == own else {
            return try await cluster.client(of: node).volumes.backup("\(id)", on: node) { archive in
                for try await response in archive { try await responses.send(response) }
            }
        }
        try await pack(id, exclusively: false, responses)
    }

    /// Reads a volume of this node.
    ///
    /// - Parameter exclusively: Refuses while a container has it, and lets none start with it before the end.
    func pack(
        _ id: VolumeID,
        exclusively: Bool,
        _ responses: RPCResponseWriter<VolumeBackupResponse>
    ) async throws {
        let digest = try await host.pack(id, exclusively: exclusively) { bytes in
            try await responses.send(.with { $0.data = Data(bytes.readableBytesView) })
        }
        try await responses.send(.with { $0.digest = "\(digest)" })
    }

    func restore(
        _ requests: RPCRequests<VolumeRestoreRequest>,
        _ responses: RPCResponseWriter<VolumeRestoreResponse>,
        _ call: RPCServerCall
    ) async throws {
        var iterator = requests.makeAsyncIterator()
        guard case .start(var start)? = try await iterator.next()?.content else {
            throw ClusterError(.invalidArgument, "the first request must say which volume to restore")
        }
        call.subject = start.id
        let id = try Self.id(start.id)
        if start.node.isEmpty { start.node = (try? nodes(of: id).first) ?? own }
        guard start.node == own else {
            return try await cluster.relay(
                StellarMethods.Volumes.restore,
                to: start.node,
                VolumeRestoreRequest.with { $0.start = start },
                requests,
                responses
            )
        }
        try requireNotMoving(id.replica)
        try await host.replace(id) {
            guard let content = try await iterator.next()?.content else { return nil }
            switch content {
            case .data(let data): return .data(ByteBuffer(bytes: data))
            case .digest(let text): return ArchivePart(digest: text)
            case .start: throw ClusterError(.invalidArgument, "the archive has begun already")
            }
        }
        try await responses.send(.with { $0.node = own })
    }

    /// What is written into a volume that is on its way would be lost.
    private func requireNotMoving(_ replica: ContainerID) throws {
        guard apps.context.cache.current.apps[replica.app]?.isMovingVolumes(of: replica) == true else { return }
        throw ClusterError(.failedPrecondition, "\(replica) moves to another node now; try again when it is there")
    }

    // MARK: Names

    static func id(_ text: String) throws -> VolumeID {
        guard let id = VolumeID(text) else {
            throw ClusterError(.invalidArgument, "\"\(text)\" is no volume; write it as app.service.replica.volume")
        }
        return id
    }

    /// The nodes that have a volume: first that of its replica, then the one with the newest data.
    private func nodes(of id: VolumeID) throws -> [String] {
        let nodes = host.cache.store.volumes().filter { $0.id == id }.map(\.node)
        guard !nodes.isEmpty else { throw ClusterError(.notFound, "there is no volume \(id) (see: sctl volumes list)") }
        let desired = apps.context.cache.current.apps[id.replica.app]
        // While a replica moves, its data is still where it was.
        let isMoving = desired?.isMovingVolumes(of: id.replica) == true
        let home = isMoving ? desired?.moves[id.replica]?.from : desired?.assignment[id.replica]
        return nodes.filter { $0 == home } + nodes.filter { $0 != home }
    }

    private func select(_ names: [String], on node: String) throws -> [NodeVolume] {
        let all = host.cache.store.volumes().filter { node.isEmpty || $0.node == node }
        guard !names.isEmpty else { return all }
        let selections = try names.map { name in
            if let id = VolumeID(name) { return { (volume: VolumeID) in volume == id } }
            let selection = try ReplicaSearch.selections([name])[0]
            return { (volume: VolumeID) in selection.contains(volume.replica) }
        }
        return all.filter { volume in selections.contains { $0(volume.id) } }
    }

    private func volumesOfOneReplica(_ name: String) throws -> [VolumeID] {
        let ids = Set(try select([name], on: "").map(\.id)).filter { !$0.isOfImage }.sorted()
        let replicas = Set(ids.map(\.replica)).sorted()
        guard !replicas.isEmpty else { throw ClusterError(.notFound, "\(name) has no volumes") }
        guard replicas.count == 1 else {
            throw ClusterError(
                .invalidArgument,
                "\(name) has several replicas with volumes; say which, such as \(replicas[0])"
            )
        }
        return ids
    }

    private func message(_ volume: NodeVolume) -> VolumeVolume {
        .with {
            ($0.id, $0.node, $0.use) = ("\(volume.id)", volume.node, use(of: volume))
            $0.createdAt = .init(seconds: volume.status.createdAt)
            if let usedAt = volume.status.usedAt { $0.usedAt = .init(seconds: usedAt) }
        }
    }

    private func use(of volume: NodeVolume) -> VolumeVolume.Use {
        let (id, cache) = (volume.id, apps.context.cache.current)
        // What this node does not know may need it.
        guard cache.undecodable[id.replica.app] == nil, apps.context.store.hasSynced else { return .inUse }
        let desired = cache.apps[id.replica.app]
        let services = (desired?.specs ?? []).compactMap { $0.service(named: id.replica.service) }
        guard services.contains(where: { id.isOfImage || $0.volumes.contains { $0.name == id.name } }) else {
            return .unused
        }
        guard let node = desired?.assignment[id.replica] else { return .stopped }
        return node == volume.node ? .inUse : .copy
    }
}

extension ArchivePart {
    fileprivate init?(_ content: VolumeBackupResponse.OneOf_Content?) {
        switch content {
        case .data(let data): self = .data(ByteBuffer(bytes: data))
        case .digest(let text): self.init(digest: text)
        case nil: return nil
        }
    }

    fileprivate init?(digest: String) {
        let parsed = ContentDigest(digest)
        guard digest.isEmpty || parsed != nil else { return nil }
        self = .end(parsed)
    }
}

import FoundationEssentials
import NIOCore
import StellarAPI
import StellarAgent
import StellarCore
import StellarHost
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem
import StellarTransfer
import StellarVolumes
import SwiftProtobuf

/// Implements the gRPC service `io.stellar.peer.v1.Volumes`, which other nodes call to work on this node's volumes.
struct PeerVolumesService: Sendable {
    /// Enough for a request with ``VolumeRequest/maximumVolumes`` volumes and their claims.
    static let maximumRequestBytes = 2 << 20

    var node: LocalNode
    var host: HostVolumes
    var permissions: Permissions
    var reserve: DiskReserve

    var service: RPCService {
        RPCService(
            name: StellarMethods.PeerVolumes.serviceName,
            methods: [
                .serverStreaming(StellarMethods.PeerVolumes.perform) { (request: PeerVolumeRequest, writer, call) in
                    try await perform(request, by: permissions.requester(of: call), writer)
                },
                .unary(StellarMethods.PeerVolumes.snapshot) { (request: PeerVolumeSnapshotRequest, _) in
                    try await snapshot(request)
                },
                .bidirectional(StellarMethods.PeerVolumes.receive) { requests, responses, _ in
                    try await receive(requests, responses)
                },
            ]
        )
    }

    private func perform(
        _ message: PeerVolumeRequest,
        by requester: Requester,
        _ writer: RPCResponseWriter<PeerVolumeEvent>
    ) async throws {
        guard message.json.count <= Self.maximumRequestBytes, let request = VolumeRequest(Array(message.json)) else {
            throw RPCError(.invalidArgument, "invalid volume request")
        }
        var outcome = PeerVolumeOutcome()
        do {
            let entries = try await ProgressRelay.run({ try await perform(request, by: requester, progress: $0) }) {
                progress in
                try await writer.send(.with { $0.progress = Data(progress.encoded) })
            }
            outcome.entries = entries.map { PeerAppRecord($0) }
        } catch {
            let cause = StellarError(of: error)
            outcome.failure.code = Int32(clamping: cause.code.rawValue)
            outcome.failure.reason = cause.message
        }
        try await writer.send(.with { $0.outcome = outcome })
    }

    private func perform(
        _ request: VolumeRequest,
        by requester: Requester,
        progress: @escaping VolumeProgressHandler
    ) async throws -> [StoreEntry] {
        guard [.delete(isPermanent: true), .purge].contains(request.action) else {
            return try await node.perform(request, by: requester, progress)
        }
        return try await reserve.use(isLimited: !requester.apps.isEmpty) {
            try await node.perform(request, by: requester, progress)
        }
    }

    /// Checks that this node expects the transfer.
    private func incomingVolume(_ name: String, token: String) async throws -> VolumeID {
        guard let id = VolumeID(name), VolumeTransfer.isToken(token) else {
            throw RPCError(.invalidArgument, "invalid volume transfer")
        }
        try await node.reconciler.volumes.checkIncoming(id, token: token)
        return id
    }

    private func snapshot(_ request: PeerVolumeSnapshotRequest) async throws -> PeerVolumeSnapshotResponse {
        let id: VolumeID = try await incomingVolume(request.volume, token: request.token)
        var response: PeerVolumeSnapshotResponse = PeerVolumeSnapshotResponse()
        if let token = try await host.snapshot(of: id) { response.token = token }
        if !request.digestOf.isEmpty {
            response.digest = Data(
                try await host.digest(of: id, snapshot: request.digestOf, token: request.token) ?? []
            )
        }
        if request.wantsCompressions {
            response.compressions = await TransferMode.Compression.installed().map(\.rawValue)
        }
        return response
    }

    private func receive(
        _ requests: RPCRequests<PeerVolumeReceiveRequest>,
        _ responses: RPCResponseWriter<PeerVolumeReceiveResponse>
    ) async throws {
        let next: @Sendable () async throws -> PeerVolumeReceiveRequest? = {
            var iterator = requests.makeAsyncIterator()
            return try await iterator.next()
        }
        guard let start = try await next(), let step = TransferStep(rawValue: start.step) else {
            throw RPCError(.invalidArgument, "the first request must name a step of the transfer")
        }
        let mode: TransferMode = TransferMode(
            compression: TransferMode.Compression(rawValue: start.mode.compression),
            sendsWholeFiles: start.mode.wholeFiles,
            isBackground: start.mode.background
        )
        guard mode.compression != nil || start.mode.compression.isEmpty else {
            throw RPCError(.invalidArgument, "unknown compression")
        }
        let id: VolumeID = try await incomingVolume(start.transfer.volume, token: start.transfer.token)
        try await host.folders.receive(step, mode: mode, of: id, token: start.transfer.token) {
            try await next().map { ByteBuffer(bytes: $0.data) }
        } output: { bytes in
            try await responses.send(.with { $0.data = Data(bytes) })
        }
    }
}

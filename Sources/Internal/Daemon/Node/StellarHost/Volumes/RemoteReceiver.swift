import FoundationEssentials
package import NIOCore
import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import StellarSystem
import StellarTransfer
import StellarVolumes
import SwiftProtobuf
import Synchronization

/// The receiving side of a transfer on another node, called over gRPC.
private struct RemoteReceiver: TransferReceiver {
    /// The bytes that measure a link: enough that the start of the call and the bursts of a rate limit count for little.
    private static let probeSize: Int = 16 << 20
    private static let probeChunkSize: Int = 60 << 10

    var node: NodeView
    var cluster: ClusterOperations
    var transfer: PeerVolumeTransfer

    func snapshot() async throws -> String? {
        let response: PeerVolumeSnapshotResponse = try await ask { _ in }
        return response.hasToken ? response.token : nil
    }

    func digest(ofSnapshot snapshot: String) async throws -> [UInt8]? {
        let response: PeerVolumeSnapshotResponse = try await ask { $0.digestOf = snapshot }
        return response.digest.isEmpty ? nil : Array(response.digest)
    }

    func link() async throws -> TransferLink {
        async let installed: Set<TransferMode.Compression> = TransferMode.Compression.installed()
        let offered: [String] = try await ask { $0.wantsCompressions = true }.compressions
        let common: Set<TransferMode.Compression> = await installed.filter { offered.contains($0.rawValue) }
        let isSelfMetered: Bool = await cluster.nodes().contains { $0.isSelf && $0.isMetered }
        return TransferLink(
            compressions: common,
            isDistant: node.distance.isDistant,
            isMetered: isSelfMetered || node.isMetered
        )
    }

    func measureRate() async throws -> Double {
        let chunk: ByteBuffer = ByteBuffer(repeating: 0, count: Self.probeChunkSize)
        let sent: Atomic<Int> = Atomic(0)
        let clock: HostClock = cluster.clock
        let start: ContinuousClock.Instant = clock.now
        let limit: Duration = .seconds(Double(Self.probeSize) / TransferLink.wholeFileRate)
        try await run(.discard, mode: TransferMode()) {
            guard sent.load(ordering: .relaxed) < Self.probeSize, clock.now - start < limit else { return nil }
            sent.add(chunk.readableBytes, ordering: .relaxed)
            return chunk
        } output: { _ in
        }
        return Double(sent.load(ordering: .relaxed)) / ((clock.now - start) / Duration.seconds(1))
    }

    private func ask(_ fill: (inout PeerVolumeSnapshotRequest) -> Void) async throws -> PeerVolumeSnapshotResponse {
        var request: PeerVolumeSnapshotRequest = PeerVolumeSnapshotRequest()
        request.volume = transfer.volume
        request.token = transfer.token
        fill(&request)
        return try await namingNode { try await cluster.clients.client(node, limit: nil).peerVolumes.snapshot(request) }
    }

    func run(
        _ step: TransferStep,
        mode: TransferMode,
        input: @escaping ByteSource,
        output: @escaping ByteSink
    ) async throws {
        var start = PeerVolumeReceiveRequest()
        start.transfer = transfer
        start.step = step.rawValue
        start.mode.compression = mode.compression?.rawValue ?? ""
        start.mode.wholeFiles = mode.sendsWholeFiles
        start.mode.background = mode.isBackground
        try await StreamBuffers.process.reusing { try await stream(start, input: input, output: output) }
    }

    private func stream(
        _ start: PeerVolumeReceiveRequest,
        input: @escaping ByteSource,
        output: @escaping ByteSink
    ) async throws {
        try await namingNode {
            let client = try await cluster.clients.client(node, limit: nil)
            try await client.rpc.withCall(
                StellarMethods.PeerVolumes.receive,
                sending: PeerVolumeReceiveRequest.self,
                returning: PeerVolumeReceiveResponse.self,
                options: client.options
            ) { call in
                try await call.send(start)
                // If sending fails, the response has the reason.
                async let _: Void? = {
                    defer { call.finishSending() }
                    while let bytes = try? await input() {
                        guard (try? await call.send(.with { $0.data = Data(bytes) })) != nil else { return }
                    }
                }()
                for try await response in call.responses { try await output(ByteBuffer(bytes: response.data)) }
            }
        }
    }

    private func namingNode<Result>(_ body: () async throws -> Result) async throws -> Result {
        do {
            return try await body()
        } catch {
            try Task.checkCancellation()
            throw VolumeTransfer.failure(of: transfer.volume, to: node.id, error)
        }
    }
}

extension ClusterOperations: VolumeReceivers {
    func receiver(of volume: VolumeID, on node: NodeView, token: String) -> any TransferReceiver {
        var transfer = PeerVolumeTransfer()
        transfer.volume = volume.description
        transfer.token = token
        return RemoteReceiver(node: node, cluster: self, transfer: transfer)
    }
}

extension Data {
    /// Copies the readable bytes of a buffer.
    package init(_ buffer: ByteBuffer) { self = buffer.withUnsafeReadableBytes { Data($0) } }
}

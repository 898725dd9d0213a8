import FoundationEssentials
package import NIOCore
import StellarAPI
import StellarCore
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarRuntime
import StellarState
import StellarTransfer
import StellarVolumes
import SwiftProtobuf

/// The receiving side of a transfer on another node, called over gRPC.
private struct RemoteReceiver: TransferReceiver {
    var node: NodeView
    var clients: NodeClients
    var transfer: PeerVolumeTransfer

    func snapshot() async throws -> String? {
        try await namingNode {
            let response = try await clients.client(node, limit: nil).peerVolumes.snapshot(transfer)
            return response.hasToken ? response.token : nil
        }
    }

    func run(_ step: TransferStep, input: @escaping ByteSource, output: @escaping ByteSink) async throws {
        var start = PeerVolumeReceiveRequest()
        start.transfer = transfer
        start.step = step.rawValue
        try await namingNode {
            let client = try await clients.client(node, limit: nil)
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

extension NodeClients: VolumeReceivers {
    nonisolated func receiver(of volume: VolumeID, on node: NodeView, token: String) -> any TransferReceiver {
        var transfer = PeerVolumeTransfer()
        transfer.volume = volume.description
        transfer.token = token
        return RemoteReceiver(node: node, clients: self, transfer: transfer)
    }
}

extension Data {
    /// Copies the readable bytes of a buffer.
    package init(_ buffer: ByteBuffer) { self = buffer.withUnsafeReadableBytes { Data($0) } }
}

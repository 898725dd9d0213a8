import StellarAPI
import StellarBackup
import StellarCore
import StellarPeers
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

/// Implements the gRPC services `stellar.services.backup.v1.Backups` and `io.stellar.peer.v1.Backups`.
struct BackupService: Sendable {
    var backups: BackupCoordinator
    var cluster: ClusterOperations
    var permissions: Permissions

    var service: RPCService {
        RPCService(
            name: StellarMethods.Backups.serviceName,
            methods: [
                .unary(StellarMethods.Backups.setup, checkedBy: permissions) {
                    (request: BackupSetupRequest, _) -> BackupSetupResponse in
                    if let other = try await activeNode() { return try await other.backups.setup(request) }
                    return try await backups.setUp(request.storage)
                },
                .unary(StellarMethods.Backups.list) { (_: Google_Protobuf_Empty, _) in try await backups.list() },
                coordinated(StellarMethods.Backups.run) { (_: Google_Protobuf_Empty, report) in
                    try await backups.backUp(report: report)
                },
                coordinated(StellarMethods.Backups.verify) { (_: Google_Protobuf_Empty, report) in
                    try await backups.verify(report: report)
                },
                coordinated(StellarMethods.Backups.restore, backups.restore),
                coordinated(StellarMethods.Backups.applyRestore, backups.restore),
                local(StellarMethods.Backups.planRestore, backups.planRestore),
                .unary(StellarMethods.Backups.reinstate) { (request: BackupReinstateRequest, _) in
                    try await backups.retirement.reinstate(request.node)
                },
                local(StellarMethods.Backups.restoreCluster, backups.context.restoreCluster),
            ]
        )
    }

    var peerService: RPCService {
        let perform = RPCMethodHandler.serverStreaming(StellarMethods.PeerBackups.perform) {
            (task: PeerBackupTask, writer: RPCResponseWriter<PeerBackupTaskEvent>, _) in
            let result = try await ProgressRelay.run({ try await backups.context.perform(task, report: $0) }) { event in
                try await writer.send(.with { $0.progress = event })
            }
            try await writer.send(.with { $0.result = result })
        }
        return RPCService(name: StellarMethods.PeerBackups.serviceName, methods: [perform])
    }

    /// The node to forward a call to; nil for this one. Forwarding cannot loop, because it leads to ever better ranks.
    private func activeNode() async throws -> APIClient? {
        let node = await backups.activeNode()
        return node == cluster.own.id ? nil : try await cluster.client(of: node)
    }

    private func local<Request: Message>(
        _ method: RPCMethod,
        _ body: @escaping @Sendable (Request, @escaping BackupReporter) async throws -> Void
    ) -> RPCMethodHandler {
        .serverStreaming(method) { (request: Request, writer: RPCResponseWriter<BackupEvent>, call) in
            try await permissions.acting(for: call) {
                try await ProgressRelay.run({ try await body(request, $0) }) { try await writer.send($0) }
            }
        }
    }

    private func coordinated<Request: Message>(
        _ method: RPCMethod,
        _ body: @escaping @Sendable (Request, @escaping BackupReporter) async throws -> Void
    ) -> RPCMethodHandler {
        .serverStreaming(method) { (request: Request, writer: RPCResponseWriter<BackupEvent>, call) in
            try await permissions.acting(for: call) {
                guard let other = try await activeNode() else {
                    return try await ProgressRelay.run({ try await body(request, $0) }) { try await writer.send($0) }
                }
                try await other.rpc.withCall(
                    method,
                    sending: Request.self,
                    returning: BackupEvent.self,
                    options: other.options
                ) { relayed in
                    try await relayed.send(request)
                    relayed.finishSending()
                    for try await event in relayed.responses { try await writer.send(event) }
                }
            }
        }
    }
}

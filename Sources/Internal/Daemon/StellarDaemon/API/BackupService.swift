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
    /// Marks a call that another node has forwarded to its choice of a coordinator.
    private static let forwardedHeader = "stellar-backup-forwarded"

    var backups: BackupCoordinator
    var cluster: ClusterOperations
    var permissions: Permissions

    var service: RPCService {
        RPCService(
            name: StellarMethods.Backups.serviceName,
            methods: [
                .unary(StellarMethods.Backups.setup.name) { (request: BackupSetupRequest, call: RPCServerCall) in
                    try await withStatus { try await setUp(request, for: call) }
                },
                .unary(StellarMethods.Backups.list) { (_: Google_Protobuf_Empty, _) in try await backups.list() },
                operation(StellarMethods.Backups.run) { (request: BackupRunRequest, requester, report) in
                    try await backups.backUp(request, by: requester, report: report)
                },
                operation(StellarMethods.Backups.verify) { (_: Google_Protobuf_Empty, requester, report) in
                    try await backups.verify(by: requester, report: report)
                },
                operation(StellarMethods.Backups.restore, check: backups.context.checkNodesCanRestore, backups.restore),
                operation(
                    StellarMethods.Backups.planRestore,
                    isCoordinated: false,
                    check: backups.context.checkNodesCanRestore,
                    backups.planRestore
                ),
                .unary(StellarMethods.Backups.reinstate) { (request: BackupReinstateRequest, _) in
                    try await backups.retirement.reinstate(request.node)
                },
                operation(StellarMethods.Backups.restoreCluster, isCoordinated: false, backups.context.restoreCluster),
            ]
        )
    }

    var peerService: RPCService {
        let perform = RPCMethodHandler.serverStreaming(StellarMethods.PeerBackups.perform) {
            (task: PeerBackupTask, writer: RPCResponseWriter<PeerBackupTaskEvent>, call) in
            let requester = try permissions.requester(of: call)
            let result = try await ProgressRelay.run({
                try await backups.context.perform(task, by: requester, report: $0)
            }) { event in
                try await writer.send(.with { $0.progress = event })
            }
            try await writer.send(.with { $0.result = result })
        }
        return RPCService(name: StellarMethods.PeerBackups.serviceName, methods: [perform])
    }

    private func setUp(_ request: BackupSetupRequest, for call: RPCServerCall) async throws -> BackupSetupResponse {
        try call.accept(request)
        let requester = try permissions.requester(of: call)
        if let other = try await activeNode(for: call, by: requester) { return try await other.backups.setup(request) }
        return try await backups.setUp(request)
    }

    /// The node to forward a call to; nil for this one. A call is forwarded only once, because nodes can disagree.
    private func activeNode(for call: RPCServerCall, by requester: Requester) async throws -> APIClient? {
        guard call.metadata[Self.forwardedHeader] == nil else { return nil }
        let node = await backups.activeNode()
        guard node != cluster.own.id else { return nil }
        var client = try await cluster.client(of: node, for: requester)
        client.options.metadata[Self.forwardedHeader] = "1"
        return client
    }

    /// - Parameters:
    ///   - isCoordinated: Whether the call goes to the node that coordinates backups.
    ///   - check: Runs on this node, before the call is forwarded.
    private func operation<Request: Message>(
        _ method: RPCMethod,
        isCoordinated: Bool = true,
        check: (@Sendable (Request) async throws -> Void)? = nil,
        _ body: @escaping @Sendable (Request, Requester, @escaping BackupReporter) async throws -> Void
    ) -> RPCMethodHandler {
        .serverStreaming(method) { (request: Request, writer: RPCResponseWriter<BackupEvent>, call) in
            let requester = try permissions.requester(of: call)
            try await check?(request)
            guard isCoordinated, let other = try await activeNode(for: call, by: requester) else {
                return try await ProgressRelay.run({ try await body(request, requester, $0) }) {
                    try await writer.send($0)
                }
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

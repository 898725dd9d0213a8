import StellarAPI
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.volume.v1.Volumes`.
struct VolumeService: Sendable {
    private typealias Methods = StellarMethods.Volumes

    /// The limit for each text in a request. Error messages and the audit log repeat these texts.
    static let maximumNameBytes = 512
    /// The most names in one list request.
    static let maximumNames = 1000

    var volumes: VolumeOperations
    var permissions: Permissions

    var service: RPCService { RPCService(name: Methods.serviceName, methods: changes + transfers + dataMethods) }

    private var changes: [RPCMethodHandler] {
        [
            change(Methods.create) { (request: VolumeCreateRequest, commands) in
                VolumeOutcome(try await commands.create(request.name, on: request.node.nonEmpty))
            },
            change(Methods.delete) { (request: VolumeDeleteRequest, commands) in
                let outcomes = try await commands.delete(request.name, and: request.others, on: request.node.nonEmpty)
                return .with {
                    $0.volumes = [request.name] + request.others
                    $0.nodes = outcomes.map(\.node)
                    $0.notes = outcomes.flatMap(\.notes)
                }
            },
            change(Methods.purge) { (request: VolumePurgeRequest, commands) in
                var outcome = VolumeOutcome()
                outcome.volumes = [request.name]
                outcome.nodes = try await commands.purge(
                    request.name,
                    on: request.node.nonEmpty,
                    isTrashOnly: request.trashOnly,
                    isConfirmed: request.confirmed
                )
                return outcome
            },
            change(Methods.undelete) { (request: VolumeUndeleteRequest, commands) in
                VolumeOutcome(
                    try await commands.undelete(
                        request.name,
                        item: request.item.nonEmpty,
                        isConfirmed: request.confirmed
                    )
                )
            },
            change(Methods.rename) { (request: VolumeRenameRequest, commands) in
                VolumeOutcome(try await commands.rename(request.name, to: request.newName))
            },
            change(Methods.promote) { (request: VolumeReplaceRequest, commands) in
                VolumeOutcome(
                    try await commands.promote(request.name, on: request.node.nonEmpty, isConfirmed: request.confirmed)
                )
            },
            change(Methods.reset) { (request: VolumeReplaceRequest, commands) in
                VolumeOutcome(
                    try await commands.reset(request.name, on: request.node.nonEmpty, isConfirmed: request.confirmed)
                )
            },
        ]
    }

    private var transfers: [RPCMethodHandler] {
        [
            transfer(Methods.copy) { request, commands, progress in
                guard !request.node.isEmpty else {
                    throw AppError(.invalidArgument, "specify the node to copy the volume to")
                }
                return try await commands.copy(request.name, to: request.node, progress)
            },
            transfer(Methods.move) { request, commands, progress in
                try await commands.move(
                    request.name,
                    to: request.node.nonEmpty,
                    isConfirmed: request.confirmed,
                    progress
                )
            },
        ]
    }

    private var dataMethods: [RPCMethodHandler] {
        [
            .unary(Methods.list) { (request: VolumeListRequest, _) in
                try Self.checkSize(of: request)
                return try await volumes.list(request)
            },
            .serverStreaming(Methods.backup) { (request: VolumeBackupRequest, writer, call) in
                try Self.checkSize(of: request)
                try await volumes.backup(request, to: writer, by: permissions.requester(of: call))
            },
            upload(Methods.restore, start: { $0.start }, volumes.restore),
            upload(Methods.seed, start: { $0.start }, volumes.seed),
            upload(Methods.ingest, start: { $0.start }, volumes.ingest),
        ]
    }

    /// A method whose first request names the volume, and whose other requests have data.
    private func upload<Request: Message, Response: Message, Start: Message & VolumeMessage>(
        _ method: RPCMethod,
        start: @escaping @Sendable (Request) -> Start,
        _ body:
            @escaping @Sendable (Start, RPCRequests<Request>, RPCResponseWriter<Response>, Requester) async throws ->
            Void
    ) -> RPCMethodHandler {
        .bidirectional(method) { (requests: RPCRequests<Request>, writer: RPCResponseWriter<Response>, call) in
            var iterator = requests.makeAsyncIterator()
            guard let start = try await iterator.next().map(start), start.texts.first != "" else {
                throw AppError(.invalidArgument, "the first request must name the volume")
            }
            try call.accept(start)
            try Self.checkSize(of: start)
            try await body(start, requests, writer, permissions.requester(of: call))
        }
    }

    private func change<Request: Message & VolumeMessage>(
        _ method: RPCMethod,
        _ body: @escaping @Sendable (Request, VolumeCommands) async throws -> VolumeOutcome
    ) -> RPCMethodHandler {
        .unary(method, checkedBy: permissions) { (request: Request, _, requester) -> VolumeOutcome in
            try Self.checkSize(of: request)
            return try await body(request, volumes.apps.volumes(for: requester))
        }
    }

    private func transfer(
        _ method: RPCMethod,
        _ body:
            @escaping @Sendable (VolumeCopyRequest, VolumeCommands, @escaping VolumeProgressHandler) async throws ->
            VolumeCommands.Outcome
    ) -> RPCMethodHandler {
        .serverStreaming(method) { (request: VolumeCopyRequest, writer: RPCResponseWriter<VolumeCopyResponse>, call) in
            try Self.checkSize(of: request)
            let commands = volumes.apps.volumes(for: try permissions.requester(of: call))
            let outcome = try await ProgressRelay.run({ try await body(request, commands, $0) }) {
                (progress: VolumeProgress) in
                var response = VolumeCopyResponse()
                response.step = progress.step.rawValue
                response.volume = progress.volume?.description ?? ""
                response.bytes = progress.bytes
                try await writer.send(response)
            }
            try await writer.send(.with { $0.outcome = VolumeOutcome(outcome) })
        }
    }

    static func checkSize(of request: some VolumeMessage) throws {
        // The one extra text is the node.
        guard request.texts.count <= maximumNames + 1, request.texts.allSatisfy({ $0.utf8.count <= maximumNameBytes })
        else {
            throw AppError(
                .invalidArgument,
                "a request can have at most \(maximumNames) names of at most \(maximumNameBytes) bytes each"
            )
        }
    }
}

/// A request of the Volumes service.
protocol VolumeMessage {
    /// All of its text fields.
    var texts: [String] { get }
}

extension VolumeBackupRequest: VolumeMessage { var texts: [String] { [name, node] } }
extension VolumeCopyRequest: VolumeMessage { var texts: [String] { [name, node] } }
extension VolumeCreateRequest: VolumeMessage { var texts: [String] { [name, node] } }
extension VolumeDeleteRequest: VolumeMessage { var texts: [String] { [name, node] } }
extension VolumeListRequest: VolumeMessage { var texts: [String] { names + [node] } }
extension VolumePurgeRequest: VolumeMessage { var texts: [String] { [name, node] } }
extension VolumeRenameRequest: VolumeMessage { var texts: [String] { [name, newName] } }
extension VolumeReplaceRequest: VolumeMessage { var texts: [String] { [name, node] } }
extension VolumeRestoreStart: VolumeMessage { var texts: [String] { [name, node] } }
extension VolumeSeedStart: VolumeMessage { var texts: [String] { [name, digest, untracked] } }
extension VolumeIngestStart: VolumeMessage { var texts: [String] { [name, node, step, token] } }
extension VolumeUndeleteRequest: VolumeMessage { var texts: [String] { [name, item] } }

extension VolumeOutcome {
    init(_ outcome: VolumeCommands.Outcome) {
        self.init()
        volumes = outcome.volumes.map(\.description)
        nodes = outcome.node.isEmpty ? [] : [outcome.node]
        notes = outcome.notes
    }
}

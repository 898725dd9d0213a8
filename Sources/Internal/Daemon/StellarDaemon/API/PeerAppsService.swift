import StellarAPI
import StellarAgent
import StellarCore
import StellarPlanning
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `io.stellar.peer.v1.Apps`, which other nodes call to run their commands on this node.
struct PeerAppsService: Sendable {
    /// The interval between heartbeats on a response stream. Must be well below ``PeerTimeout/silence``.
    static let heartbeat = Duration.seconds(1)

    var node: LocalNode
    var routes: RouteConfirmation
    var reserve: DiskReserve?

    var service: RPCService {
        let node = node
        return RPCService(
            name: StellarMethods.PeerApps.serviceName,
            methods: [
                .unary(StellarMethods.PeerApps.newest) { (request: PeerAppNewestRequest, _) in
                    let records = node.records(
                        of: request.app,
                        differentFrom: request.hasKnown ? AppVersion(request.known) : nil
                    )
                    return PeerAppNewestResponse.with { $0.records = records?.messages ?? [] }
                },
                .unary(StellarMethods.PeerApps.store) { (request: PeerAppApplyRequest, _) in
                    try await node.store(Self.records(in: request))
                },
                .unary(StellarMethods.PeerApps.resolve) { (request: PeerAppResolveRequest, _) in
                    let found = try await node.resolve(request.image, PullPolicy(rawValue: request.pullPolicy))
                    return PeerAppResolveResponse.with { ($0.digest, $0.note) = (found.digest, found.note ?? "") }
                },
                .serverStreaming(StellarMethods.PeerApps.prepare) { (request: PeerAppPrepareRequest, writer, _) in
                    let images = try request.images.map { try Self.slot($0) }
                    try await respond(writer) { try await node.prepare(images, $0).message }
                },
                .serverStreaming(StellarMethods.PeerApps.apply) {
                    (request: PeerAppApplyRequest, writer: RPCResponseWriter<PeerAppEvent>, call) in
                    let records = try Self.records(in: request)
                    func apply() async throws {
                        try await respond(writer) {
                            try await node.apply(records, request.requested ? .requested : .noticed, $0).message
                        }
                    }
                    // Deleting an app frees space.
                    guard records.revision.value == nil, let reserve else { return try await apply() }
                    try await reserve.use(for: call) { try await apply() }
                },
                .serverStreaming(StellarMethods.PeerApps.restart) { (request: PeerAppRestartRequest, writer, _) in
                    let ids = try request.slots.map { try Self.id($0) }
                    try await respond(writer) { try await node.restart(ids, $0).message }
                },
                .unary(StellarMethods.PeerApps.confirmRoutes) { (request: PeerAppApplyRequest, _) in
                    try await routes.install(request)
                },
            ]
        )
    }

    private static func records(in request: PeerAppApplyRequest) throws -> AppRecords {
        guard let records = AppRecords(request.records) else {
            throw RPCError(.invalidArgument, "invalid request: the first record must be an app version")
        }
        return records
    }

    private static func id(_ text: String) throws -> ContainerID {
        guard let id = ContainerID(text) else { throw RPCError(.invalidArgument, "invalid replica id \"\(text)\"") }
        return id
    }

    private static func slot(_ image: PeerAppPrepareRequest.Image) throws -> Slot {
        let id = try id(image.slot)
        var service = Service(name: id.service, image: image.image, snapshotter: image.snapshotter)
        service.pullPolicy = PullPolicy(rawValue: image.pullPolicy)
        return Slot(id: id, service: service)
    }

    /// Runs `work` and streams its progress, then its outcome. Sends heartbeats so that the caller does not time out.
    private func respond(
        _ writer: RPCResponseWriter<PeerAppEvent>,
        _ work: @escaping @Sendable (@escaping ProgressHandler) async throws -> PeerAppOutcome
    ) async throws {
        let own = self.node.reconciler.node.id
        let outcome = try await ProgressRelay.run(
            { progress in try await work { progress($0) } },
            heartbeat: (nil as SlotProgress?, Self.heartbeat, node.reconciler.clock)
        ) { line in
            var event = PeerAppEvent()
            if let line { event.progress = line.message(own: own) }
            try await writer.send(event)
        }
        var event = PeerAppEvent()
        event.outcome = outcome
        try await writer.send(event)
    }
}

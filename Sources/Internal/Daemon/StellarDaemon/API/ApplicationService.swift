import StellarAPI
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.application.v1.Application`.
struct ApplicationService: Sendable {
    var apps: Orchestrator
    var view: AppsView
    var images: ImageKeeper
    var proxy: ProxyService
    var identity: NodeIdentity
    /// Returns a description of each problem that this node currently has.
    var problems: @Sendable () async -> [String]
    var permissions: Permissions

    var service: RPCService {
        RPCService(name: StellarMethods.Application.serviceName, methods: listings + streams + inspections)
    }

    private var listings: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Application.list) { (_: ApplicationListRequest, caller) in
                var response = ApplicationListResponse()
                let all = await view.applications()
                response.applications = permissions.shown(all, to: caller)
                response.missing = await apps.context.nodesWithUnseenChanges().map(\.missing)
                return response
            },
            .unary(StellarMethods.Application.get, checkedBy: permissions) {
                (request: ApplicationGetRequest, caller, requester) in
                var response = ApplicationGetResponse()
                let app = try await view.application(request.name)
                response.application = permissions.shown(app, to: caller)
                // The hashes could confirm a guess of a secret that this client cannot read.
                if response.application.definition.hasProvenance,
                    (try? requester.checkAccess(toExisting: apps.context.cache.current.apps[request.name])) == nil
                {
                    response.application.definition.provenance.inputs = [:]
                }
                return response
            },
        ]
    }

    private var streams: [RPCMethodHandler] {
        [
            .serverStreaming(StellarMethods.Application.create) {
                (request: ApplicationCreateRequest, writer: RPCResponseWriter<ApplicationProgress>, call) in
                let note: @Sendable (String) async throws -> Void = { text in
                    try await writer.send(.with { ($0.node, $0.message) = (apps.context.node.id, text) })
                }
                // A change that keeps the images, such as `node remove --gone --move-apps`, is not a deploy.
                let deployed = request.keepImages ? nil : request.name
                try await respond(writer, to: call, warnsOfProblems: true, deploying: deployed) {
                    try await create(request, by: $0, note: note, $1)
                }
            }.accepting(requestsUpTo: ApplicationCreateRequest.maximumSize),
            .serverStreaming(StellarMethods.Application.scale) {
                (request: ApplicationScaleRequest, writer, call) in
                try await respond(writer, to: call, warnsOfProblems: true) {
                    try await apps.commands.run(apps.change(for: request, by: $0), $1)
                }
            },
            .serverStreaming(StellarMethods.Application.stop) {
                (request: ApplicationStopRequest, writer, call) in
                try await respond(writer, to: call, removing: request.name) {
                    let command: AppCommand = request.discardContainers ? .down(request.name) : .stop(request.name)
                    try await apps.commands.run(command, by: $0, $1)
                }
            },
            .serverStreaming(StellarMethods.Application.start) {
                (request: ApplicationStartRequest, writer, call) in
                try await respond(writer, to: call, warnsOfProblems: true) {
                    try await apps.commands.run(.start(request.name), by: $0, $1)
                }
            },
            .serverStreaming(StellarMethods.Application.delete) {
                (request: ApplicationDeleteRequest, writer, call) in
                try await respond(writer, to: call, removing: request.name) {
                    if try await apps.giveUpAwaitedSite(of: request.name, by: $0) { return }
                    try await apps.commands.run(.delete(request.name), by: $0, $1)
                }
            },
            .serverStreaming(StellarMethods.Application.restart) {
                (request: ApplicationRestartRequest, writer, call) in
                try await respond(writer, to: call) { try await apps.restarts.restart(request.name, $1) }
            },
            .serverStreaming(StellarMethods.Application.rollback) {
                (request: ApplicationRollbackRequest, writer, call) in
                try await respond(writer, to: call, deploying: request.name) {
                    try await apps.commands.run(apps.change(for: request, by: $0), $1)
                }
            },
        ]
    }

    private var inspections: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Application.plan, checkedBy: permissions) {
                (request: ApplicationPlanRequest, _, requester) in
                try await checkRegistries(of: request.create, for: requester)
                var plan = try await apps.plan(request, by: requester)
                if let warning = await apps.context.minorityWarning() { plan.warnings.append(warning) }
                return plan
            }.accepting(requestsUpTo: ApplicationCreateRequest.maximumSize),
            .unary(StellarMethods.Application.why, checkedBy: permissions) {
                (request: ApplicationWhyRequest, _, requester) in
                var response = ApplicationWhyResponse()
                response.lines = await apps.maintenance.blockedDrains(of: request.name)
                response.lines += try await view.why(request.name, isVerbose: request.verbose, for: requester)
                return response
            },
            .unary(StellarMethods.Application.history) { (request: ApplicationHistoryRequest, caller) in
                var response = ApplicationHistoryResponse()
                response.versions = try view.history(
                    of: request.name,
                    withDetails: permissions.showsDetails(to: caller),
                    showsValues: request.showValues
                )
                response.missing = await apps.context.nodesWithUnseenChanges(to: request.name).map(\.missing)
                let lost = await images.versionsWithoutImages(of: request.name)
                for (index, version) in response.versions.enumerated() {
                    response.versions[index].imageMissing = lost.contains(version.id)
                }
                return response
            },
            .unary(StellarMethods.Application.rebalance) { (request: ApplicationRebalanceRequest, _) in
                var response = ApplicationRebalanceResponse()
                response.steps = try await apps.maintenance.rebalance(request.name, isDryRun: request.dryRun).map {
                    moved in
                    .with {
                        ($0.replica, $0.node, $0.action) = (moved.id.description, moved.to, "move")
                        let ports = moved.ports.map(\.message).joined(separator: " ")
                        $0.note = "currently on \(moved.from)" + (ports.isEmpty ? "" : ". \(ports)")
                    }
                }
                return response
            },
        ]
    }

    /// - Parameter note: receives hints, and a message for each way in which the deploy differs from the request.
    private func create(
        _ request: ApplicationCreateRequest,
        by requester: Requester,
        note: (String) async throws -> Void,
        _ progress: @escaping CommandProgressHandler
    ) async throws {
        try await checkRegistries(of: request, for: requester)
        var change = try await apps.change(for: request, by: requester, note: note)
        change.secrets.clusterKey = try identity.secretSeed
        try await apps.commands.run(change, progress)
        guard let deployed = apps.context.cache.current.apps[change.command.app] else { return }
        for text in deployed.imageVolumeNotes + deployed.bindMountNotes {
            try await note(text)
        }
    }

    private func checkRegistries(of request: ApplicationCreateRequest, for requester: Requester) async throws {
        guard !requester.isAdmin else { return }
        try await images.exchange.checkRegistries(of: request.decodedSpec?.services.map(\.image) ?? [], for: requester)
    }

    /// Runs a command for the caller, and streams its progress and then its result.
    ///
    /// - Parameters:
    ///   - app: The app that the command deploys.
    ///   - removed: The app, service or replica that the caller relies on being gone.
    func respond(
        _ writer: RPCResponseWriter<ApplicationProgress>,
        to call: RPCServerCall,
        warnsOfProblems: Bool = false,
        deploying app: String? = nil,
        removing removed: String? = nil,
        _ command: @escaping @Sendable (Requester, @escaping CommandProgressHandler) async throws -> Void
    ) async throws {
        let node = apps.context.node.id
        let before = Array(apps.context.cache.current.apps.values)
        var outcome = DeployOutcome(app: app ?? "")
        do {
            let requester = try permissions.requester(of: call)
            try await ProgressRelay.run({ try await command(requester, $0) }) { event in
                outcome.add(event)
                switch event {
                case .replica(let replica): try await writer.send(replica.message(own: node))
                case .note(let text): try await writer.send(.with { $0.message = text })
                case .live(let report): try await writer.send(.with { $0.live = ApplicationLive(report) })
                case .warning, .portChange, .url: break
                }
            }
            if removed != nil { outcome.requireRemoval() }
            if let name = app ?? removed.flatMap({ Selection($0)?.app }),
                let earlier = before.first(where: { $0.name == name })
            {
                outcome.requireContact(withNodesOf: earlier, available: await apps.context.nodes().availableIDs)
            }
        } catch {
            // A command that was refused has no result.
            guard (error as? AppError)?.outcome != nil || !outcome.result.failures.isEmpty else {
                if let warning = await apps.context.minorityWarning() {
                    try? await writer.send(.with { $0.message = warning })
                }
                throw error
            }
            outcome.fail(error)
        }
        let desired = app.flatMap { apps.context.cache.current.apps[$0] }
        if let warning = await apps.context.minorityWarning() { outcome.warn([warning]) }
        if desired != nil { outcome.warnOfPorts() }
        if outcome.error == nil {
            // Warn about problems that may keep clients from reaching the replicas.
            if warnsOfProblems {
                var current: [String] = await problems()
                if call.caller.isLimited { current.hideDetails() }
                outcome.warn(current.map { "\(node): \($0)" })
                outcome.warn(apps.context.store.hostProblems(on: await apps.context.nodes().availableIDs))
            }
            if let app {
                let after = ProxyRoutes(apps.context.cache.current.apps.values)
                outcome.warn(await proxy.warnings(afterDeploying: app, from: ProxyRoutes(before), to: after))
            }
        }
        var message = ApplicationProgress()
        message.result = outcome.result
        if let desired, let revision = AppHistory(of: desired.app.name, in: apps.context.store).current(in: desired) {
            message.result.version = UInt32(clamping: revision.number)
        }
        try await writer.send(message)
        if let error = outcome.error { throw error }
    }
}

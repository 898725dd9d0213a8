import StellarAPI
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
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
    /// nil in an open cluster.
    var identity: NodeIdentity?
    /// Returns a description of each problem that this node currently has.
    var problems: @Sendable () async -> [String]
    var permissions = Permissions()

    var service: RPCService {
        RPCService(name: StellarMethods.Application.serviceName, methods: originalMethods + streams + inspections)
    }

    /// The methods that the original Go implementation of Stellar also has, kept compatible with its clients.
    private var originalMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Application.info) { (_: ApplicationInfoRequest, _) in
                var response = ApplicationInfoResponse()
                response.id = StellarMethods.Application.packageName
                return response
            },
            .unary(StellarMethods.Application.create, checkedBy: permissions) {
                (request: ApplicationCreateRequest, _) in
                // Clients of the original give up after a few seconds, so do not wait for readiness.
                try await create(request, waitsUntilReady: false, note: { _ in }, { _ in })
            }.accepting(requestsUpTo: ApplicationCreateRequest.maximumSize),
            .unary(StellarMethods.Application.delete, checkedBy: permissions) {
                (request: ApplicationDeleteRequest, _) in
                try await apps.commands.run(.delete(request.name)) { _ in }
            },
            .unary(StellarMethods.Application.restart, checkedBy: permissions) {
                (request: ApplicationRestartRequest, _) in
                try await apps.restarts.restart(request.name) { _ in }
            },
            .unary(StellarMethods.Application.list) { (_: ApplicationListRequest, caller) in
                var response = ApplicationListResponse()
                let all = await view.applications()
                response.applications = permissions.shown(all, to: caller)
                return response
            },
            .unary(StellarMethods.Application.get) { (request: ApplicationGetRequest, caller) in
                var response = ApplicationGetResponse()
                let app = try await view.application(request.name)
                response.application = permissions.shown(app, to: caller)
                return response
            },
        ]
    }

    private var streams: [RPCMethodHandler] {
        [
            .serverStreaming(StellarMethods.Application.createStream) {
                (request: ApplicationCreateRequest, writer: RPCResponseWriter<ApplicationCreateProgress>, call) in
                let note: @Sendable (String) async throws -> Void = { text in
                    try await writer.send(.with { ($0.node, $0.message) = (apps.context.node.id, text) })
                }
                // A change that keeps the images, such as `node remove --gone --move-apps`, is not a deploy.
                let deployed = request.keepImages ? nil : request.name
                try await respond(writer, to: call, warnsOfProblems: true, deploying: deployed) {
                    try await create(request, waitsUntilReady: true, note: note, $0)
                }
            }.accepting(requestsUpTo: ApplicationCreateRequest.maximumSize),
            .serverStreaming(StellarMethods.Application.scaleStream) {
                (request: ApplicationScaleRequest, writer, call) in
                let replicas = Int(clamping: request.replicas)
                try await respond(writer, to: call, warnsOfProblems: true) {
                    try await apps.commands.run(.scale(request.name, replicas: replicas), $0)
                }
            },
            .serverStreaming(StellarMethods.Application.stopStream) {
                (request: ApplicationStopRequest, writer, call) in
                try await respond(writer, to: call) { try await apps.commands.run(.stop(request.name), $0) }
            },
            .serverStreaming(StellarMethods.Application.startStream) {
                (request: ApplicationStartRequest, writer, call) in
                try await respond(writer, to: call, warnsOfProblems: true) {
                    try await apps.commands.run(.start(request.name), $0)
                }
            },
            .serverStreaming(StellarMethods.Application.deleteStream) {
                (request: ApplicationDeleteRequest, writer, call) in
                try await respond(writer, to: call) { try await apps.commands.run(.delete(request.name), $0) }
            },
            .serverStreaming(StellarMethods.Application.restartStream) {
                (request: ApplicationRestartRequest, writer, call) in
                try await respond(writer, to: call) { try await apps.restarts.restart(request.name, $0) }
            },
            .serverStreaming(StellarMethods.Application.rolloutStream) {
                (request: ApplicationRolloutRequest, writer, call) in
                let change: AppCommand.RolloutChange
                switch request.change {
                case .pause: change = .pause
                case .resume: change = .resume
                case .undo: change = .undo
                case .UNRECOGNIZED(let number):
                    throw RPCError(
                        .invalidArgument,
                        "invalid rollout change \(number): use 0 (pause), 1 (resume) or 2 (undo)"
                    )
                }
                try await respond(writer, to: call) { try await apps.commands.run(.rollout(request.name, change), $0) }
            },
            .serverStreaming(StellarMethods.Application.rollbackStream) {
                (request: ApplicationRollbackRequest, writer, call) in
                try await respond(writer, to: call, deploying: request.name) {
                    if request.version.isEmpty, let undo = await apps.commands.undoCommand(for: request.name) {
                        try await apps.commands.run(undo, allowsEmptyVolumes: request.allowEmptyVolumes, $0)
                        return
                    }
                    let command = try await apps.commands.rollbackCommand(for: request.name, to: request.version)
                    try await apps.commands.run(
                        command,
                        allowsEmptyVolumes: request.allowEmptyVolumes,
                        watchesStartup: true,
                        $0
                    )
                }
            },
        ]
    }

    private var inspections: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Application.plan, checkedBy: permissions) {
                (request: ApplicationPlanRequest, _) in
                try await apps.plan(request)
            }.accepting(requestsUpTo: ApplicationCreateRequest.maximumSize),
            .unary(StellarMethods.Application.why) { (request: ApplicationWhyRequest, _) in
                var response = ApplicationWhyResponse()
                response.lines = await apps.maintenance.blockedDrains(of: request.name)
                response.lines += try await view.why(request.name, isVerbose: request.verbose)
                return response
            },
            .unary(StellarMethods.Application.history) { (request: ApplicationHistoryRequest, caller) in
                var response = ApplicationHistoryResponse()
                let versions = try view.history(
                    of: request.name,
                    namingVariables: permissions.showsSecretNames(to: caller)
                )
                response.versions = permissions.shown(versions, to: caller)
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
                        ($0.slot, $0.node, $0.action) = (moved.id.description, moved.to, "move")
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
        waitsUntilReady: Bool,
        note: (String) async throws -> Void,
        _ progress: @escaping ProgressHandler
    ) async throws {
        let command = try await apps.deployCommand(for: request, note: note)
        try await apps.commands.run(
            command,
            files: request.uploadedFiles(),
            secrets: SecretInput(values: request.secrets.mapValues(Array.init), clusterKey: identity?.secretSeed),
            pulls: request.imagePulls,
            allowsEmptyVolumes: request.allowEmptyVolumes,
            expectedVersion: request.requiredVersion,
            backsUp: request.backsUp,
            commit: request.gitCommit(),
            waitsUntilReady: waitsUntilReady,
            watchesStartup: request.watchStartup,
            progress
        )
        guard let deployed = apps.context.cache.current.apps[command.app] else { return }
        for text in command.notes(given: deployed) + deployed.imageVolumeNotes + deployed.bindMountNotes {
            try await note(text)
        }
    }

    /// Runs a command for the caller, and streams its progress and then its result.
    ///
    /// - Parameter app: The app that the command deploys.
    func respond(
        _ writer: RPCResponseWriter<ApplicationCreateProgress>,
        to call: RPCServerCall,
        warnsOfProblems: Bool = false,
        deploying app: String? = nil,
        _ command: @escaping @Sendable (@escaping ProgressHandler) async throws -> Void
    ) async throws {
        let node = apps.context.node.id
        let before = Array(apps.context.cache.current.apps.values)
        var outcome = DeployOutcome(app: app ?? "")
        do {
            try await permissions.acting(for: call) {
                try await ProgressRelay.run(command) { event in
                    outcome.add(event)
                    if event.finding == nil { try await writer.send(event.message(own: node)) }
                    if case .note(let text) = event.finding { try await writer.send(.with { $0.message = text }) }
                }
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
            if warnsOfProblems { outcome.warn(await problems().map { "\(node): \($0)" }) }
            if let app {
                let after = ProxyRoutes(apps.context.cache.current.apps.values)
                outcome.warn(await proxy.warnings(afterDeploying: app, from: ProxyRoutes(before), to: after))
            }
        }
        var message = ApplicationCreateProgress()
        message.result = outcome.result
        if let desired, let revision = AppHistory(of: desired.app.name, in: apps.context.store).current(in: desired) {
            message.result.version = UInt32(clamping: revision.number)
        }
        try await writer.send(message)
        if let error = outcome.error { throw error }
    }
}

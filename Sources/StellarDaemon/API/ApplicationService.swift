import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import StellarState
import SwiftProtobuf

/// `stellar.services.application.v1.Application`.
struct ApplicationService: Sendable {
    var apps: AppCoordinator
    var view: AppsView
    var proxy: ProxyService
    /// What does not work on this node at the moment.
    var problems: @Sendable () async -> [String] = { [] }
    var permissions = Permissions()
    var bus = MessageBus()

    var service: RPCService {
        RPCService(name: StellarMethods.Application.serviceName, methods: originalMethods + streams + inspections)
    }

    /// Those that clients of the original know.
    private var originalMethods: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Application.info) { (_: ApplicationInfoRequest, _) in
                var response = ApplicationInfoResponse()
                response.id = StellarMethods.Application.packageName
                return response
            },
            .unary(StellarMethods.Application.create, checkedBy: permissions) {
                (request: ApplicationCreateRequest, caller) in
                try await create(request, by: caller, note: { _ in }, { _ in })
                bus.announce(app: request.name, "create")
            },
            .unary(StellarMethods.Application.delete, checkedBy: permissions) {
                (request: ApplicationDeleteRequest, _) in
                _ = try await apps.delete(request.name) { _ in }
                bus.announce(app: request.name, "delete")
            },
            .unary(StellarMethods.Application.restart, checkedBy: permissions) {
                (request: ApplicationRestartRequest, _) in
                try await apps.restart(request.name) { _ in }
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
                    try await writer.send(.with { ($0.node, $0.message) = (apps.own.id, text) })
                }
                try await respond(writer, to: call, warnsOfProblems: true, deploying: request.name) {
                    try await create(request, by: call.caller, note: note, $0)
                }
                bus.announce(app: request.name, "create")
            },
            .serverStreaming(StellarMethods.Application.scaleStream) {
                (request: ApplicationScaleRequest, writer, call) in
                let replicas = Int(clamping: request.replicas)
                try await respond(writer, to: call, warnsOfProblems: true) {
                    try await apps.scale(request.name, to: replicas, $0)
                }
            },
            .serverStreaming(StellarMethods.Application.stopStream) {
                (request: ApplicationStopRequest, writer, call) in
                try await respond(writer, to: call) { try await apps.stop(request.name, $0) }
            },
            .serverStreaming(StellarMethods.Application.startStream) {
                (request: ApplicationStartRequest, writer, call) in
                try await respond(writer, to: call, warnsOfProblems: true) {
                    try await apps.start(request.name, $0)
                }
            },
            .serverStreaming(StellarMethods.Application.deleteStream) {
                (request: ApplicationDeleteRequest, writer, call) in
                try await respond(writer, to: call) { try await apps.delete(request.name, $0) }
                bus.announce(app: request.name, "delete")
            },
            .serverStreaming(StellarMethods.Application.restartStream) {
                (request: ApplicationRestartRequest, writer, call) in
                try await respond(writer, to: call) { try await apps.restart(request.name, $0) }
            },
            .serverStreaming(StellarMethods.Application.rolloutStream) {
                (request: ApplicationRolloutRequest, writer, call) in
                let change: AppCoordinator.RolloutChange
                switch request.change {
                case .pause: change = .pause
                case .resume: change = .resume
                case .undo: change = .undo
                case .UNRECOGNIZED(let number):
                    throw RPCError(.invalidArgument, "\(number) is no change of a rollout: 0 pause, 1 resume, 2 undo")
                }
                try await respond(writer, to: call) { try await apps.rollout(request.name, change, $0) }
            },
            .serverStreaming(StellarMethods.Application.rollbackStream) {
                (request: ApplicationRollbackRequest, writer, call) in
                try await respond(writer, to: call, deploying: request.name) {
                    let version = try await apps.version(request.version, of: request.name)
                    try check(version.app, by: call.caller)
                    try await apps.rollback(request.name, to: version.id, $0)
                }
            },
        ]
    }

    private var inspections: [RPCMethodHandler] {
        [
            .unary(StellarMethods.Application.plan) { (request: ApplicationPlanRequest, _) in
                var response = ApplicationPlanResponse()
                response.steps = try await apps.plan(request)
                return response
            },
            .unary(StellarMethods.Application.why) { (request: ApplicationWhyRequest, _) in
                var response = ApplicationWhyResponse()
                response.lines = try await view.why(request.name)
                return response
            },
            .unary(StellarMethods.Application.history) { (request: ApplicationHistoryRequest, _) in
                var response = ApplicationHistoryResponse()
                response.versions = try view.history(of: request.name)
                return response
            },
            .unary(StellarMethods.Application.rebalance) { (request: ApplicationRebalanceRequest, _) in
                var response = ApplicationRebalanceResponse()
                response.steps = try await apps.rebalance(request.name, isDryRun: request.dryRun).map { moved in
                    .with {
                        ($0.slot, $0.node, $0.action) = (moved.id.description, moved.to, "move")
                        $0.note = "it is on \(moved.from)"
                    }
                }
                return response
            },
        ]
    }

    /// - Parameter note: gets what differs from the request, for people.
    private func create(
        _ request: ApplicationCreateRequest,
        by caller: Caller,
        note: (String) async throws -> Void,
        _ progress: @escaping AppCoordinator.Progress
    ) async throws {
        let open = request.servicesWithoutReplicas
        let (app, notes) = try await apps.keepingScale(of: App(request: request), open)
        for text in notes { try await note(text) }
        try check(app, by: caller)
        if request.keepImages { return try await apps.change(keepingImages: app, progress) }
        try await apps.create(app, keepingScaleOf: open, progress)
    }

    /// Checks that the caller may deploy this app. The coordinator checks the app that it replaces.
    private func check(_ app: App, by caller: Caller) throws {
        try Requester.current.checkAccess(to: app)
        try permissions.checkHosts(of: app, among: apps.book.current.apps.values, by: caller)
    }

    private func respond(
        _ writer: RPCResponseWriter<ApplicationCreateProgress>,
        to call: RPCServerCall,
        warnsOfProblems: Bool = false,
        deploying app: String? = nil,
        _ command: @escaping @Sendable (@escaping AppCoordinator.Progress) async throws -> Void
    ) async throws {
        let node = apps.own.id
        let before = apps.book.current.apps.values
        try await permissions.acting(for: call) {
            try await ProgressRelay.run(command) { try await writer.send($0.message(own: node)) }
        }
        // The replicas run, but clients may be unable to reach them.
        var warnings = warnsOfProblems ? await problems().map { "\(node): \($0)" } : []
        if let app {
            let after = ProxyRoutes(apps.book.current.apps.values)
            warnings += await proxy.warnings(afterDeploying: app, from: ProxyRoutes(before), to: after)
        }
        for warning in warnings {
            var message = ApplicationCreateProgress()
            message.node = node
            message.message = "warning: \(warning)"
            try await writer.send(message)
        }
    }
}

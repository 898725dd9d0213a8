import StellarCore
import StellarPlanning
import StellarState

/// A command that has passed its checks, and its effect.
struct PreparedChange: Sendable {
    /// The request, with its secrets pinned.
    let request: ChangeRequest
    /// The digests of the images that the command has resolved, by image name.
    let digests: [String: String]
    /// The state that the plan starts from. If the app changes before the commit, the command is planned again.
    let snapshot: AppSnapshot
    /// nil for the delete of an app whose first deploy is only pending.
    let plan: ChangePlan?
    /// The plan's first state, with what the pulls have revealed about the images; nil if the app is deleted.
    let first: DesiredApp?
}

/// Takes a command from its request to its plan, for a real run and for a dry run. The app's desired state does not change.
struct ChangePreparer: Sendable {
    enum Mode: Sendable {
        /// Also stores the command's files and secrets, and pulls its images.
        case realRun(CommandTurn, CommandProgressHandler)
        /// Stores the files and secrets, and resolves the images, but commits nothing. See ``CommandRunner/prepareRun(_:_:)``.
        case oneOff(CommandProgressHandler)
        /// `isBeforeImport` is true while Docker still runs the app.
        case dryRun(emptySecrets: Set<String>, isBeforeImport: Bool)
    }

    let context: OrchestratorContext
    let mode: Mode

    private var checks: CommandChecks { CommandChecks(context: context) }

    private var stage: CommandChecks.Stage {
        guard case .dryRun(_, let isBeforeImport) = mode else { return .run }
        return isBeforeImport ? .beforeImport : .dryRun
    }

    func prepare(_ request: ChangeRequest) async throws -> PreparedChange {
        try await checks.check(ChangePlanner(request, context), at: stage)
        var pinned: ChangeRequest = request
        pinned.command = try await pinFilesAndSecrets(of: request)
        let digests: [String: String] = try await resolveImages(of: pinned)
        return try await plan(pinned, digests: digests)
    }

    /// The last step of ``prepare(_:)``, which is repeated after a write conflict.
    func plan(_ request: ChangeRequest, digests: [String: String]) async throws -> PreparedChange {
        if await cancelsFirstDeploy(request.command) {
            let snapshot: AppSnapshot = AppSnapshot(for: request, context)
            if snapshot.desired == nil {
                return PreparedChange(request: request, digests: [:], snapshot: snapshot, plan: nil, first: nil)
            }
        }
        guard request.command.isScheduled else { return try await PreparedChange(withoutScheduling: request, context) }
        let planner: ChangePlanner = ChangePlanner(request, context)
        try planner.snapshot.checkIsDecodable()
        let (plan, first): (ChangePlan, DesiredApp?) = try await place(planner, digests: digests)
        try await checks.checkNodesCanPrepare(plan)
        return PreparedChange(request: request, digests: digests, snapshot: planner.snapshot, plan: plan, first: first)
    }

    private func pinFilesAndSecrets(of request: ChangeRequest) async throws -> AppCommand {
        let files: AppFiles = AppFiles(app: request.command.app, store: context.store)
        let secrets: SecretCommands = SecretCommands(context: context)
        let spec: App? = request.command.spec(given: nil)
        switch mode {
        case .realRun(let turn, _):
            if let spec { try await files.save(for: spec, uploads: request.files, clock: context.clock) }
            let command: AppCommand = try await secrets.prepare(request.command, input: request.secrets)
            try turn.begin(command)
            return command
        case .oneOff:
            if let spec { try await files.save(for: spec, uploads: request.files, clock: context.clock) }
            return try await context.withApp(files.app) {
                try await secrets.prepare(request.command, input: request.secrets)
            }
        case .dryRun(let emptySecrets, _):
            if let spec { try files.contents(of: spec, uploads: request.files) }
            return try secrets.preview(request.command, uploading: request.secrets.values, empty: emptySecrets)
        }
    }

    private func resolveImages(of request: ChangeRequest) async throws -> [String: String] {
        let command: AppCommand = request.command
        guard command.isScheduled else { return [:] }
        let images: ImageResolver = ImageResolver(context: context)
        let current: DesiredApp? = context.cache.current.apps[command.app]
        switch mode {
        case .realRun(let turn, let progress):
            return try await turn.unlessSuperseded {
                try await images.digests(for: command, given: current, pulls: request.pulls, progress)
            }
        case .oneOff(let progress):
            return try await images.digests(for: command, given: current, pulls: request.pulls, progress)
        case .dryRun:
            return try await images.digests(for: command, given: current, pulls: request.pulls, isDryRun: true) { _ in }
        }
    }

    /// Whether a command deletes an app that has a pending command, here or on another node.
    private func cancelsFirstDeploy(_ command: AppCommand) async -> Bool {
        let name: String = command.app
        guard case .realRun(let turn, _) = mode, command == .delete(name), context.cache.current.apps[name] == nil
        else { return false }
        let nodes: [String] = await context.nodes().map(\.id)
        return turn.admission.hasCancelledOthers
            || context.store.pendingCommands(on: nodes, context.cache.current)[name] != nil
    }

    private func place(_ planner: ChangePlanner, digests: [String: String]) async throws -> (ChangePlan, DesiredApp?) {
        switch mode {
        case .realRun(let turn, let progress):
            try turn.checkNotSuperseded()
            return try await turn.unlessSuperseded { try await schedule(planner, digests: digests, progress) }
        case .oneOff:
            let plan: ChangePlan = try await planOnce(planner, digests: digests)
            try planner.checkMigrationIsAllowed(plan)
            return (plan, plan.first)
        case .dryRun(_, let isBeforeImport):
            let plan: ChangePlan = try await planOnce(planner, digests: digests)
            if let next = plan.after {
                try await context.scheduler.checkPorts(of: next, since: plan.before, isBeforeImport: isBeforeImport)
            }
            return (plan, plan.first)
        }
    }

    private func planOnce(_ planner: ChangePlanner, digests: [String: String]) async throws -> ChangePlan {
        try planner.plan(
            digests: digests,
            await context.scheduler.input(for: planner.snapshot.name, spec: planner.spec)
        )
    }

    /// Tries placements until the chosen nodes have the images, and tells the user about downtime and ports.
    private func schedule(
        _ planner: ChangePlanner,
        digests: [String: String],
        _ progress: @escaping CommandProgressHandler
    ) async throws -> (ChangePlan, DesiredApp?) {
        let (name, spec): (String, App?) = (planner.snapshot.name, planner.spec)
        let pulls: ProgressHandler = { progress(.replica($0)) }
        var latest: ChangePlan?
        let scheduled: DesiredApp = try await context.scheduler.schedule(
            name,
            from: planner.snapshot.desired,
            to: spec,
            pulls
        ) { placement in
            // A pull may have taken minutes. If the app itself has changed meanwhile, the commit plans again.
            let renewed: ChangePlanner = ChangePlanner(planner.request, context)
            let current: ChangePlanner = renewed.snapshot.version == planner.snapshot.version ? renewed : planner
            let plan: ChangePlan = try current.plan(digests: digests, placement)
            try planner.checkMigrationIsAllowed(plan)
            latest = plan
            guard let first = plan.first else { throw AppError.notFound(name) }
            return first
        }
        guard let plan = latest else { throw AppError.notFound(name) }
        let notices: ChangeNotices = ChangeNotices(context: context)
        if let spec { notices.downtime(in: plan, deploying: spec).forEach(progress) }
        await notices.ports(from: plan.before, to: plan.after).forEach(progress)
        return (plan, scheduled)
    }
}

extension PreparedChange {
    /// Plans a command that is not ``AppCommand/isScheduled``.
    init(withoutScheduling request: ChangeRequest, _ context: OrchestratorContext) async throws {
        let placement: PlacementInput =
            if case .delete = request.command { PlacementInput(nodes: []) } else {
                await context.scheduler.input(for: request.command.app)
            }
        let planner: ChangePlanner = ChangePlanner(request, context)
        let plan: ChangePlan = try planner.plan(digests: [:], placement)
        // A corrupt app can still be removed.
        if plan.first != nil { try planner.snapshot.checkIsDecodable() }
        self.init(request: request, digests: [:], snapshot: planner.snapshot, plan: plan, first: plan.first)
    }
}

extension AppCommand {
    /// Whether the ``Scheduler`` places the command's replicas and pulls their images before the commit.
    ///
    /// A restore has placed its replicas, and must be able to end even if an image cannot be pulled.
    var isScheduled: Bool {
        switch self {
        case .deploy, .update, .rollback, .changeSecret, .scale, .stop, .down, .start: true
        case .delete, .restore, .changeGroup: false
        }
    }
}

import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// The checks that come before a command is planned, and those that must ask other nodes or the proxy. ``ChangePlanner`` has
/// the checks that need only a snapshot.
struct CommandChecks {
    let context: OrchestratorContext

    /// When a command is checked.
    enum Stage {
        /// The app is still running on Docker.
        case beforeImport
        /// The client has not created the seeded volumes yet.
        case dryRun
        case run
    }

    /// Throws one error for all problems that can be found without a placement.
    func check(_ planner: ChangePlanner, at stage: Stage) async throws {
        let (request, command): (ChangeRequest, AppCommand) = (planner.request, planner.request.command)
        let current: DesiredApp? = planner.snapshot.desired
        try planner.checkAccess()
        try planner.checkVersion()
        guard let spec = planner.spec else { return }
        try command.extent.check(spec, over: current, under: context.policy)
        var problems: CheckFailures = CheckFailures()
        await problems.collect { try await checkCanRun(spec, beside: planner.snapshot.cache) }
        if !request.files.isEmpty,
            let objection = FeatureLevel.objection(
                to: "\(spec.name) mounts a symbolic link",
                needing: 2,
                among: await context.members()
            ), request.files.values.contains(where: { FileTree(encoded: $0)?.hasLinks == true })
        {
            problems.add(.failedPrecondition, objection)
        }
        if stage != .beforeImport {
            await problems.collect { try planner.checkVolumesExist(of: spec, isDryRun: stage == .dryRun) }
            await problems.collect {
                try await ImageResolver(context: context).checkLocalImages(for: command, given: current)
            }
        }
        if command.isDeployOrUpdate {
            let secrets: SecretCommands = SecretCommands(context: context)
            await problems.collect { _ = try secrets.preview(command, uploading: request.secrets.values) }
            await problems.collect { try secrets.checkReferences(in: request) }
            if !problems.isEmpty {
                await problems.collect { try await checkPlacement(of: command, given: current, at: stage) }
            }
        }
        try problems.check()
        try await VolumeDispatcher(context: context, requester: request.requester)
            .inspectSeededVolumes(of: spec, in: planner.snapshot)
    }

    /// Throws if a node would start the rollout without its first steps. Any node may come to drive it.
    func checkNodesCanPrepare(_ plan: ChangePlan) async throws {
        guard let first = plan.first, let rollout = first.rollout, rollout.isPreparing else { return }
        let use: String =
            "\(first.name) is offline, so \(rollout.backup == nil ? "its files" : "its backup") must wait for it"
        guard let objection = FeatureLevel.objection(to: use, needing: 2, among: await context.members()) else {
            return
        }
        throw AppError(.unavailable, objection)
    }

    /// Makes the scheduler's checks for a command that will not reach the scheduler.
    private func checkPlacement(of command: AppCommand, given current: DesiredApp?, at stage: Stage) async throws {
        let inputs = AppCommand.Inputs(
            digests: current?.images ?? [:],
            placement: await context.scheduler.input(for: command.app, spec: command.spec(given: current)),
            now: context.clock.unixSeconds,
            isRestricted: false
        )
        guard let next = try command.apply(to: current, with: inputs) else { return }
        try await context.scheduler.checkPorts(
            of: next,
            since: current,
            isBeforeImport: stage == .beforeImport
        )
    }

    /// Throws if the cluster cannot run the app, whoever asks for it.
    func checkCanRun(_ app: App, beside others: AppCache) async throws {
        for service in app.services { try check(service, of: app.name) }
        if let name = app.unusableGate {
            throw AppError(
                .invalidArgument,
                "forward_auth cannot use \(name); name a service of \(app.name) that has its own address and is not a job"
            )
        }
        try await checkConflicts(of: app, beside: others)
    }

    /// Throws if the service's image belongs to another app or is not built yet, or if its time zone is unknown.
    private func check(_ service: Service, of app: String) throws {
        if let path = service.mounts.compactMap(\.contentPath).first {
            throw AppError(
                .invalidArgument,
                "\(app).\(service.name): the daemon cannot read \(path); deploy the project with sctl"
            )
        }
        for image in service.requiredImages {
            guard let owner = ImageReference(image)?.owner, owner != app else { continue }
            let advice = "push it for this app with: \(Remedy("images", "push", "IMAGE", "--app", app))"
            throw AppError(.permissionDenied, "image \(image) belongs to app \(owner); \(advice)")
        }
        guard service.build == nil else {
            let advice = "deploy the file with sctl, or push the image and remove \"build\""
            throw AppError(.invalidArgument, "\(app).\(service.name): only sctl can build an image; \(advice)")
        }
        do { _ = try TimeZoneRules.named(service.job?.timeZone) } catch {
            throw AppError(.failedPrecondition, "\(app).\(service.name): \(StellarError(of: error).message)")
        }
    }

    /// Throws if another app already uses one of the app's host names, or if a node or the proxy would reject its settings.
    func checkConflicts(of app: App, beside others: AppCache) async throws {
        var problems = CheckFailures(others.conflicts(with: app, proxyPorts: context.environment.proxyPorts))
        if let objection = FeatureLevel.objection(to: app, among: await context.members()) {
            problems.add(.failedPrecondition, objection)
        }
        if let place = app.placeWithTwoSettings {
            problems.add(
                .invalidArgument,
                "the endpoints of \(place) have conflicting configs; use the same config, or different paths"
            )
        }
        if problems.isEmpty { await problems.collect { try await context.environment.checkProxySettings(of: app) } }
        try problems.check()
    }
}

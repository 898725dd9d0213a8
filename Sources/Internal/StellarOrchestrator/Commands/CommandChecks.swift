import StellarCore
import StellarState
import StellarSystem

/// Checks a command against the requester's role and against the other apps.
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

    /// The checks that come before placement, in a dry run and in a real one.
    func check(_ request: ChangeRequest, at stage: Stage) async throws {
        let (command, secrets) = (request.command, request.secrets.values)
        let current = context.cache.current.apps[command.app]
        try checkAccess(for: request)
        try checkVersion(of: command.app, in: current, is: request.expectedVersion)
        guard let spec = command.spec(given: current) else { return }
        try command.extent.check(spec, over: current, under: context.policy)
        var problems = CheckFailures()
        await problems.collect { try await checkCanRun(spec) }
        if stage != .beforeImport {
            await problems.collect {
                try checkVolumesExist(of: spec, besides: request.seeds, isDryRun: stage == .dryRun)
            }
            await problems.collect {
                try await ImageResolver(context: context).checkLocalImages(for: command, given: current)
            }
        }
        if command.isDeployOrUpdate {
            await problems.collect { _ = try SecretCommands(context: context).preview(command, uploading: secrets) }
            await problems.collect { try SecretCommands(context: context).checkReferences(in: request) }
            if !problems.isEmpty {
                await problems.collect { try await checkPlacement(of: command, given: current, at: stage) }
            }
        }
        try problems.check()
        try await VolumeCommands(context: context, requester: request.requester).inspectSeededVolumes(of: spec)
    }

    /// Plans a command on this node's current view of the cluster, and makes every check that needs no I/O.
    ///
    /// A dry run calls this once, and a real run for each placement that it tries.
    func plan(
        _ request: ChangeRequest,
        from current: DesiredApp?,
        digests: [String: String] = [:],
        _ placement: PlacementInput
    ) throws -> ChangePlan {
        let command = request.command
        var inputs = AppCommand.Inputs(
            digests: digests,
            placement: placement,
            now: context.clock.unixSeconds,
            isRestricted: !request.requester.isAdmin,
            stamp: context.nextStamp(of: command.app),
            policy: context.policy
        )
        inputs.volumes = context.store.primaries(of: command.app)
        inputs.seeds = request.seeds
        if command.isDeployOrUpdate {
            inputs.backup = try context.backupRule(for: command.app, choice: request.backsUp, by: request.requester)
        }
        let plan = try ChangePlan(for: command, from: current, with: inputs) { id in
            current?.assignment[id].flatMap { context.store.status(of: id, on: $0) }
        }
        try recheck(plan, for: request)
        return plan
    }

    /// The checks whose result can change while a command pulls images or makes a backup. A real run repeats them just
    /// before it commits.
    func recheck(_ plan: ChangePlan, for request: ChangeRequest) throws {
        let command = request.command
        try checkAccess(for: request)
        try checkVersion(of: command.app, in: plan.before, is: request.expectedVersion)
        guard let next = plan.after else { return }
        let removed = plan.before?.release.app.services.map(\.name).filter {
            plan.before?.override(of: $0).isRemoved == true
        }
        switch command {
        case .delete, .changeGroup, .stop: return
        case .restore(_, let step):
            if step.definition != nil, step.attempt == nil { try CheckFailures(claims(of: next.app)).check() }
            return
        // Bringing back a removed service is like deploying it.
        case .scale, .start:
            let revived = next.services.filter { removed?.contains($0.name) == true }
            guard !revived.isEmpty else { break }
            try request.requester.checkAccess(toExisting: plan.before)
            let part: App = App(name: command.app, services: revived)
            try request.requester.checkConflicts(
                of: part,
                among: context.cache.current.apps,
                proxyPorts: context.environment.proxyPorts
            )
            try CheckFailures(claims(of: part)).check()
        case .deploy, .update, .rollback, .changeSecret:
            try CheckFailures(claims(of: App(name: command.app, services: next.services))).check()
        }
        try checkVolumes(of: next, replacing: plan.before, allowsEmpty: request.allowsEmptyVolumes)
        guard !request.allowsSplitData else { return }
        let splits: [DataSplit] = plan.dataSplits(by: command, catalog: context.cache.volumeCatalog(of: command.app))
        try CheckFailures(splits.map { $0.refusal(of: command) }).check()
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

    /// - Parameter expected: a number from the app's history, 0 if the app must not exist, or nil for any state.
    func checkVersion(of app: String, in current: DesiredApp?, is expected: Int?) throws {
        guard let expected else { return }
        let number = current.map { AppHistory(of: app, in: context.store).current(in: $0)?.number } ?? 0
        guard number != expected else { return }
        let state = current == nil ? "does not exist" : "is at \(number.map { "version \($0)" } ?? "another version")"
        let wanted = expected == 0 ? "a new app" : "version \(expected)"
        throw AppError(
            .aborted,
            "\(app) \(state), but this deploy expects \(wanted); look at the changes (\(Remedy("history", app))), and try again"
        )
    }

    /// Throws if the user's role does not allow the app specs and volumes that the command touches. The API layer has
    /// already checked that the role may call the method.
    func checkAccess(for request: ChangeRequest) throws {
        let (command, requester) = (request.command, request.requester)
        guard !requester.isAdmin else { return }
        let (cache, store) = (context.cache.current, context.store)
        let current = cache.apps[command.app]
        switch command {
        case .scale, .stop, .start: return
        case .restore: return try requester.requireAdmin(because: "a restore replaces data")
        case .changeGroup: return try requester.checkAccess(toExisting: current)
        case .rollback(let release): for spec in release.specs { try requester.checkAccess(to: spec) }
        case .deploy, .update, .changeSecret, .delete: break
        }
        if request.allowsEmptyVolumes, store.awaitedSite(of: command.app) != nil {
            try requester.requireAdmin(because: "the backups of \(command.app) would expire")
        }
        let spec = command.spec(given: current)
        if let spec {
            try requester.checkAccess(to: spec)
            try requester.checkClaims(of: spec, among: cache.apps)
            try requester.checkConflicts(of: spec, among: cache.apps, proxyPorts: context.environment.proxyPorts)
        }
        // The user also needs access to the app being replaced. Otherwise a rollback could run the old, privileged revision
        // on data that the user's revision wrote to the volumes.
        try requester.checkAccess(toExisting: current)
        if let deploying = store.pendingCommands(on: store.machines, cache)[command.app]?.command.spec(given: current) {
            try requester.checkAccess(to: deploying)
        }
        // Check access to the existing volumes that the new spec could mount. Volumes declared by an image are not in the
        // spec yet, so include every per-replica volume of the spec's services.
        for volume in store.volumes(of: command.app) {
            let service = volume.id.replica.flatMap { spec?.service(named: $0.service) }
            if service != nil || spec?.services(using: volume.id).isEmpty == false {
                try volume.status.checkAccess(by: requester)
            }
        }
    }

    /// Throws if `next` would give a replica volumes on different nodes, or would start it on an empty volume by mistake.
    ///
    /// - Parameter allowsEmpty: skips the check for empty volumes (`--allow empty-volumes`).
    func checkVolumes(of next: DesiredApp, replacing previous: DesiredApp?, allowsEmpty: Bool) throws {
        let catalog = context.cache.volumeCatalog(of: next.app.name)
        try next.checkVolumesAreTogether(catalog, previous: previous)
        guard !allowsEmpty else { return }
        try context.checkIsNotAwaited(next.app)
        if previous == nil, let volume = context.store.volumesAwaitingDumps(of: next.app.name).first {
            throw AppError(
                .failedPrecondition,
                "a restore did not finish, so volume \(volume) may be empty. Restore a backup (see: "
                    + "\(Remedy("backups", "list", volume.app))). To use the volume as it is, add --allow empty-volumes"
            )
        }
        try next.checkKeepsData(
            of: previous,
            catalog: catalog,
            unchanged: context.store.unchangedVolumes(of: next.app.name),
            former: context.store.formerServices(of: next.app.name, isDeleted: previous == nil)
        )
    }

    /// Throws unless the volumes that a deploy may not create are there.
    ///
    /// - Parameters:
    ///   - seeds: the rollout creates their volumes.
    ///   - isDryRun: leaves out the seeded volumes, which the client creates after its dry run.
    private func checkVolumesExist(of app: App, besides seeds: [StoredSeed], isDryRun: Bool) throws {
        let catalog = context.cache.volumeCatalog(of: app.name)
        let missing = app.services.flatMap(\.volumes).filter { volume in
            let id: VolumeID = VolumeID(app: app.name, name: volume.name)
            return volume.scope != .replica && !catalog.exists(id) && !seeds.contains { $0.volume == id }
        }
        if let names = Set(missing.filter(\.isExternal).map { "\(app.name).\($0.name)" }).sorted().nonEmpty {
            let problem =
                names.count == 1
                ? "external volume \(names[0]) does not exist" : "\(names.count) external volumes do not exist"
            throw AppError(.failedPrecondition, "\(problem). \(DeployProblems.advice(forVolumes: names))")
        }
        guard !isDryRun, let volume = missing.first(where: { !$0.source.isEmpty }) else { return }
        throw AppError(
            .failedPrecondition,
            "volume \(app.name).\(volume.name) does not exist, and needs the files of \(volume.source). If you renamed it, rename it back. "
                + "Otherwise run \(Remedy("deploy")) in the project (in an exported app file, remove \"seed\" first)"
        )
    }

    /// Throws if the cluster cannot run the app, whoever asks for it.
    func checkCanRun(_ app: App) async throws {
        for service in app.services { try check(service, of: app.name) }
        if let name = ProxyRoutes.unusableGate(of: app) {
            throw AppError(
                .invalidArgument,
                "forward_auth cannot use \(name); name a service of \(app.name) that has its own address and is not a job"
            )
        }
        try await checkConflicts(of: app)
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
    func checkConflicts(of app: App) async throws {
        var problems = CheckFailures(claims(of: app))
        if let objection = FeatureLevel.objection(to: app, among: await context.members()) {
            problems.add(.failedPrecondition, objection)
        }
        if let place = ProxyRoutes.placeWithTwoSettings(of: app) {
            problems.add(
                .invalidArgument,
                "the endpoints of \(place) have conflicting configs; use the same config, or different paths"
            )
        }
        if problems.isEmpty { await problems.collect { try await context.environment.checkProxySettings(of: app) } }
        try problems.check()
    }

    /// An error for each host name, network or port of the app that another app has.
    private func claims(of app: App) -> [AppError] {
        let others = context.cache.current.apps.values
        let objections = [
            ProxyRoutes.holder(of: app, among: others).map {
                "host name \($0) is already used by app \($1); choose another name, or change that app"
            },
            NetworkOwners(others).objection(to: app),
            PortTable.objection(to: app, among: others, front: context.environment.proxyPorts),
        ]
        return objections.compactMap { $0.map { AppError(.alreadyExists, $0) } }
    }
}

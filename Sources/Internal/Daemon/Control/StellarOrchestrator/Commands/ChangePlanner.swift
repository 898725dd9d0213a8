import StellarCore
import StellarPlanning
import StellarState

/// Plans one request on one snapshot, and makes every check that needs nothing else. It does no I/O.
struct ChangePlanner: Sendable {
    let request: ChangeRequest
    let snapshot: AppSnapshot

    /// Takes a new snapshot.
    init(_ request: ChangeRequest, _ context: OrchestratorContext) {
        self.request = request
        snapshot = AppSnapshot(for: request, context)
    }

    private var command: AppCommand { request.command }
    private var requester: Requester { request.requester }

    /// The spec that the command deploys; nil if the app keeps its own.
    var spec: App? { command.spec(given: snapshot.desired) }

    /// A dry run calls this once, and a real run for each placement that it tries.
    func plan(digests: [String: String], _ placement: PlacementInput) throws -> ChangePlan {
        var inputs: AppCommand.Inputs = AppCommand.Inputs(
            digests: digests,
            placement: placement,
            now: snapshot.now,
            isRestricted: !requester.isAdmin,
            stamp: snapshot.nextStamp,
            policy: snapshot.policy
        )
        inputs.volumes = snapshot.volumes.primaries
        inputs.seeds = request.seeds
        if command.isDeployOrUpdate { inputs.backup = try snapshot.backupRule(choice: request.backsUp, by: requester) }
        let plan: ChangePlan = try ChangePlan(
            for: command,
            from: snapshot.desired,
            with: inputs,
            status: snapshot.status
        )
        try recheck(plan)
        return plan
    }

    /// The checks whose result can change while a command pulls images or makes a backup. A real run repeats them on a new
    /// snapshot just before it commits.
    func recheck(_ plan: ChangePlan) throws {
        try checkAccess()
        try checkVersion()
        guard let next = plan.after else { return }
        switch command {
        case .delete, .changeGroup, .stop, .down: return
        case .restore(_, let step):
            if step.definition != nil, step.attempt == nil { try checkClaims(of: next.app) }
            return
        case .scale, .start: try checkRevivedServices(of: next)
        case .deploy, .update, .rollback, .changeSecret:
            try checkClaims(of: App(name: command.app, services: next.services))
        }
        try next.checkVolumesAreTogether(snapshot.catalog, previous: plan.before)
        if !request.allowsEmptyVolumes { try checkHasItsData(next) }
        guard !request.allowsSplitData else { return }
        let splits: [DataSplit] = plan.dataSplits(by: command, catalog: snapshot.catalog)
        try CheckFailures(splits.map { $0.refusal(of: command) }).check()
    }

    /// Throws if the user's role does not allow the app specs and volumes that the command touches. The API layer has
    /// already checked that the role may call the method.
    func checkAccess() throws {
        guard !requester.isAdmin else { return }
        switch command {
        case .scale, .stop, .down, .start: return
        case .restore: return try requester.requireAdmin(because: "a restore replaces data")
        case .changeGroup: return try requester.checkAccess(toExisting: snapshot.desired)
        case .rollback(let release): for spec in release.specs { try requester.checkAccess(to: spec) }
        case .deploy, .update, .changeSecret, .delete: break
        }
        if request.allowsEmptyVolumes, snapshot.awaitedSite != nil {
            try requester.requireAdmin(because: "the backups of \(command.app) would expire")
        }
        let spec: App? = self.spec
        if let spec {
            try requester.checkAccess(to: spec)
            try requester.checkClaims(of: spec, among: snapshot.cache.apps)
            try requester.checkConflicts(of: spec, among: snapshot.cache.apps, proxyPorts: snapshot.proxyPorts)
        }
        // The user also needs access to the app being replaced. Otherwise a rollback could run the old, privileged revision
        // on data that the user's revision wrote to the volumes.
        try requester.checkAccess(toExisting: snapshot.desired)
        if let deploying = snapshot.pendingSpec { try requester.checkAccess(to: deploying) }
        // Check access to the existing volumes that the new spec could mount. Volumes declared by an image are not in the
        // spec yet, so include every per-replica volume of the spec's services.
        for volume in snapshot.volumes.holders {
            let service: Service? = volume.id.replica.flatMap { spec?.service(named: $0.service) }
            if service != nil || spec?.services(using: volume.id).isEmpty == false {
                try volume.status.checkAccess(by: requester)
            }
        }
    }

    /// Throws unless the app is at the request's ``ChangeRequest/expectedVersion``.
    func checkVersion() throws {
        guard let expected = request.expectedVersion, snapshot.versionNumber != expected else { return }
        let app: String = snapshot.name
        let version: String = snapshot.versionNumber.map { "version \($0)" } ?? "another version"
        let state: String = snapshot.desired == nil ? "does not exist" : "is at \(version)"
        let wanted: String = expected == 0 ? "a new app" : "version \(expected)"
        throw AppError(
            .aborted,
            "\(app) \(state), but this deploy expects \(wanted); look at the changes (\(Remedy("history", app))), and try again"
        )
    }

    /// Throws if the plan starts earlier code on data that may have been migrated, and the user has not agreed to that.
    func checkMigrationIsAllowed(_ plan: ChangePlan) throws {
        guard let risk = plan.migrationRisk, !request.allowsMigratedData else { return }
        let advice: String =
            command.isRollback ? "repeat the rollback with sctl, and confirm it" : "deploy with --allow migrated-data"
        throw AppError(
            .failedPrecondition,
            "\(snapshot.name) was not changed, because \(risk). If the earlier version can read that data, \(advice)"
        )
    }

    /// Throws unless the volumes that a deploy may not create are there. The rollout creates those of the request's seeds.
    ///
    /// - Parameter isDryRun: leaves out the seeded volumes, which the client creates after its dry run.
    func checkVolumesExist(of app: App, isDryRun: Bool) throws {
        let missing: [Volume] = app.services.flatMap(\.volumes).filter { volume in
            let id: VolumeID = VolumeID(app: app.name, name: volume.name)
            return volume.scope != .replica && !snapshot.catalog.exists(id)
                && !request.seeds.contains { $0.volume == id }
        }
        if let names = Set(missing.filter(\.isExternal).map { "\(app.name).\($0.name)" }).sorted().nonEmpty {
            let problem: String =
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

    /// Bringing back a removed service is like deploying it.
    private func checkRevivedServices(of next: DesiredApp) throws {
        guard let before = snapshot.desired else { return }
        let revived: [Service] = next.services.filter {
            before.release.app.service(named: $0.name) != nil && before.override(of: $0.name).isRemoved
        }
        guard !revived.isEmpty else { return }
        try requester.checkAccess(toExisting: before)
        let part: App = App(name: command.app, services: revived)
        try requester.checkConflicts(of: part, among: snapshot.cache.apps, proxyPorts: snapshot.proxyPorts)
        try checkClaims(of: part)
    }

    private func checkClaims(of app: App) throws {
        try CheckFailures(snapshot.cache.conflicts(with: app, proxyPorts: snapshot.proxyPorts)).check()
    }

    /// Throws if `next` would start a replica on an empty volume by mistake.
    private func checkHasItsData(_ next: DesiredApp) throws {
        try snapshot.awaitedSite?.checkIsRestored(next.app, catalog: snapshot.catalog)
        if snapshot.desired == nil, let volume = snapshot.volumes.awaitingDumps.first {
            throw AppError(
                .failedPrecondition,
                "a restore did not finish, so volume \(volume) may be empty. Restore a backup (see: "
                    + "\(Remedy("backups", "list", volume.app))). To use the volume as it is, add --allow empty-volumes"
            )
        }
        try next.checkKeepsData(
            of: snapshot.desired,
            catalog: snapshot.catalog,
            unchanged: snapshot.volumes.unchanged,
            former: snapshot.formerServices
        )
    }
}

extension AppCache {
    /// An error for each host name, network or port of an app that another app has.
    func conflicts(with app: App, proxyPorts: [UInt16]) -> [AppError] {
        let objections: [String?] = [
            ProxyHosts.holder(of: app, among: apps.values).map {
                "host name \($0) is already used by app \($1); choose another name, or change that app"
            },
            NetworkOwners(apps.values).objection(to: app),
            PortTable.objection(to: app, among: apps.values, front: proxyPorts),
        ]
        return objections.compactMap { $0.map { AppError(.alreadyExists, $0) } }
    }
}

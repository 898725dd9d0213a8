package import StellarCore

package import struct StellarStore.StoreStamp

/// A user's request to change an app.
///
/// Only this type knows what a command does, and a real run and a dry run both get that from a ``ChangePlan``.
/// Names are `app`, `app.service` or `app.service.replica`.
package indirect enum AppCommand: Sendable, Hashable, Codable {
    /// Creates or replaces an app, and resolves its image tags again. The services in `keepingScaleOf` have no replica count in
    /// the app file. They keep a count that was set with `scale`, and so do those whose count in the file is unchanged.
    case deploy(App, keepingScaleOf: Set<String> = [], extent: DeployExtent? = nil)
    /// Changes an existing app, but keeps its image digests and overrides, and does not rerun finished replicas.
    case update(App)
    /// Deploys an earlier release with its image digests and the current replica counts.
    case rollback(Release)
    /// Updates the services that use a secret to another version of it.
    case changeSecret(String, secret: String, version: String)
    case scale(String, replicas: Int)
    /// Scales to zero, and keeps the replica counts and the containers for `start`.
    case stop(String)
    /// Like ``stop(_:)``, but discards the containers.
    case down(String)
    case start(String)
    case delete(String)
    /// One step of a restore from a backup.
    case restore(String, RestoreStep)
    /// Takes an app to the group of nodes to which an operator has moved its data.
    case changeGroup(String, group: String)

    /// How much of an app a command names. That decides what it writes, and so what it may displace without having seen it.
    package enum Scope {
        /// Chooses the app's version, or deletes the app. It writes a revision.
        case version
        /// Changes the app within its version; see ``RolloutStatusKey/Sequel``.
        case sequel
        /// Changes the replica counts of some services; see ``OverrideRecord``.
        case override
    }

    /// Everything besides the app's current state that determines the result of a command.
    package struct Inputs {
        /// The digests of ``AppCommand/imagesToResolve(in:)``, by image name.
        var digests: [String: String]
        var placement: PlacementInput
        /// The current time, in seconds since 1970.
        var now: Int64
        /// Whether the user who issued the command lacks the admin role.
        var isRestricted: Bool
        /// The result of ``AppRecords/nextStamp(at:)``.
        var stamp = StoreStamp.zero
        var policy = PrivilegePolicy()
        /// The app's primary volumes.
        package var volumes: [VolumeStatus] = []
        /// nil if the command makes no backup in any case.
        package var backup: DeployBackup.Rule?
        /// The project's files that the client could not send to the nodes of their volumes.
        package var seeds: [StoredSeed] = []

        package init(
            digests: [String: String],
            placement: PlacementInput,
            now: Int64,
            isRestricted: Bool,
            stamp: StoreStamp = .zero,
            policy: PrivilegePolicy = PrivilegePolicy()
        ) {
            self.digests = digests
            self.placement = placement
            self.now = now
            self.isRestricted = isRestricted
            self.stamp = stamp
            self.policy = policy
        }
    }

    /// The result of a command.
    struct Outcome {
        /// nil if the app is deleted.
        var state: DesiredApp?
        /// The services whose steps the app's data lacks for the release that the command deploys.
        var dueServices: Set<String> = []
    }

    /// The command's target as the user typed it: `app`, `app.service` or `app.service.replica`.
    private var name: String {
        switch self {
        case .deploy(let app, _, _), .update(let app): app.name
        case .rollback(let release): release.app.name
        case .scale(let name, _), .stop(let name), .down(let name), .start(let name), .delete(let name): name
        case .changeSecret(let app, _, _), .restore(let app, _), .changeGroup(let app, _): app
        }
    }

    /// The name of the app that the command changes.
    package var app: String { String(name.prefix { $0 != "." }) }

    /// The one service that the command is about, if any.
    package var service: String? { Selection(name)?.service }

    package var isDeploy: Bool { if case .deploy = self { true } else { false } }

    package var extent: DeployExtent { if case .deploy(_, _, let extent?) = self { extent } else { DeployExtent() } }

    /// This deploy with ``DeployExtent/isOneOff``.
    package var asOneOff: AppCommand {
        guard case .deploy(let spec, let counts, var extent?) = self else { return self }
        extent.isOneOff = true
        return .deploy(spec, keepingScaleOf: counts, extent: extent)
    }

    package var isWholeDeploy: Bool { isDeploy && extent.services == nil }

    package var isDeployOrUpdate: Bool { if case .update = self { true } else { isDeploy } }

    package var isRollback: Bool { if case .rollback = self { true } else { false } }

    /// Whether this is the last step of a restore, which starts the app.
    package var endsRestore: Bool { if case .restore(_, let step) = self { step.hold == nil } else { false } }

    package var scope: Scope {
        switch self {
        case .deploy, .update, .rollback, .restore: .version
        case .delete: service == nil ? .version : .override
        case .changeSecret, .changeGroup: .sequel
        case .scale, .stop, .down, .start: .override
        }
    }

    /// Whether the user has chosen the version to run, which settles an earlier conflict.
    package var settlesConflicts: Bool {
        if case .restore(_, let step) = self { return step.definition != nil && step.attempt == nil }
        return isWholeDeploy || isRollback
    }

    /// Tells the agents whether this command should also restart replicas that have exited (`requested`) or not (`noticed`).
    package var occasion: Occasion {
        switch self {
        case .deploy: isWholeDeploy ? .requested : .noticed
        case .rollback: .requested
        case .update, .changeSecret, .scale, .stop, .down, .start, .delete, .restore, .changeGroup: .noticed
        }
    }

    /// The command as `sctl why` and `sctl history` show it.
    package func summary(given current: DesiredApp?) -> String {
        switch self {
        case .deploy: (["deploy"] + (extent.services ?? []).sorted()).joined(separator: " ")
        case .update: "update"
        case .restore: "restore from a backup"
        case .changeSecret(_, let secret, _): "set secret \(secret)"
        case .rollback(let release): "rollback to \(release.id.number)"
        case .scale(_, let replicas):
            "scale \((try? current?.scalableService(name)).map { "\(app).\($0)" } ?? name) to \(replicas)"
        case .changeGroup(_, let group): "move to the group \(group)"
        case .stop: "stop \(name)"
        case .down: "down \(name)"
        case .start: "start \(name)"
        case .delete: "delete \(name)"
        }
    }

    /// The spec that replaces the app's spec in `current`; nil for commands without a spec, such as `scale` or `delete`.
    package func spec(given current: DesiredApp?) -> App? { replacingRelease(of: current)?.app }

    /// `current` with the release that the command deploys, before its images are resolved and its replicas are placed.
    private func replacingRelease(of current: DesiredApp?, stamp earliest: StoreStamp = .zero) -> DesiredApp? {
        var next = current ?? DesiredApp(app: App(name: app), assignment: Assignment(), createdAt: 0)
        switch self {
        case .deploy(let spec, let undeclared, _):
            next.release = extent.release(
                of: spec,
                defaultCounts: undeclared,
                over: current,
                at: next.stamp(notBefore: earliest)
            )
        case .update(let spec): next.app = spec
        case .rollback(var old):
            // A deploy that is cancelled has stated no counts.
            let settled = next.rollbackTarget ?? next.release
            for service in settled.app.services
            where !service.isGlobal && old.app.service(named: service.name)?.isGlobal == false {
                old.app.setReplicas(of: service.name, to: service.replicas)
                old.defaultCounts.remove(service.name)
            }
            old.defaultCounts.formUnion(settled.defaultCounts)
            old.overruled.merge(settled.overruled, uniquingKeysWith: max)
            if old.id != next.rollbackTarget?.id { old.stop = nil }
            next.release = old
        case .changeSecret(_, let secret, let version):
            guard current != nil else { return nil }
            next.release.pinSecrets(to: [secret: version])
        case .scale, .stop, .down, .start, .delete, .restore, .changeGroup: return nil
        }
        next.dropInvalidCounts()
        return next
    }

    /// Warns about the overrides that outlast the command, and about the protections that a rollback removes.
    package func warnings(from current: DesiredApp?, to next: DesiredApp) -> [String] {
        guard isDeployOrUpdate || isRollback else { return [] }
        guard isRollback, let current else { return overrideWarnings(in: next) }
        return overrideWarnings(in: next) + next.app.protectionsLost(since: current.app)
    }

    /// A warning for each service that the command names, and that an override keeps from running as its file says.
    private func overrideWarnings(in next: DesiredApp) -> [String] {
        next.release.app.services.filter { extent.includes($0.name) }.compactMap { service in
            let (override, id) = (next.override(of: service.name), "\(app).\(service.name)")
            if override.isRemoved { return "\(id) stays removed; to bring it back, deploy it" }
            if override.isStopped, service.replicas > 0 {
                return "\(id) stays stopped; to start it: \(next.commandToStart(service.name))"
            }
            guard let count = override.replicas, count != service.replicas else { return nil }
            return
                "\(id) stays scaled to \(count); to use the app file's count: \(Remedy("scale", id, service.replicas))"
        }
    }

    /// The services whose image tags must be resolved to digests first.
    ///
    /// Only a deploy resolves a tag again. Other commands resolve only the tags of services that get their first replicas.
    package func imagesToResolve(in current: DesiredApp?) -> [Service] {
        switch self {
        case .deploy, .update:
            guard let next = replacingRelease(of: current) else { return [] }
            return next.release.app.services.compactMap { service in
                var service = service
                service.replicas = next.wantedReplicas(of: service.name) ?? 0
                return (isDeploy ? extent.includes(service.name) : current?.images[service.image] == nil)
                    ? service : nil
            }
        case .scale, .start:
            guard let current else { return [] }
            var next = current
            for change in (try? overrides(in: current)) ?? [] { next.impose(change) }
            return next.app.services.filter {
                $0.replicas > 0 && current.app.service(named: $0.name)?.replicas == 0 && current.images[$0.image] == nil
            }
        case .rollback, .changeSecret, .stop, .down, .delete, .restore, .changeGroup: return []
        }
    }

    /// Computes the app's state after the command.
    ///
    /// For a command with a spec, this is the state at the end of the rollout; see ``DesiredApp/firstBatch(from:_:rollingBackWith:skipping:extent:backup:seeds:)``.
    ///
    /// - Returns: nil if the app is deleted.
    /// - Throws: ``AppError`` if the command does not fit the current state, or a replica cannot be placed.
    package func apply(to current: DesiredApp?, with inputs: Inputs) throws -> DesiredApp? {
        try outcome(on: current, with: inputs).state
    }

    /// The result of ``apply(to:with:)``, with what a rollout to it must know.
    func outcome(on current: DesiredApp?, with inputs: Inputs) throws -> Outcome {
        var outcome: Outcome
        do {
            outcome = try change(current, with: inputs)
        } catch let failure as PlacementErrors {
            throw AppError(.failedPrecondition, inputs.placement.explain(failure))
        }
        outcome.state = try outcome.state.map { try completing($0, after: current, with: inputs) }
        return outcome
    }

    /// Checks a changed state, and fills in the fields that every command maintains.
    private func completing(_ changed: DesiredApp, after current: DesiredApp?, with inputs: Inputs) throws -> DesiredApp
    {
        var next: DesiredApp = changed
        switch self {
        case .restore, .changeGroup: break
        default: try next.checkReservations(since: current, inputs.placement)
        }
        next.addImageVolumes(inputs.placement.imageVolumes)
        next.startSchedules(after: current, now: inputs.now)
        guard scope != .override else { return next }
        let isNewVersion =
            isDeployOrUpdate && current?.deployBackup != nil && next.release.hash != current?.release.hash
        next.deployBackup = isNewVersion ? current?.backupOfUnfinishedDeploy : current?.deployBackup
        next.undoBackup = current?.undoBackup
        // A deploy that is cancelled has turned nothing on.
        let settled: Release? = (isRollback ? current?.rollbackTarget : nil) ?? current?.release
        if settled?.checksContainers == true || isDeployOrUpdate && next.release.app.admitsByAddress == true {
            next.release.checksContainers = true
        }
        if case .restore(_, let step) = self, endsRestore { next.undoBackup = step.undoBackup }
        next.command = summary(given: current)
        return next
    }

    private func change(_ current: DesiredApp?, with inputs: Inputs) throws -> Outcome {
        try checkAllowed(during: current?.restore)
        if case .restore(_, let step) = self {
            return Outcome(state: try step.apply(to: current, named: app, with: inputs))
        }
        guard current != nil || isDeploy else { throw AppError.notFound(self == .delete(name) ? name : app) }
        // A new rollout would let the unfinished one succeed without its user.
        if case .changeSecret = self { try current?.checkNoRollout() }
        if var replaced = replacingRelease(of: current, stamp: inputs.stamp) {
            replaced.release.images.merge(inputs.digests) { known, new in isDeploy ? new : known }
            var next = try DesiredApp(deploying: replaced.release, over: current, with: inputs, choosesGroup: isDeploy)
            if scope == .sequel { next.isRestricted = replaced.isRestricted }
            guard let current else { return Outcome(state: next) }
            var due: Set<String> = next.servicesToCatchUp(with: inputs.volumes, after: current, extent: extent)
            if isDeploy || isRollback {
                due.formUnion(next.servicesToRepeat(after: current, extent: extent))
                next.recreate(due, after: current, extent: extent)
            }
            return Outcome(state: next, dueServices: due)
        }
        guard var next = current, self != .delete(app) else { return Outcome(state: nil) }
        if case .changeGroup(_, let group) = self {
            return Outcome(state: next.changingGroup(to: group, inputs.placement))
        }
        next.addImages(inputs.digests)
        try next.override(
            try overrides(in: next),
            at: inputs.stamp,
            inputs.placement,
            removing: Selection(name)?.replica,
            keepsContainers: self != .down(name)
        )
        return Outcome(state: next.services.isEmpty && next.removedServices.isEmpty ? nil : next)
    }

    /// Refuses a command that could start a service on data that is only partly restored.
    private func checkAllowed(during hold: RestoreHold?) throws {
        if case .restore = self { return }
        guard let hold, self != .delete(app) else { return }
        throw AppError(.failedPrecondition, hold.explanation)
    }

    /// The overrides that a `scale`, `stop`, `down`, `start` or the deletion of a service makes.
    private func overrides(in current: DesiredApp) throws -> [Override.Change] {
        if case .scale(_, let replicas) = self {
            let service = try current.scalableService(name)
            guard current.override(of: service).isStopped else { return [.scale(service: service, replicas: replicas)] }
            return replicas > 0 ? [.scale(service: service, replicas: replicas), .start(service: service)] : []
        }
        let selection = try Selection(parsing: name)
        let selected = (current.services + current.removedServices).filter { service == nil || service == $0.name }
        if service != nil, selected.isEmpty { throw AppError.notFound(name) }
        if case .delete = self { return try selected.map { try current.removal(of: selection, from: $0) } }
        let isStop: Bool = self == .down(name) || self == .stop(name)
        guard selection.replica == nil else {
            throw AppError(
                .invalidArgument,
                "cannot \(isStop ? "stop" : "start") the single replica \(name); specify its service, or use \(Remedy("scale"))"
            )
        }
        let changes: [Override.Change] = selected.filter { !$0.isGlobal }.compactMap {
            let isStopped: Bool = current.override(of: $0.name).isStopped
            // A stop is recorded again, because a node that is cut off may have started the service.
            guard !isStop else { return $0.replicas > 0 || isStopped ? .stop(service: $0.name) : nil }
            return isStopped ? .start(service: $0.name) : nil
        }
        if isStop, changes.isEmpty, let global = selected.first(where: \.isGlobal) {
            throw AppError(
                .failedPrecondition,
                "cannot stop \(app).\(global.name), which is a global service (one replica per node); "
                    + "to remove it until the next deploy: \(Remedy("rm", "\(app).\(global.name)"))"
            )
        }
        guard isStop || !changes.isEmpty else {
            throw AppError(
                .failedPrecondition,
                "\(name) has no stopped services to start. To run one again that has exited: \(Remedy("restart", name))"
            )
        }
        return changes
    }
}

extension Selection {
    /// Parses `app`, `app.service` or `app.service.replica`. Throws ``AppError`` with NotFound if the name is not valid.
    package init(parsing name: String) throws {
        guard let selection = Selection(name) else { throw AppError.notFound(name) }
        self = selection
    }
}

package import StellarCore
package import StellarState

/// A user's request to change an app.
///
/// ``apply(to:with:)`` is the only code that knows what a command does. A real run, a dry run and a resume after a crash all
/// call it. Names are `app`, `app.service` or `app.service.replica`.
package indirect enum AppCommand: Sendable, Hashable, Codable {
    /// Creates or replaces an app, and resolves its image tags again. The services in `keepingScaleOf` have no replica count in
    /// the app file. They keep a count that was set with `scale`, and so do those whose count in the file is unchanged.
    case deploy(App, keepingScaleOf: Set<String> = [], extent: DeployExtent? = nil)
    /// Changes an existing app, but keeps its image digests and does not rerun finished replicas.
    case update(App, keepingScaleOf: Set<String> = [])
    /// Deploys an earlier revision with its image digests and the current replica counts.
    case rollback(App, images: [String: String], revision: String)
    /// Updates the services that use a secret to another version of it.
    case changeSecret(String, secret: String, version: String)
    case scale(String, replicas: Int)
    /// Scales to zero, and remembers the replica counts for `start`.
    case stop(String)
    case start(String)
    case delete(String)
    /// Adds one replica on a given node. This exists for compatibility with the API of the original Stellar.
    case addReplica(ContainerID, Service, node: String)
    case rollout(String, RolloutChange)
    /// One step of a restore from a backup.
    case restore(String, RestoreStep)
    /// Takes an app to the group of nodes to which an operator has moved its data.
    case changeGroup(String, group: String)

    package enum RolloutChange: String, Sendable, Hashable, Codable {
        case pause, resume, undo
    }

    /// Everything besides the app's current state that determines the result of a command.
    struct Inputs {
        /// The digests of ``AppCommand/imagesToResolve(in:)``, by image name.
        var digests: [String: String]
        var placement: PlacementInput
        /// The current time, in seconds since 1970.
        var now: Int64
        /// Whether the user who issued the command lacks the admin role.
        var isRestricted: Bool
    }

    /// The command's target as the user typed it: `app`, `app.service` or `app.service.replica`.
    private var name: String {
        switch self {
        case .deploy(let app, _, _), .update(let app, _), .rollback(let app, _, _): app.name
        case .scale(let name, _), .stop(let name), .start(let name), .delete(let name), .rollout(let name, _): name
        case .changeSecret(let app, _, _), .restore(let app, _), .changeGroup(let app, _): app
        case .addReplica(let id, _, _): id.description
        }
    }

    /// The name of the app that the command changes.
    package var app: String { String(name.prefix { $0 != "." }) }

    /// The one service that the command is about, if any.
    var service: String? { Selection(name)?.service }

    var isDeploy: Bool { if case .deploy = self { true } else { false } }

    var extent: DeployExtent { if case .deploy(_, _, let extent?) = self { extent } else { DeployExtent() } }

    var isWholeDeploy: Bool { isDeploy && extent.services == nil }

    var isDeployOrUpdate: Bool { if case .update = self { true } else { isDeploy } }

    var isRollback: Bool { if case .rollback = self { true } else { false } }

    /// Whether this is the last step of a restore, which starts the app.
    var endsRestore: Bool { if case .restore(_, let step) = self { step.hold == nil } else { false } }

    var scope: CommandScope {
        switch self {
        case .deploy: isWholeDeploy ? .app : .version
        case .delete: service == nil ? .app : .choice
        case .restore(_, let step): step.definition != nil && step.attempt == nil ? .app : .version
        case .rollout(_, .pause): .pause
        case .update, .rollback, .addReplica, .rollout, .changeGroup: .version
        case .scale, .stop, .start, .changeSecret: .choice
        }
    }

    /// The choices about services that the command makes. A new secret value becomes a choice only once it has worked.
    func choices(in current: DesiredApp) throws -> [AppChoice.Change] {
        switch self {
        case .scale(_, let replicas):
            let service = try current.scalableService(name)
            let scale = AppChoice.Change.scale(
                service: service,
                replicas: replicas,
                declared: current.declaredReplicas?[service]
            )
            guard current.stopped[service] != nil else { return [scale] }
            return replicas > 0 ? [scale, .start(service: service)] : []
        case .stop: return try replicaCounts(in: current).keys.sorted().map { .stop(service: $0) }
        case .start: return try replicaCounts(in: current).keys.sorted().map { .start(service: $0) }
        case .delete: return service.map { [.remove(service: $0, replica: Selection(name)?.replica)] } ?? []
        case .deploy: return current.stopped.keys.filter(extent.starts).sorted().map { .start(service: $0) }
        case .update, .rollback, .changeSecret, .addReplica, .rollout, .restore, .changeGroup: return []
        }
    }

    /// Tells the agents whether this command should also restart replicas that have exited (`requested`) or not (`noticed`).
    var occasion: Occasion {
        switch self {
        case .deploy: isWholeDeploy ? .requested : .noticed
        case .rollback, .addReplica: .requested
        case .update, .changeSecret, .scale, .stop, .start, .delete, .rollout, .restore, .changeGroup: .noticed
        }
    }

    /// The command as `sctl why` and `sctl history` show it.
    package func summary(given current: DesiredApp?) -> String {
        switch self {
        case .deploy: (["deploy"] + (extent.services ?? []).sorted()).joined(separator: " ")
        case .update: "update"
        case .restore: "restore from a backup"
        case .changeSecret(_, let secret, _): "set secret \(secret)"
        case .rollback(_, _, let revision): "rollback to \(revision)"
        case .scale(_, let replicas):
            "scale \((try? current?.scalableService(name)).map { "\(app).\($0)" } ?? name) to \(replicas)"
        case .changeGroup(_, let group): "move to the group \(group)"
        case .stop: "stop \(name)"
        case .start: "start \(name)"
        case .delete: "delete \(name)"
        case .addReplica: "create \(name)"
        case .rollout(_, let change): "rollout \(change.rawValue)"
        }
    }

    /// The spec that replaces the app's spec in `current`; nil for commands without a spec, such as `scale` or `delete`.
    package func spec(given current: DesiredApp?) -> App? {
        var app = startedSpec(given: current)
        for service in app?.services ?? [] where current?.stopped[service.name] != nil && !service.isGlobal {
            if !extent.starts(service.name) { app?.setReplicas(of: service.name, to: 0) }
        }
        return app
    }

    /// The spec with the replica counts that the stopped services get when they are started.
    private func startedSpec(given current: DesiredApp?) -> App? {
        switch self {
        case .deploy(var app, let services, _), .update(var app, let services):
            let unchanged = app.services.filter {
                isDeploy && !$0.isGlobal && current?.declaredReplicas?[$0.name] == $0.replicas
            }
            for name in services.union(unchanged.map(\.name)).intersection(current?.scaled ?? []) {
                if let replicas = current?.wantedReplicas(of: name) { app.setReplicas(of: name, to: replicas) }
            }
            return extent.merge(app, into: current)
        case .rollback(var app, _, _):
            for service in current?.app.services ?? [] where !service.isGlobal {
                app.setReplicas(of: service.name, to: service.replicas)
            }
            return app
        case .changeSecret(_, let secret, let version):
            var app = current?.app
            app?.pinSecrets(to: [secret: version])
            return app
        case .scale, .stop, .start, .delete, .addReplica, .rollout, .restore, .changeGroup: return nil
        }
    }

    /// A warning for each service that the app file wants to run, but that stays stopped.
    func warnings(given current: DesiredApp) -> [String] {
        (spec(given: nil)?.services ?? []).filter { $0.replicas > 0 && current.stopped[$0.name] != nil }.map {
            "\(app).\($0.name) stays stopped; to start it: \(current.commandToStart($0.name))"
        }
    }

    /// Notes for the user about services that keep a count set with `sctl scale`.
    package func notes(given current: DesiredApp?) -> [String] {
        let started = startedSpec(given: current)
        return (spec(given: nil)?.services ?? []).compactMap { given in
            guard let kept = started?.service(named: given.name), given.replicas != kept.replicas else { return nil }
            return
                "\(app).\(kept.name) stays scaled to \(kept.replicas); to use the app file's count: "
                + "sctl scale \(app).\(kept.name) \(given.replicas)"
        }
    }

    /// The services whose image tags must be resolved to digests first.
    ///
    /// Only a deploy resolves a tag again. Other commands resolve only the tags of services that get their first replicas.
    func imagesToResolve(in current: DesiredApp?) -> [Service] {
        var services = startedSpec(given: current)?.services ?? []
        switch self {
        case .deploy: return services.filter { extent.includes($0.name) }
        case .update: break
        case .addReplica(let id, let service, _):
            services = current?.app.service(named: id.service) == nil ? [service] : []
        case .scale, .start:
            guard let current, let counts = try? replicaCounts(in: current) else { return [] }
            services = current.app.services.compactMap { service in
                var service = service
                guard service.replicas == 0, let replicas = counts[service.name] else { return nil }
                service.replicas = replicas
                return service
            }
        case .rollback, .changeSecret, .stop, .delete, .rollout, .restore, .changeGroup: return []
        }
        return services.filter { current?.images[$0.image] == nil }
    }

    /// Computes the app's state after the command.
    ///
    /// For a command with a spec, this is the state at the end of the rollout; see ``DesiredApp/firstBatch(from:_:runsSteps:extent:)``.
    ///
    /// - Returns: nil if the app is deleted.
    /// - Throws: ``AppError`` if the command does not fit the current state, or a replica cannot be placed.
    func apply(to current: DesiredApp?, with inputs: Inputs) throws -> DesiredApp? {
        var next: DesiredApp?
        do {
            next = try change(current, with: inputs)
        } catch let failure as PlacementErrors {
            throw AppError(.failedPrecondition, inputs.placement.explain(failure))
        }
        switch self {
        case .restore, .rollout, .changeGroup: break
        default: try next?.checkReservations(since: current, inputs.placement)
        }
        next?.addImageVolumes(inputs.placement.imageVolumes)
        next?.scopesPorts = isWholeDeploy || current == nil ? true : current?.scopesPorts
        next?.startSchedules(after: current, now: inputs.now)
        let isNewVersion =
            isDeployOrUpdate && current?.deployBackup != nil && next?.revisionHash != current?.revisionHash
        next?.deployBackup = isNewVersion ? current?.backupOfUnfinishedDeploy : current?.deployBackup
        next?.command = summary(given: current)
        // Returning to an earlier state would undo this command.
        next?.rollout?.fallback = nil
        next?.isRollbackRequested = self == .rollout(app, .undo)
        return next
    }

    private func change(_ current: DesiredApp?, with inputs: Inputs) throws -> DesiredApp? {
        func existing() throws -> DesiredApp {
            guard let current else { throw AppError.notFound(app) }
            return current
        }
        func deploy(images: [String: String]) throws -> DesiredApp? {
            try spec(given: current).map {
                try DesiredApp(deploying: $0, images: images, over: current, with: inputs, choosesGroup: isDeploy)
            }
        }
        try checkAllowed(during: current?.restore)
        switch self {
        case .restore(_, let step): return try step.apply(to: current, named: app, now: inputs.now)
        case .deploy(let spec, let undeclared, _):
            let kept = extent.keptImages(of: extent.merge(spec, into: current), in: current)
            var next = try deploy(images: inputs.digests.merging(kept) { new, _ in new })
            let counts = (current?.declaredReplicas ?? [:]).filter { !extent.includes($0.key) }
            next?.declaredReplicas = spec.services.filter { extent.includes($0.name) && !undeclared.contains($0.name) }
                .reduce(into: counts) {
                    $0[$1.name] = $1.replicas
                }
            for service in startedSpec(given: current)?.services ?? []
            where service.replicas > 0 && next?.stopped[service.name] != nil {
                if next?.stopped.updateValue(service.replicas, forKey: service.name) != service.replicas {
                    next?.scaled.remove(service.name)
                }
            }
            return next
        case .rollback(_, let images, _):
            _ = try existing()
            return try deploy(images: images)
        case .update:
            var next = try deploy(images: try existing().images.merging(inputs.digests) { known, _ in known })
            next?.scaled = try existing().scaled
            return next
        case .changeSecret:
            // The new rollout would complete the one that the user has paused.
            if let rollout = current?.rollout, rollout.state == .paused, rollout.reason.isEmpty {
                try existing().checkNoRollout()
            }
            var next = try deploy(images: try existing().images)
            next?.scaled = try existing().scaled
            next?.isRestricted = try existing().isRestricted
            // A service that was removed with `sctl rm` is still in the spec.
            let remaining = Set(try existing().services.map(\.name))
            for (id, _) in next?.assignment.entries ?? [] where !remaining.contains(id.service) {
                next?.assignment[id] = nil
            }
            return next
        case .scale, .stop, .start: return try resize(try existing(), with: inputs)
        case .delete:
            guard let current else { throw AppError.notFound(name) }
            return try current.deleting(try Selection(parsing: name))
        case .addReplica(let id, let service, let node):
            var next = current ?? DesiredApp(app: App(name: app), assignment: Assignment(), createdAt: inputs.now)
            try next.checkNoRollout()
            next.addImages(inputs.digests)
            next.add(id, of: service, on: node)
            return next
        case .changeGroup(_, let group): return try existing().changingGroup(to: group, inputs.placement)
        case .rollout(_, let change): return try existing().changingRollout(change, inputs.placement)
        }
    }

    /// Refuses a command that could start a service on data that is only partly restored.
    private func checkAllowed(during hold: RestoreHold?) throws {
        if case .restore = self { return }
        guard let hold, self != .delete(app) else { return }
        throw AppError(.failedPrecondition, hold.explanation)
    }

    private func resize(_ current: DesiredApp, with inputs: Inputs) throws -> DesiredApp {
        var next = current
        let services = current.app.services + current.removedServices
        for (service, replicas) in try replicaCounts(in: current).sorted(by: { $0.key < $1.key }) {
            if case .scale = self { next.scaled.insert(service) }
            if case .stop = self { next.stopped[service] = services.first { $0.name == service }?.replicas }
            if replicas > 0 { next.stopped[service] = nil }
            next.keepStoppedCountForRollback(of: service)
            try next.scale(service, to: replicas, inputs.placement)
        }
        next.addImages(inputs.digests)
        return next
    }

    /// The new replica counts of a `scale`, `stop` or `start`, by service.
    private func replicaCounts(in current: DesiredApp) throws -> [String: Int] {
        if case .scale(_, let replicas) = self { return [try current.scalableService(name): replicas] }
        let isStop = self == .stop(name)
        guard try Selection(parsing: name).replica == nil else {
            throw AppError(
                .invalidArgument,
                "cannot \(isStop ? "stop" : "start") the single replica \(name); specify its service, or use sctl scale"
            )
        }
        guard current.rollout?.state != .running else {
            throw AppError(
                .failedPrecondition,
                "a rollout of \(app) is in progress; wait for it to finish, or pause it first: sctl apps rollout pause \(app)"
            )
        }
        var counts: [String: Int] = [:]
        let selected = (current.app.services + current.removedServices).filter { service == nil || service == $0.name }
        if service != nil, selected.isEmpty { throw AppError.notFound(name) }
        for candidate in selected where current.app.service(named: candidate.name)?.isGlobal != true {
            if isStop, candidate.replicas > 0 { counts[candidate.name] = 0 }
            if !isStop, candidate.replicas == 0 { counts[candidate.name] = current.stopped[candidate.name] }
        }
        if isStop, counts.isEmpty, let global = selected.first(where: \.isGlobal) {
            throw AppError(
                .failedPrecondition,
                "cannot stop \(app).\(global.name), which is a global service (one replica per node); "
                    + "to remove it until the next deploy: sctl rm \(app).\(global.name)"
            )
        }
        guard !counts.isEmpty else {
            let state = isStop ? "running" : "stopped"
            throw AppError(.failedPrecondition, "\(name) has no \(state) services to \(isStop ? "stop" : "start")")
        }
        return counts
    }
}

extension Selection {
    /// Parses `app`, `app.service` or `app.service.replica`. Throws ``AppError`` with NotFound if the name is not valid.
    init(parsing name: String) throws {
        guard let selection = Selection(name) else { throw AppError.notFound(name) }
        self = selection
    }
}

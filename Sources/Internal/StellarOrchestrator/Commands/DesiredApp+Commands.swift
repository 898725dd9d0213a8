import StellarCore
import StellarState

// Pure functions that compute an app's new desired state. `AppCommand.apply` combines them to implement each command.
extension DesiredApp {
    /// Builds the desired state for deploying `app`, and chooses a node for each replica. Replicas that exist in `previous`
    /// stay on their nodes if possible.
    init(
        deploying app: App,
        images: [String: String],
        over previous: DesiredApp?,
        with inputs: AppCommand.Inputs,
        choosesGroup: Bool = false
    ) throws {
        self.init(app: app, assignment: Assignment(), createdAt: previous?.createdAt ?? inputs.now, images: images)
        isRestricted = inputs.isRestricted
        imageVolumes = previous?.imageVolumes ?? [:]
        addImageVolumes(inputs.placement.imageVolumes, previous: previous?.app)
        imagePlatforms = previous?.platformsInUse
        group = previous?.group
        if choosesGroup {
            chooseGroup(inputs.placement, keeping: previous?.assignment ?? Assignment(), mayLeave: false)
        }
        assignment = try place(self.app, inputs.placement, keeping: previous?.assignment ?? Assignment())
        if let previous {
            moves = previous.moves.filter { id, _ in assignment[id] != nil && assignment[id] == previous.assignment[id]
            }
            declaredReplicas = previous.declaredReplicas
            stopped = previous.stopped.filter { app.service(named: $0.key)?.replicas == 0 }
            scaled = previous.scaled.filter { wantedReplicas(of: $0) == previous.wantedReplicas(of: $0) }
        }
        countGlobalReplicas()
    }

    /// The service that `sctl scale NAME` refers to. `NAME` may be just the app if it has one service.
    func scalableService(_ name: String) throws -> String {
        let selection = try Selection(parsing: name)
        guard selection.replica == nil else {
            throw AppError(.invalidArgument, "cannot scale the single replica \(name); specify its service")
        }
        let names = app.services.map { "\(app.name).\($0.name)" }.joined(separator: ", ")
        guard selection.service != nil || app.services.count == 1 else {
            throw AppError(.invalidArgument, "\(name) has several services; specify one: \(names)")
        }
        guard let service = app.services.first(where: { selection.service ?? $0.name == $0.name }) else {
            throw AppError(.notFound, "service \(name) not found; specify one of: \(names)")
        }
        guard !service.isGlobal else {
            throw AppError(
                .failedPrecondition,
                "\(app.name).\(service.name) is a global service (one replica per node); "
                    + "to scale it, remove its \"mode\""
            )
        }
        return service.name
    }

    /// Changes the replica count of one service, and leaves the other services alone.
    mutating func scale(_ service: String, to replicas: Int, _ input: PlacementInput) throws {
        setReplicas(of: service, to: replicas)
        app = try app.validated()
        if let rollout, rollout.state == .paused {
            if replicas == 0 { return stopWhilePaused(service) }
            if rollout.isChanging(service) { return try scaleWhilePaused(service, to: replicas, input) }
        }
        // If the service is being rolled out, do not place replicas here: the remaining batches will reach the new replica
        // count.
        guard rollout?.isChanging(service) != true else { return }
        let placed = try place(app, input, keeping: assignment)
        for (id, _) in assignment.entries where id.service == service { assignment[id] = nil }
        for (id, node) in placed.entries where id.service == service { assignment[id] = node }
    }

    /// Adds replica `id` on `node`, and adds `service` to the app's spec or replaces the service of the same name.
    mutating func add(_ id: ContainerID, of service: Service, on node: String) {
        var service = service
        service.replicas = max(app.service(named: id.service)?.replicas ?? 0, id.replica + 1)
        if let index = app.services.firstIndex(where: { $0.name == id.service }) {
            app.services[index] = service
        } else {
            app.services.append(service)
        }
        assignment[id] = node
    }

    /// The app without the selected replicas; nil if no service is left.
    func deleting(_ selection: Selection) throws -> DesiredApp? {
        guard let service = selection.service else { return nil }
        // A global service cannot be stopped, so `sctl down` removes it.
        let removesGlobal = selection.replica == nil && app.service(named: service)?.isGlobal == true
        if !removesGlobal || rollout?.state != .paused { try checkNoRollout() }
        var next = self
        let replicas = assignment.entries.map(\.slot).filter(selection.contains)
        let idle = Set(stopped(selection).map(\.name))
        guard !replicas.isEmpty || !idle.isEmpty else { throw AppError.notFound(selection.description) }
        for id in replicas { next.assignment[id] = nil }
        next.underplaced = underplaced?.filter { $0 != selection.service }
        next.app.services.removeAll { idle.contains($0.name) }
        if removesGlobal {
            next.stopWhilePaused(service)
            next.rollout?.release(replicas)
            next.rollout?.stages[service] = nil
            // The rescheduler would give a global service new replicas.
            next.app.services.removeAll { $0.name == service }
            if !next.services.isEmpty { next.app = try next.app.validated() }
        }
        if selection.replica != nil {
            // Lower the service's replica count to the number of replicas left. If none is left, keep the count: a count of
            // 0 would mean "stopped", while a service with a positive count and no replicas is treated as deleted.
            let count = next.assignment.entries.count { $0.slot.service == service }
            if count > 0 { next.setReplicas(of: service, to: count) }
        }
        return next.services.isEmpty ? nil : next
    }

    func changingRollout(_ change: AppCommand.RolloutChange, _ input: PlacementInput) throws -> DesiredApp {
        guard rollout != nil else { throw AppError(.failedPrecondition, "no rollout of \(app.name) is in progress") }
        var next = self
        next.failedReplica = nil
        switch change {
        case .pause: next.rollout?.set(.paused, because: "")
        case .resume:
            try checkCanResume()
            next.rollout?.set(.running, because: "")
        // Another rollback would remove the new version's replicas, which may be the only ones that work.
        case .undo where hasFailedRollback:
            throw AppError(.failedPrecondition, "\(app.name) is already rolling back. \(choicesWhilePaused)")
        case .undo: next = try next.rollback(input, broken: [], because: "the rollout was undone by a user")
        }
        return next
    }

    /// Refuses to add or remove replicas during a rollout, because the next batch or a rollback would undo the change.
    func checkNoRollout() throws {
        guard let rollout else { return }
        guard rollout.state != .paused else {
            let reason = rollout.reason.isEmpty ? "" : ": \(rollout.reason)"
            let advice =
                rollout.isFirstDeploy
                ? "deploy it again, or remove it: sctl rm \(app.name)"
                : rollout.absentServices.isEmpty
                    ? "resume or undo it first: sctl apps rollout resume \(app.name)"
                    : "undo it first: sctl rollback \(app.name)"
            throw AppError(.failedPrecondition, "the rollout of \(app.name) is paused\(reason); \(advice)")
        }
        throw AppError(
            .failedPrecondition,
            "a rollout of \(app.name) is in progress; wait for it to finish (see: sctl why \(app.name)), or undo it: "
                + "sctl rollback \(app.name)"
        )
    }
}

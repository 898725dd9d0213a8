package import StellarCore

import struct StellarStore.StoreStamp

// Pure functions that order a deploy: `depends_on`, `pre_start` steps and jobs.
extension DesiredApp {
    /// Adds a stage for each changed service that has to wait before its replicas start or are replaced.
    ///
    /// - Parameters:
    ///   - due: for `sctl rollback`, the services whose steps the data lacks. The other steps of an older release must not run
    ///     again.
    ///   - skipped: the services whose steps must not run.
    ///   - holdsAll: whether every changed service gets a stage, so that nothing changes until a driver says so.
    /// - Precondition: `self` is the result of ``rollout(from:_:)``.
    func staged(
        after previous: DesiredApp?,
        _ phase: Rollout.Phase,
        extent: DeployExtent,
        only due: Set<String>?,
        skipping skipped: Set<String>,
        holdsAll: Bool
    ) -> DesiredApp {
        let before: App? = previous?.pinned
        let started: Set<String> = previous?.activeServices ?? []
        var changed: [String: Rollout.Stage] = [:]
        var awaitedJobs: Set<String> = []
        for service in pinned.services where service.replicas > 0 && !isSuspended(service.name) {
            let old = before?.service(named: service.name)
            let unfinished = previous?.rollout?.stages[service.name]
            let isSame = old.map { $0.runHashes == service.runHashes } ?? false
            let isNew = !started.contains(service.name) || old?.job != nil && service.job == nil
            guard !isSame || isNew || unfinished != nil || rollout?.isChanging(service.name) == true else { continue }
            var stage = Rollout.Stage(isNew: isNew, steps: [])
            let runsSteps: Bool = due?.contains(service.name) ?? !skipped.contains(service.name)
            if runsSteps, isSame, let unfinished {
                // The same deploy was interrupted. Keep its progress, so that a step that is running does not run twice.
                stage.steps = unfinished.steps
                stage.run = unfinished.run
            } else if runsSteps, !isSame || isNew && previous?.override(of: service.name).isStopped != true {
                stage.steps = Array(service.deployRuns.indices)
                if due == nil { awaitedJobs.formUnion(app.jobs(awaitedBy: service).filter(extent.includes)) }
            }
            changed[service.name] = stage
        }
        // A job prepares each new version of the services that wait for it, even if the job itself is unchanged.
        for name in awaitedJobs.subtracting(skipped) where changed[name]?.steps.isEmpty ?? true {
            changed[name, default: Rollout.Stage(isNew: false, steps: [])].steps = [0]
        }
        let hasSteps = changed.values.contains { !$0.steps.isEmpty }
        let stages = changed.filter { name, stage in
            holdsAll || !stage.steps.isEmpty || app.service(named: name)?.dependsOn.isEmpty == false
                || hasSteps && !stage.isNew
        }
        guard !stages.isEmpty else { return self }
        var staged = self
        staged.rollout = rollout ?? Rollout(phase, former: previous?.sources(of: [], in: phase) ?? [])
        staged.rollout?.stages = stages
        return staged
    }

    /// Throws if a changed service has `pre_start` steps but no replicas. Scaling it up later would start the new revision
    /// without its migration.
    func checkStepsCanRun(after previous: DesiredApp?) throws {
        let before = previous?.pinned
        for service in pinned.services where service.replicas == 0 && !service.deployRuns.isEmpty && !service.isGlobal {
            guard !override(of: service.name).isRemoved else { continue }
            let isPending = previous?.rollout?.stages[service.name]?.steps.isEmpty == false
            guard isPending || before?.service(named: service.name)?.runHashes != service.runHashes else { continue }
            guard !override(of: service.name).isStopped else {
                let step = service.job == nil ? "its pre_start steps" : "it"
                throw AppError(
                    .failedPrecondition,
                    "\(app.name).\(service.name) is stopped, so the deploy cannot run \(step). To deploy and start it: \(Remedy("up", "-d"))"
                )
            }
            guard !service.preStart.isEmpty else { continue }
            throw AppError(
                .failedPrecondition,
                "\(app.name).\(service.name) has 0 replicas, so its pre_start steps cannot run. Set \"replicas\" to 1 or more"
            )
        }
    }

    /// The reason why a staged service cannot begin yet; nil if it can.
    ///
    /// - Parameter status: the status of a replica; nil if its node is unreachable or has not reported it.
    func obstacle(to service: String, status: (ContainerID) -> ReplicaStatus?) -> String? {
        guard let rollout, let stage = rollout.stages[service] else { return nil }
        for (name, condition) in (app.service(named: service)?.dependsOn ?? [:]).sorted(by: { $0.key < $1.key })
        where !meets(condition, name, status) {
            let verb =
                app.service(named: name)?.job != nil ? "complete" : condition == .healthy ? "be healthy" : "start"
            return "waiting for \(name) to \(verb)"
        }
        // No running replica is replaced until all steps have succeeded, so that a failed migration leaves the whole old
        // version running. Services that those steps depend on must go first, though.
        let migrating = rollout.stages.filter { !$0.value.steps.isEmpty }.keys.sorted()
        guard stage.steps.isEmpty, !stage.isNew, let first = migrating.first,
            !migrating.contains(where: { app.dependencies(of: $0).contains(service) })
        else { return nil }
        return "waiting for \(app.service(named: first)?.job == nil ? "the pre_start steps of" : "job") \(first)"
    }

    /// How long a deploy waits for the node of a running step. Another node never repeats the step, because it may still run.
    private static let lostStepTimeout = Duration.seconds(30)

    /// The staged service that fails the deploy if nothing happens, and how long that may take.
    package func stageDeadline(available: Set<String>) -> (service: String, limit: Duration)? {
        let lost = rollout?.stages.filter { $0.value.run.map { !available.contains($0.node) } ?? false }.keys.min()
        guard let name = lost ?? blockingStage, let limit = app.service(named: name)?.update.progressDeadline else {
            return nil
        }
        return (name, lost == nil ? limit : min(limit, Self.lostStepTimeout))
    }

    /// The staged service that holds up the others, and is not itself waiting for a staged service.
    private var blockingStage: String? {
        let stages = rollout?.stages ?? [:]
        let migrating = stages.filter { !$0.value.steps.isEmpty }.keys.min()
        let candidates = migrating.map { app.dependencies(of: $0).union([$0]) } ?? Set(stages.keys)
        return candidates.filter { stages[$0] != nil && app.dependencies(of: $0).isDisjoint(with: stages.keys) }.min()
    }

    private func meets(
        _ condition: DependencyCondition,
        _ name: String,
        _ status: (ContainerID) -> ReplicaStatus?
    ) -> Bool {
        guard rollout?.stages[name] == nil, rollout?.isChanging(name) != true else { return false }
        // A job without a stage has completed. A stopped service is not waited for, because it would never start.
        guard let service = pinned.service(named: name), service.job == nil else { return true }
        let replicas = placedReplicas(of: name)
        let specification = SpecificationHash(of: service)
        let statuses = replicas.compactMap(status).map { $0.describes(specification) ? $0 : nil }
        func hasStarted(_ status: ReplicaStatus?) -> Bool {
            status?.state == .known(.running) || status?.hasCompleted == true
                || status?.hasRecycled(as: service) == true
        }
        // An unchanged service whose node is away does not hold up the others.
        if statuses.isEmpty, baseSpec?.service(named: name)?.replicas ?? 0 > 0,
            !changesContainers(of: name)
        {
            return true
        }
        guard statuses.contains(where: hasStarted) else { return replicas.isEmpty }
        return condition != .healthy
            || statuses.allSatisfy { hasStarted($0) && $0?.isHealthy == true }
    }

    /// This state without the finished replicas of services that `next` changes, such as a one-off service that has exited.
    /// They are removed instead of being rolled, so that neither the rollout nor its rollback runs the old version again.
    ///
    /// - Parameter rerunsUnchanged: whether the command runs unchanged one-off services again. Those whose dependencies change
    ///   are then removed too, so that they wait for them as a new service does.
    func retiring(before next: DesiredApp, rerunsUnchanged: Bool, status: (ContainerID) -> ReplicaStatus?) -> DesiredApp
    {
        var retired = self
        let (old, new) = (pinned, next.pinned)
        func changes(_ name: String) -> Bool {
            new.service(named: name).map(SpecificationHash.init) != old.service(named: name).map(SpecificationHash.init)
                || rollout?.isChanging(name) == true
        }
        for service in old.services where service.job == nil && rollout?.isChanging(service.name) != true {
            let replicas = placedReplicas(of: service.name)
            guard service.restart.condition != .always, !service.isGlobal, !replicas.isEmpty,
                replicas.allSatisfy({ status($0)?.isOver == true }),
                changes(service.name) || rerunsUnchanged && new.dependencies(of: service.name).contains(where: changes)
            else { continue }
            for id in replicas { retired.assignment[id] = nil }
            retired.release.app.setReplicas(of: service.name, to: 0)
            retired.release.overrule(.count, of: service.name, at: stamp(notBefore: .zero))
        }
        return retired
    }
}

extension App {
    /// The jobs that must complete before `dependent` starts, directly or through other jobs. Stopped jobs are left out.
    fileprivate func jobs(awaitedBy dependent: Service) -> Set<String> {
        let jobs = services.filter { $0.job?.runsOnDeploy == true && $0.replicas > 0 }
        return App(name: name, services: [dependent] + jobs).dependencies(of: dependent.name).intersection(
            jobs.map(\.name)
        )
    }
}

extension Service {
    /// The hashes of the service's container and of the containers that a deploy of it runs.
    var runHashes: [SpecificationHash] { ([self] + deployRuns).map(SpecificationHash.init) }
}

extension DesiredApp {
    /// Says what a staged service is doing, for `sctl why`: `waiting for db to be healthy`.
    package func describeStage(of service: String, status: (ContainerID) -> ReplicaStatus?) -> String {
        if let run = rollout?.stages[service]?.run { return "running \(describeStep(of: service)) on \(run.node)" }
        return obstacle(to: service, status: status) ?? "about to start"
    }

    /// Names the next step of a staged service: `the job`, or `pre_start step 2`.
    ///
    /// The text is stored, sent to alert receivers and shown to every role, so it must not quote the command.
    package func describeStep(of name: String) -> String {
        guard let service = app.service(named: name), let index = rollout?.stages[name]?.steps.first,
            service.preStart.indices.contains(index)
        else { return "the job" }
        return "pre_start step \(index + 1)"
    }
}

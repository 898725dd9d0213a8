package import StellarCore

// Selects the services and replicas that a rollout has changed, and must check.
extension DesiredApp {
    /// Whether a service's containers differ from those that a rollback would return to.
    package func changesContainers(of service: String) -> Bool {
        baseSpec?.service(named: service).map(SpecificationHash.init)
            != pinned.service(named: service).map(SpecificationHash.init)
    }

    /// Whether a rollout is moving a service of ``app`` away from other settings or another image.
    package func isReplacing(_ service: Service) -> Bool {
        guard let rollout, !rollout.isFirstStart else { return false }
        return rollout.former.contains {
            spec(of: $0.release).service(named: service.name) != service
                || $0.release.images[service.image] != images[service.image]
        }
    }

    /// The updated replicas that have yet to answer on their URLs and ports; see ``Rollout/untested``.
    package var untestedReplicas: Set<ContainerID> { rollout.map { $0.untested.subtracting($0.slots) } ?? [] }

    /// Whether a rollout has yet to test all of a service's replicas.
    package func isUntested(_ service: String) -> Bool {
        rollout?.untested.isSuperset(of: placedReplicas(of: service)) ?? false
    }

    /// The value of ``Rollout/Update/longRunning`` for a deploy of `next` over this state.
    ///
    /// - Parameter now: in seconds since 1970.
    package func longRunningServices(
        in next: App,
        status: (ContainerID, String) -> ReplicaStatus?,
        now: Int64
    ) -> Set<String> {
        // The replicas of an unfinished update may be the broken ones.
        if let update = rollout?.update { return update.longRunning }
        let steady = assignment.entries.filter { id, node in
            guard next.service(named: id.service)?.restart.condition == .onFailure,
                app.service(named: id.service)?.job == nil,
                let status = status(id, node), status.state == .known(.running)
            else { return false }
            return status.restartsInARow == 0
                || Duration.seconds(now) - .seconds(status.startedAt)
                    >= RestartTracker<ContinuousClock.Instant>.stableRun
        }
        return Set(steady.map(\.slot.service))
    }

    /// The replicas that already have the new revision, in the services that the rollout changes. The rollout waits for
    /// these replicas to become ready.
    package var updatedReplicas: [RolloutGate.Replica] {
        guard let rollout else { return [] }
        let old: Set<ContainerID> = Set(divergentReplicas().map(\.id))
        let (pinned, base): (App, App?) = (self.pinned, baseSpec)
        let former = rollout.former.map { spec(of: $0.release).pinned(to: $0.release.images) }
        let isStopping = rollout.phase.failure?.ending == .stopped
        let changing = pinned.services.filter { service in
            guard service.job == nil, rollout.stages[service.name] == nil, !isSuspended(service.name) else {
                return false
            }
            // A restore does not answer for the services that it has left alone. One of them may have been failing before.
            if let restored = rollout.restored { return restored.contains(service.name) }
            // After a stop, only an old replica that is still there depends on the verdict.
            return rollout.isChanging(service.name)
                || !isStopping && (base == nil || former.contains { $0.service(named: service.name) != service })
        }
        let started = Set(changing.map(\.name).filter(changesContainers))
        let replicas = changing.flatMap { service in
            let specification = SpecificationHash(of: service)
            let slots = assignment.entries.filter { id, _ in id.service == service.name && !old.contains(id) }
            let isWatched =
                rollout.phase.failure == nil && service.isWatched && changesContainers(of: service.name)
            let isAwaited = app.services.contains { other in
                (rollout.stages[other.name] != nil || rollout.isChanging(other.name))
                    && app.dependencies(of: other.name).contains(service.name)
            }
            // A service that stops first, such as a database, is down while it starts. Its dependents would fail.
            let isHurried =
                isWatched && isAwaited && slots.count >= service.replicas && service.canOverlap
                && service.update.minHealthyTime == nil
            let isReplacedAtOnce =
                base?.service(named: service.name) != nil && !rollout.isChanging(service.name)
                && slots.count <= service.update.maxParallel
            let getsWholeDeadline =
                (canRollBack || isStopping) && started.contains(service.name)
                && (!isReplacedAtOnce || upgradesOwnData(service))
            let hasNewCheck =
                base?.service(named: service.name)?.healthCheck?.probe != service.healthCheck?.probe
            let dependencies = started.intersection(app.dependencies(of: service.name))
            return slots.map {
                RolloutGate.Replica(
                    id: $0.slot,
                    node: $0.node,
                    service: service,
                    specification: specification,
                    isWatched: isWatched,
                    isHurried: isHurried,
                    mustKeepRunning: service.restart.condition == .onFailure
                        && rollout.update?.longRunning.contains(service.name) == true,
                    startedDependencies: dependencies,
                    getsWholeDeadline: getsWholeDeadline,
                    isDownForNewCheck: isReplacedAtOnce && hasNewCheck && service.update.onFailure != .proceed,
                    isRollingBack: rollout.phase.failure?.ending == .rolledBack
                )
            }
        }
        return replicas.sorted { $0.id < $1.id }
    }

    /// The placed replicas among `ids`, for a change without batches.
    package func replicas(among ids: [ContainerID], areWatched: Bool) -> [RolloutGate.Replica] {
        var hashes: [Service: SpecificationHash] = [:]
        return ids.sorted().compactMap(replica).compactMap { replica -> RolloutGate.Replica? in
            guard let node = replica.node, !replica.isHeld, replica.declared.job == nil else { return nil }
            var service: Service = replica.service
            let hash = hashes[service] ?? SpecificationHash(of: service)
            hashes[service] = hash
            if !areWatched { service.update.minHealthyTime = service.update.minHealthyTime ?? .zero }
            // Only batches continue after a failure.
            service.update.onFailure = .pause
            return RolloutGate.Replica(
                id: replica.id,
                node: node,
                service: service,
                specification: hash,
                isWatched: areWatched && service.isWatched
            )
        }
    }
}

extension RolloutGate.Replica {
    /// Whether a status shows that the replica needs no more checking.
    ///
    /// - Parameter now: in seconds since 1970.
    package func isProven(by status: ReplicaStatus?, now: Int64) -> Bool {
        guard let status, status.specification == specification else { return false }
        let minimum = service.update.minHealthyTime ?? UpdatePolicy.defaultMinHealthyTime
        if minimum > .zero,
            Duration.seconds(now) - .seconds(status.startedAt) < minimum || status.state != .known(.running)
        {
            return false
        }
        if let health = status.checkResult { return health == .known(.healthy) }
        // Only a running replica reports its health.
        return status.state == .known(.running) || service.effectiveCheck(imageCheck: nil) == nil
    }
}

extension Service {
    /// Only a `min_healthy_time` below the default turns the watch period off.
    fileprivate var isWatched: Bool { update.minHealthyTime.map { $0 >= UpdatePolicy.defaultMinHealthyTime } ?? true }
}

package import StellarCore

import enum StellarStore.StoreLimits

// Pure functions that compute the batches of a rolling update or rollback.
extension DesiredApp {
    /// The first batch of the deploy that leads from `previous` to this state.
    ///
    /// - Parameters:
    ///   - due: for `sctl rollback`, the only services whose `pre_start` steps or jobs run; nil for any other command.
    ///   - skipped: the services whose steps must not run.
    ///   - backup: the backup before the deploy. The rollout makes it if the command cannot.
    ///   - seeds: the files that the rollout must deliver first.
    func firstBatch(
        from previous: DesiredApp?,
        _ input: PlacementInput,
        rollingBackWith due: Set<String>? = nil,
        skipping skipped: Set<String> = [],
        extent: DeployExtent = DeployExtent(),
        backup: DeployBackup? = nil,
        seeds: [StoredSeed] = []
    ) throws -> DesiredApp {
        if due == nil { try checkStepsCanRun(after: previous) }
        let isFirst = previous == nil || previous?.rollout?.isFirstStart == true
        var update: Rollout.Update = Rollout.Update(isRollback: due != nil)
        if due == nil { update.unfinishedSince = previous?.unfinishedSince }
        let phase: Rollout.Phase = isFirst ? .starting : .updating(update)
        let started = previous.map { rollout(from: $0, phase) } ?? self
        let unproven: Set<String> = previous.map(started.servicesWithUnprovenReplicas) ?? []
        func batch(holdsAll: Bool) throws -> DesiredApp {
            try started.staged(after: previous, phase, extent: extent, only: due, skipping: skipped, holdsAll: holdsAll)
                .nextBatch(input, isFirst: true, waitingFor: unproven)
        }
        let available: Set<String> = input.cordoned.union(input.nodes.map(\.id))
        var first = try batch(holdsAll: false)
        if !seeds.isEmpty || backup != nil && first.isCutOff(from: available) {
            first = try batch(holdsAll: true)
            first.rollout = first.rollout ?? Rollout(phase, former: previous?.sources(of: [], in: phase) ?? [])
            first.rollout?.seeds = seeds
            first.rollout?.backup = backup
        } else if first.canRollBack, first.isWaitingForAllNodes(available: available) {
            // The nodes have not pulled the new images. The old version must keep running until they have.
            first = try batch(holdsAll: true)
        }
        if first.canRollBack, let target = previous?.rollbackTarget(withSecretsInheritedBy: self) {
            first.rollout?.former.insert(Rollout.Source(target), at: 0)
        }
        // A rollout stores the old and the new release in one record.
        guard first.rollout != nil, first.encoded.count > StoreLimits.value else { return first }
        // The way back must stay open, even if it replaces all replicas at once.
        if due != nil, first.rollout?.stages.isEmpty == true { return self }
        let problem: String =
            "\(name) is too large for a rolling update, which stores its old and new settings in at most "
            + "\(HumanSize.format(UInt64(StoreLimits.value))). Split the app, or move large values into configs or secrets"
        let canStop: Bool = first.rollout?.stages.isEmpty == true && !app.services.contains(where: \.isGlobal)
        let advice: String =
            ". To update it with downtime and without a rollback, run \(Remedy("stop", name)), repeat this command, and run "
            + "\(Remedy("start", name))"
        throw AppError(.invalidArgument, problem + (canStop ? advice : ""))
    }

    /// The services that have a replica to which a stopped or unfinished deploy has already given the new spec. That replica
    /// counts as the first batch, because it may be failing.
    private func servicesWithUnprovenReplicas(after previous: DesiredApp) -> Set<String> {
        let changing: Set<String> = Set(outdatedReplicas.map(\.service))
        let interrupted: Set<String> = previous.canRollBack ? Set(previous.outdatedReplicas.map(\.service)) : []
        let unproven: [DesiredReplica] = previous.replicas.filter { before in
            let id: ContainerID = before.id
            return (before.standing == .keptUpgraded || before.standing == .current && interrupted.contains(id.service))
                && changing.contains(id.service) && assignment[id] != nil && replica(id)?.standing == .current
        }
        return Set(unproven.map(\.id.service))
    }

    /// The ``rollbackTarget`` with the values of secrets that this unfinished rollout was setting, if it changes nothing else
    /// and `next` only inherits them. A failure of `next` then says nothing against those values.
    private func rollbackTarget(withSecretsInheritedBy next: DesiredApp) -> Release? {
        guard var target = rollbackTarget else { return nil }
        let (old, later): ([String: String], [String: String]) = (
            target.app.secretVersions, next.release.app.secretVersions
        )
        let inherited: [String: String] = release.app.secretVersions.filter { name, version in
            old[name] ?? version != version && later[name] ?? version == version
        }
        guard !inherited.isEmpty else { return nil }
        func containers(_ app: App) -> [String: [SpecificationHash]] {
            Dictionary(app.services.map { ($0.name, $0.runHashes) }) { first, _ in first }
        }
        guard containers(target.pinned.withoutSecretVersions) == containers(release.pinned.withoutSecretVersions),
            containers(next.release.pinned) != containers(release.pinned)
        else { return nil }
        target.pinSecrets(to: inherited)
        return target
    }

    /// The app as it runs while its rollout ``Rollout/isPreparing``; otherwise this state.
    package var unprepared: DesiredApp {
        guard rollout?.isPreparing == true, let running = rollbackTarget else { return self }
        var state: DesiredApp = self
        state.release = running
        state.rollout = nil
        return state.withoutRemovedServices
    }

    /// The start of a rolling update: replicas that need a new container still have their old spec and node.
    ///
    /// - Returns: no rollout if nothing changes that could break the app.
    func rollout(from previous: DesiredApp, _ phase: Rollout.Phase) -> DesiredApp {
        let plan = AppPlan(from: previous, to: self)
        // A new port or health check is rolled out too, so that a mistake in it does not take the service offline.
        func changesCheck(_ step: AppPlan.Step) -> Bool {
            guard step.action == .keep, let old = previous.replica(step.slot.id)?.declared else { return false }
            let new = step.slot.service
            if let probe = new.healthCheck?.probe, probe != .none, probe != old.healthCheck?.probe { return true }
            return new.readinessPort.map { old.readinessPort ?? $0 != $0 } ?? false
        }
        let changing = plan.steps.filter {
            ($0.action == .replace || $0.from != nil || changesCheck($0)) && $0.slot.service.job == nil
        }
        guard !changing.isEmpty || needsVerification(after: previous, phase) else {
            var settled = self
            settled.lastFailure = phase.failure
            return settled
        }
        let services = Set(changing.map(\.slot.id.service))
        var (started, old) = (self, Set(changing.map(\.slot.id)))
        for (slot, _) in assignment.entries where services.contains(slot.service) { started.assignment[slot] = nil }
        var hashes: [Service: SpecificationHash] = [:]
        for (slot, node) in previous.activeAssignment.entries where services.contains(slot.service) {
            // If the new spec drops a replica that has volumes, remove that replica right away. Left in the rollout, a batch
            // might remove a different replica instead, and each replica has its own data.
            if assignment[slot] == nil, app.service(named: slot.service)?.hasExclusiveVolume == true { continue }
            started.assignment[slot] = node
            guard let former = previous.replica(slot)?.service, let service = replica(slot)?.service else { continue }
            let hash = hashes[service] ?? SpecificationHash(of: service)
            hashes[service] = hash
            if SpecificationHash(of: former) != hash { old.insert(slot) }
        }
        for step in plan.steps where keepsRunning(removed: step.slot.service, from: previous.app) {
            if case .stopping = phase { break }
            guard step.slot.id.service != phase.failure?.replica.service else { continue }
            started.assignment[step.slot.id] = step.node
            old.insert(step.slot.id)
        }
        started.rollout = Rollout(phase, former: previous.sources(of: old, in: phase))
        // A renamed service shares its URLs with its old name, so it is tested first too.
        let removed = started.removedServices
        let renamed = app.services.filter {
            previous.app.service(named: $0.name) == nil && removed.contains(where: $0.replaces)
        }
        let untested = Set(renamed.flatMap { started.placedReplicas(of: $0.name) })
        started.rollout?.untested = untested.union(previous.rollout?.untested ?? [])
        if phase.failure != nil { started.rollout?.failingRoutes = previous.failingRoutes }
        return started
    }

    /// Whether a change that replaces no container must still be able to roll back.
    private func needsVerification(after previous: DesiredApp, _ phase: Rollout.Phase) -> Bool {
        let isDeploy = phase.failure == nil
        // The replicas of an interrupted rollout have not proved themselves yet.
        if isDeploy, previous.canRollBack || mayCutOff(previous.app) { return true }
        return app.services.contains { new in
            guard new.job == nil, new.replicas > 0 else { return false }
            guard let old = previous.app.service(named: new.name) else { return true }
            return isDeploy && (old.endpoints != new.endpoints || old.ports != new.ports)
        }
    }

    /// Whether `old` is a removed service that can run beside this revision, which may have it under another name.
    func keepsRunning(removed old: Service, from earlier: App) -> Bool {
        let app = app
        return app.service(named: old.name) == nil && old.job == nil && !old.runsOnce && old.update.order != .stopFirst
            && !app.services.contains {
                $0.sharesFolders(with: old) && !old.canOverlap || $0.networkMode == .host && old.networkMode == .host
                    || earlier.service(named: $0.name) == nil && earlier.isSingleton(old) && app.isSingleton($0)
            }
    }

    /// The replicas that later batches must replace. Those of removed services stay until the end.
    package var outdatedReplicas: Set<ContainerID> {
        rollout?.slots.filter { app.service(named: $0.service) != nil && assignment[$0] != nil } ?? []
    }

    /// This state without the replicas of its ``removedServices``.
    var withoutRemovedServices: DesiredApp {
        var next = self
        for (id, _) in assignment.entries where app.service(named: id.service) == nil { next.assignment[id] = nil }
        return next
    }

    /// This state without what only the previous revision has; nil if there is nothing of the kind. The app may turn out to need it.
    package var retired: DesiredApp? {
        guard let rollout, var update = rollout.update, !update.isRetired, specs.dropFirst().contains(where: mayCutOff)
        else { return nil }
        update.isRetired = true
        var next = withoutRemovedServices
        next.rollout?.release(rollout.slots)
        next.rollout?.phase = .updating(update)
        return next
    }

    /// Whether this revision removes a service of `old`, or changes how other services reach one.
    private func mayCutOff(_ old: App) -> Bool {
        old.services.contains { old in
            let new = app.service(named: old.name)
            return old.job == nil && old.replicas > 0 && (old.networks != new?.networks || old.aliases != new?.aliases)
        }
    }

    /// The state after the rollout has ended.
    package var finished: DesiredApp {
        var next = withoutRemovedServices
        next.lastFailure = rollout?.phase.failure
        next.rollout = nil
        return next
    }

    /// Whether a deploy cannot go on, because a service that it changes has no replica on a reachable node.
    package func isWaitingForNode(available: Set<String>) -> Bool {
        guard rollout?.phase != .starting else { return isCutOff(from: available) }
        if rollout?.isPreparing == true, isCutOff(from: available) { return true }
        return canRollBack
            && app.services.contains { isAbsent($0.name, available: available) && changesContainers(of: $0.name) }
    }

    /// Whether a deploy waits, and none of the app's nodes is reachable. They may be finishing it by themselves.
    package func isWaitingForAllNodes(available: Set<String>) -> Bool {
        isCutOff(from: available) && isWaitingForNode(available: available)
    }

    /// Whether the app has replicas, but none on these nodes.
    func isCutOff(from available: Set<String>) -> Bool {
        !assignment.isEmpty && !assignment.entries.contains { available.contains($0.node) }
    }

    package func isAbsent(_ service: String, available: Set<String>) -> Bool {
        let homes = nodes(of: service)
        return !homes.isEmpty && homes.isDisjoint(with: available)
    }

    /// Groups the replicas in `slots` by the release that they run. The release that a rollback returns to comes first.
    func sources(of slots: Set<ContainerID>, in next: Rollout.Phase) -> [Rollout.Source] {
        let earlier = (rollout?.former ?? []).map { Rollout.Source($0.release, slots: $0.slots.intersection(slots)) }
        var all = [Rollout.Source(release, slots: earlier.reduce(into: slots) { $0.subtract($1.slots) })] + earlier
        // If the current release is only partly deployed, keep the target of its unfinished rollout instead.
        if canRollBack || next.failure != nil && upgradeBase != nil { all.swapAt(0, 1) }
        return [all[0]] + all.dropFirst().filter { !$0.slots.isEmpty }
    }

    /// An estimate of the app's state after the rollout, used to find the nodes that must pull the new images.
    ///
    /// If any old replica of a service may be replaced in place, the estimate keeps every node that runs an old replica of
    /// that service.
    package var rolledOut: DesiredApp {
        guard let rollout else { return self }
        var last = finished
        for (service, slots) in Dictionary(grouping: rollout.slots, by: \.service) {
            let count = assignment.entries.count { $0.slot.service == service }
            guard let service = app.service(named: service), count - slots.count >= service.replicas else { continue }
            for slot in slots { last.assignment[slot] = nil }
        }
        return last
    }

    /// The state after the next batch of at most `max_parallel` replicas. A rollback or stop ends here once nothing is left
    /// to update, but a deploy is watched first.
    ///
    /// - Parameter broken: failed replicas, which are replaced first.
    /// - Parameter isFirst: whether this rollout has just replaced another. New replicas from that one must still pass their test
    ///   before an old one stops.
    /// - Parameter unproven: further services that this batch leaves as they are.
    /// - Throws: `PlacementErrors`.
    package func nextBatch(
        _ input: PlacementInput,
        broken: Set<ContainerID> = [],
        isFirst: Bool = false,
        waitingFor unproven: Set<String> = []
    ) throws -> DesiredApp {
        let untested: Set<ContainerID> = untestedReplicas.filter { assignment[$0] != nil }
        let waiting: Set<String> = unproven.union(isFirst ? untested.map(\.service) : [])
        do {
            return try nextBatch(input, broken, waiting, addsReplicas: true)
        } catch is PlacementErrors {
            // No node has room to start an extra replica first, so retry with a batch that replaces the old replicas in
            // place.
            return try nextBatch(input, broken, waiting, addsReplicas: false)
        }
    }

    private func nextBatch(
        _ input: PlacementInput,
        _ broken: Set<ContainerID>,
        _ waiting: Set<String>,
        addsReplicas: Bool
    ) throws -> DesiredApp {
        var next = self
        while var rollout = next.rollout {
            let due = next.outdatedReplicas.filter { rollout.stages[$0.service] == nil }
            if due.isEmpty, rollout.phase.failure != nil { return next.finished }
            let services = next.withoutEarlySingletons(Set(due.map(\.service)), input).subtracting(waiting)
            let old = due.filter { services.contains($0.service) }
            guard !old.isEmpty else { break }
            let available = input.cordoned.union(input.nodes.map(\.id))
            let updated = Set(next.assignment.entries.map(\.slot)).subtracting(old)
            var (numbers, startsNothing) = ([String: [Int]](), true)
            for (service, slots) in Dictionary(grouping: next.assignment.entries, by: \.slot.service)
            where services.contains(service) {
                guard let service = next.app.service(named: service) else { continue }
                var replicas = RolloutBatch.Replicas(slots, old: old, broken: broken, available: available)
                replicas.hasNodeInTrouble = slots.contains {
                    input.responding.contains($0.node) && !available.contains($0.node)
                }
                if !startsFirst(service, input) { replicas.lost = [] }
                // A node that is away must test the new version first too, when it is back.
                let waits = !addsReplicas && canRollBack && replicas.unavailable.count == slots.count
                let startsFirst = (addsReplicas || waits) && startsFirst(service, input)
                let batch = RolloutBatch(service, replicas, startsFirst: startsFirst)
                numbers[service.name] = batch.numbers(of: slots.map(\.slot))
                let extra = (numbers[service.name] ?? []).map {
                    ContainerID(app: name, service: service.name, replica: $0)
                }
                for (id, old) in zip(extra.filter { next.assignment[$0] == nil }, slots) where waits && startsFirst {
                    next.assignment[id] = old.node
                }
                rollout.release(batch.replaced + batch.removed)
                startsNothing = startsNothing && batch.startsNothing
            }
            // A malformed record must not cause an infinite loop.
            if rollout == next.rollout, startsNothing { rollout.release(old) }
            next.rollout = rollout
            next.assignment = try next.placement(of: numbers, input)
            let exposed = services.filter { rollout.isChanging($0) && app.service(named: $0)?.isExposed == true }
            let new = next.assignment.entries.map(\.slot).filter {
                exposed.contains($0.service) && !updated.contains($0)
            }
            let earlier = rollout.untested.filter { next.assignment[$0] != nil }
            next.rollout?.untested = Set(new).subtracting(rollout.slots).union(earlier)
            guard startsNothing else { break }
        }
        return next
    }

    /// Leaves out the singletons while a new version has yet to be tested beside an old one. If that test fails, they have
    /// not been interrupted, and need not start again on data that may have been migrated.
    private func withoutEarlySingletons(_ due: Set<String>, _ input: PlacementInput) -> Set<String> {
        guard let rollout, rollout.phase.failure == nil else { return due }
        let services = app.services.filter { due.contains($0.name) }
        let isUntested = services.contains {
            $0.isExposed && startsFirst($0, input) && rollout.slots.isSuperset(of: placedReplicas(of: $0.name))
        }
        return isUntested ? due.subtracting(services.filter(app.isSingleton).map(\.name)) : due
    }

    /// Whether a rollout can start an extra replica of `service` before stopping an old one. The service must allow it, and
    /// the extra replica's higher number must not make the container id too long.
    func startsFirst(_ service: Service, _ input: PlacementInput) -> Bool {
        // Two replicas can share the project's files as long as they only read them.
        var service = service
        service.volumes.removeAll { !$0.source.isEmpty && ($0.readOnly || input.unchangedVolumes.contains($0.name)) }
        let last = ContainerID(
            app: app.name,
            service: service.name,
            replica: service.replicas + service.update.maxParallel
        )
        return app.startsFirst(service) && last.description.utf8.count <= ContainerID.maximumLength
    }

    /// Chooses nodes for the replicas of the services being updated. Replicas that are not updated yet stay on their nodes.
    ///
    /// - Parameter numbers: the replica numbers that exist after the batch, by service.
    func placement(of numbers: [String: [Int]], _ input: PlacementInput) throws -> Assignment {
        var changing = app
        changing.services = app.services.compactMap { service in
            guard let count = numbers[service.name]?.count else { return nil }
            return count > service.replicas ? keepingNodes(of: service, input) : service
        }
        var input = input
        input.before = rollout?.base?.app
        for (slot, node) in assignment.entries where numbers[slot.service] == nil {
            if let service = app.service(named: slot.service) { input.load?[node, default: NodeLoad()].add(service) }
        }
        let placed = try place(changing, input, keeping: assignment, replicas: numbers, partOf: app)
        let former = rollout?.slots ?? []
        var result = placed
        for (slot, node) in assignment.entries where numbers[slot.service] == nil || former.contains(slot) {
            result[slot] = node
        }
        return result
    }

    /// Limits a service with bind mounts to its current nodes, so that the extra replicas of an update find the same files.
    private func keepingNodes(of service: Service, _ input: PlacementInput) -> Service {
        guard !service.pinningPaths.isEmpty, service.canOverlap else { return service }
        let allowed = Placement.candidates(for: service, among: input.nodes + input.unavailable).map(\.id)
        let current = nodes(of: service.name).intersection(allowed)
        guard !current.isEmpty else { return service }
        var preference = service.placementPreference ?? PlacementPreference()
        preference.nodeIDs = current.sorted()
        preference.labels = [:]
        var limited = service
        limited.placementPreference = preference
        return limited
    }

    /// The first batch of the return to the ``rollbackTarget``.
    ///
    /// - Throws: `PlacementErrors`.
    func rollingBack(after failure: DeployFailure, _ input: PlacementInput) throws -> DesiredApp {
        guard let good = rollbackTarget else { return self }
        var target = self
        target.release = good
        target.rollout = nil
        target.dropInvalidCounts()
        target.assignment = try target.place(target.app, input, keeping: assignment)
        let started = target.rollout(from: self, .rollingBack(failure))
        guard !started.outdatedReplicas.isEmpty else { return started }
        return try started.nextBatch(input, broken: [failure.replica], isFirst: true)
    }
}

extension Service {
    /// Whether each replica has a volume that the service's other replicas cannot use.
    var hasExclusiveVolume: Bool { volumes.contains { $0.source.isEmpty && !$0.isShareable } }
}

extension RolloutBatch.Replicas {
    init(
        _ slots: [(slot: ContainerID, node: String)],
        old: Set<ContainerID>,
        broken: Set<ContainerID>,
        available: Set<String>
    ) {
        self.init()
        // Sort the replicas into replacement order: broken ones first, and those on the busiest nodes last. A rollout
        // removes the last old replicas instead of replacing them, which evens out the load.
        let counts = Dictionary(slots.map { ($0.node, 1) }, uniquingKeysWith: +)
        let order = slots.sorted { left, right in
            let ranks = [left, right].map { slot in
                (broken.contains(slot.slot) ? 0 : 1, counts[slot.node] ?? 0, -slot.slot.replica)
            }
            return ranks[0] < ranks[1]
        }
        for (slot, node) in order {
            if !old.contains(slot) {
                new.append(slot)
                if !available.contains(node) { lost.append(slot) }
            } else if available.contains(node) {
                self.old.append(slot)
            } else {
                unavailable.append(slot)
            }
        }
    }
}

extension RolloutBatch {
    /// The service's replica numbers after the batch. New replicas get the lowest free numbers.
    fileprivate func numbers(of slots: [ContainerID]) -> [Int] {
        let taken = Set(slots.map(\.replica))
        return taken.subtracting(removed.map(\.replica)).union(Self.freeNumbers(added, besides: taken)).sorted()
    }

    /// The lowest replica numbers that are not taken, in order.
    static func freeNumbers(_ count: Int, besides taken: Set<Int>) -> [Int] {
        Array((0..<taken.count + count).filter { !taken.contains($0) }.prefix(count))
    }
}

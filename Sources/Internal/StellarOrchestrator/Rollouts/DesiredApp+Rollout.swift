import StellarCore
package import StellarState
import StellarStore

// Pure functions that compute the batches of a rolling update or rollback.
extension DesiredApp {
    /// The first batch of the deploy that leads from `previous` to this state.
    ///
    /// - Parameter runsSteps: whether `pre_start` steps and jobs run.
    func firstBatch(
        from previous: DesiredApp?,
        _ input: PlacementInput,
        runsSteps: Bool = true,
        extent: DeployExtent = DeployExtent()
    ) throws -> DesiredApp {
        if runsSteps { try checkStepsCanRun(after: previous) }
        var first = try (previous.map(rollout) ?? self).staged(after: previous, runsSteps: runsSteps, extent: extent)
            .nextBatch(input)
        let migrated = (previous?.rollout?.migrated ?? []).compactMap { previous?.app.service(named: $0) }
        first.rollout?.migrated =
            Set(
                migrated.compactMap { old in
                    (app.service(named: old.name) ?? app.services.first(where: old.sharesFolders))?.name
                }
            ).nonEmpty
        guard first.rollout != nil else { return first }
        // A rollout stores the old and new revisions in one record. If that record exceeds the store's size limit, skip the
        // rolling update and replace all replicas at once.
        guard first.encoded.count > StoreLimits.value else { return first }
        guard first.rollout?.stages.isEmpty == false else { return self }
        throw AppError(
            .invalidArgument,
            "\(app.name) is too large to deploy in dependency order; split it, or remove depends_on, pre_start and jobs"
        )
    }

    /// The start of a rolling update: replicas that need a new container still have their old spec and node.
    ///
    /// - Returns: `self` if nothing changes that could break the app.
    func rollout(from previous: DesiredApp) -> DesiredApp {
        let plan = AppPlan(from: previous, to: self)
        let (before, after) = (previous.placed, placed)
        // A new port or health check is rolled out too, so that a mistake in it does not take the service offline.
        func changesCheck(_ step: AppPlan.Step) -> Bool {
            guard step.action == .keep, let old = before.service(of: step.slot.id) else { return false }
            let new = step.slot.service
            if let probe = new.healthCheck?.probe, probe != .none, probe != old.healthCheck?.probe { return true }
            return new.readinessPort.map { old.readinessPort ?? $0 != $0 } ?? false
        }
        let changing = plan.steps.filter {
            ($0.action == .replace || $0.from != nil || changesCheck($0)) && $0.slot.service.job == nil
        }
        guard !changing.isEmpty || needsVerification(after: previous) else { return self }
        let services = Set(changing.map(\.slot.id.service))
        var (started, old) = (self, Set(changing.map(\.slot.id)))
        for (slot, _) in assignment.entries where services.contains(slot.service) { started.assignment[slot] = nil }
        var hashes: [String: SpecificationHash] = [:]
        for (slot, node) in before.assignment.entries where services.contains(slot.service) {
            // If the new spec drops a replica that has volumes, remove that replica right away. Left in the rollout, a batch
            // might remove a different replica instead, and each replica has its own data.
            if assignment[slot] == nil, app.service(named: slot.service)?.hasExclusiveVolume == true { continue }
            started.assignment[slot] = node
            guard let former = before.service(of: slot), let service = after.app.service(named: slot.service) else {
                continue
            }
            let hash = hashes[slot.service] ?? SpecificationHash(of: service)
            hashes[slot.service] = hash
            if SpecificationHash(of: former) != hash { old.insert(slot) }
        }
        for step in plan.steps where rollbackReason.isEmpty && keepsRunning(removed: step.slot.service) {
            started.assignment[step.slot.id] = step.node
            old.insert(step.slot.id)
        }
        started.rollout = Rollout(former: previous.oldRevisions(of: old))
        return started
    }

    /// Whether a change that replaces no container must still be able to roll back.
    private func needsVerification(after previous: DesiredApp) -> Bool {
        // The replicas of an interrupted rollout have not proved themselves yet.
        if rollbackReason.isEmpty, previous.rollbackReason.isEmpty, previous.rollout?.isFirstDeploy == false {
            return true
        }
        if rollbackReason.isEmpty, mayCutOff(previous.app) { return true }
        return app.services.contains { new in
            guard new.job == nil, new.replicas > 0 else { return false }
            guard let old = previous.app.service(named: new.name) else { return true }
            return rollbackReason.isEmpty && (old.endpoints != new.endpoints || old.ports != new.ports)
        }
    }

    /// Whether `old` is a removed service that can run beside this revision, which may have it under another name.
    private func keepsRunning(removed old: Service) -> Bool {
        app.service(named: old.name) == nil && old.job == nil && !old.runsOnce && old.update.order != .stopFirst
            && !app.services.contains {
                $0.sharesFolders(with: old) || $0.networkMode == .host && old.networkMode == .host
            }
    }

    /// The replicas that later batches must replace. Those of removed services stay until the end.
    var outdatedReplicas: Set<ContainerID> {
        rollout?.slots.filter { app.service(named: $0.service) != nil && assignment[$0] != nil } ?? []
    }

    /// This state without the replicas of its ``removedServices``.
    var withoutRemovedServices: DesiredApp {
        var next = self
        for (id, _) in assignment.entries where app.service(named: id.service) == nil { next.assignment[id] = nil }
        return next
    }

    /// This state without what only the previous revision has; nil if there is nothing of the kind. The app may turn out to need it.
    var retired: DesiredApp? {
        guard let rollout, canRollBack, !rollout.isRetired, rollout.former.contains(where: { mayCutOff($0.app) }) else {
            return nil
        }
        var next = withoutRemovedServices
        next.rollout?.release(rollout.slots)
        next.rollout?.isRetired = true
        return next
    }

    /// Whether this revision removes a service of `old`, or changes how other services reach one.
    private func mayCutOff(_ old: App) -> Bool {
        old.services.contains { old in
            let new = app.service(named: old.name)
            return old.job == nil && old.replicas > 0 && (old.networks != new?.networks || old.aliases != new?.aliases)
        }
    }

    /// The state after the rollout has succeeded.
    package var finished: DesiredApp {
        var next = withoutRemovedServices
        next.rollout = nil
        next.stopped = stopped.filter { app.service(named: $0.key) != nil }
        return next
    }

    /// Whether the rollout should have a driver: it is running, or a node that it was waiting for is back.
    func needsDriver(available: Set<String>) -> Bool {
        guard let rollout else { return false }
        return rollout.state == .running || rollout.absentServices.contains { !isAbsent($0, available: available) }
    }

    func isAbsent(_ service: String, available: Set<String>) -> Bool {
        let homes = nodes(of: service)
        return !homes.isEmpty && homes.isDisjoint(with: available)
    }

    /// Groups the replicas in `slots` by the revision that they run. The revision that a rollback returns to comes first.
    private func oldRevisions(of slots: Set<ContainerID>) -> [Rollout.OldRevision] {
        let earlier = (rollout?.former ?? []).map { revision in
            var revision = revision
            revision.slots.formIntersection(slots)
            return revision
        }
        var own = Rollout.OldRevision(
            app: app,
            images: images,
            slots: earlier.reduce(into: slots) { $0.subtract($1.slots) }
        )
        own.scaled = scaled.nonEmpty
        own.stopped = stopped.nonEmpty
        own.declaredReplicas = declaredReplicas
        var revisions = [own] + earlier
        // The first revision is the rollback target. If the current revision is only partly deployed, keep the target of its
        // unfinished rollout instead.
        if rollout != nil, rollbackReason.isEmpty { revisions.swapAt(0, 1) }
        return [revisions[0]] + revisions.dropFirst().filter { !$0.slots.isEmpty }
    }

    /// The revision that a rollback of the next deploy returns to.
    var rollbackTarget: Rollout.OldRevision { oldRevisions(of: [])[0] }

    /// An estimate of the app's state after the rollout, used to find the nodes that must pull the new images.
    ///
    /// If any old replica of a service may be replaced in place, the estimate keeps every node that runs an old replica of
    /// that service.
    var rolledOut: DesiredApp {
        guard let rollout else { return self }
        var last = finished
        for (service, slots) in Dictionary(grouping: rollout.slots, by: \.service) {
            let count = assignment.entries.count { $0.slot.service == service }
            guard let service = app.service(named: service), count - slots.count >= service.replicas else { continue }
            for slot in slots { last.assignment[slot] = nil }
        }
        return last
    }

    /// The state after the next batch. A rollback ends here once nothing is left to update, but a deploy is watched first.
    ///
    /// - Parameter broken: failed replicas, which are replaced first.
    /// - Throws: `PlacementErrors`.
    func nextBatch(_ input: PlacementInput, broken: Set<ContainerID> = []) throws -> DesiredApp {
        do {
            return try nextBatch(input, broken, addsReplicas: true)
        } catch is PlacementErrors {
            // No node has room to start an extra replica first, so retry with a batch that replaces the old replicas in
            // place.
            return try nextBatch(input, broken, addsReplicas: false)
        }
    }

    private func nextBatch(_ input: PlacementInput, _ broken: Set<ContainerID>, addsReplicas: Bool) throws -> DesiredApp
    {
        var next = self
        while var rollout = next.rollout {
            let old = next.outdatedReplicas.filter { rollout.stages[$0.service] == nil }
            guard !old.isEmpty else {
                if !rollbackReason.isEmpty { next.rollout = nil }
                break
            }
            let available = input.cordoned.union(input.nodes.map(\.id))
            let services = Set(old.map(\.service))
            var (numbers, startsNothing) = ([String: [Int]](), true)
            for (service, slots) in Dictionary(grouping: next.assignment.entries, by: \.slot.service)
            where services.contains(service) {
                guard let service = next.app.service(named: service) else { continue }
                var replicas = RolloutBatch.Replicas(slots, old: old, broken: broken, available: available)
                replicas.hasNodeInTrouble = slots.contains {
                    input.responding.contains($0.node) && !available.contains($0.node)
                }
                if !startsFirst(service, input) { replicas.lost = [] }
                let batch = RolloutBatch(service, replicas, startsFirst: addsReplicas && startsFirst(service, input))
                numbers[service.name] = batch.numbers(of: slots.map(\.slot))
                rollout.release(batch.replaced + batch.removed)
                startsNothing = startsNothing && batch.startsNothing
            }
            // A malformed record must not cause an infinite loop.
            if rollout == next.rollout, startsNothing { rollout.release(old) }
            next.rollout = rollout
            next.assignment = try next.placement(of: numbers, input)
            guard startsNothing else { break }
        }
        return next
    }

    /// Whether a rollout can start an extra replica of `service` before stopping an old one. The service must allow it, and
    /// the extra replica's higher number must not make the container id too long.
    private func startsFirst(_ service: Service, _ input: PlacementInput) -> Bool {
        // Two replicas can share the project's files as long as they only read them.
        var service = service
        service.volumes.removeAll { !$0.source.isEmpty && ($0.readOnly || input.unchangedVolumes.contains($0.name)) }
        let last = ContainerID(
            app: app.name,
            service: service.name,
            replica: service.replicas + service.update.maxParallel
        )
        return service.startsFirst && last.description.utf8.count <= ContainerID.maximumLength
    }

    /// Chooses nodes for the replicas of the services being updated. Replicas that are not updated yet stay on their nodes.
    ///
    /// - Parameter numbers: the replica numbers that exist after the batch, by service.
    private func placement(of numbers: [String: [Int]], _ input: PlacementInput) throws -> Assignment {
        var changing = app
        changing.services = app.services.compactMap { service in
            guard let count = numbers[service.name]?.count else { return nil }
            return count > service.replicas ? keepingNodes(of: service, input) : service
        }
        var input = input
        input.before = rollout?.former.first?.app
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
        guard !service.pinningPaths.isEmpty, service.startsFirst else { return service }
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

    /// The first batch of a rollback to the previous revision.
    ///
    /// - Throws: `PlacementErrors`.
    func rollback(_ input: PlacementInput, broken: Set<ContainerID>, because reason: String) throws -> DesiredApp {
        guard let good = rollout?.former.first else { return self }
        guard rollout?.isFirstDeploy == false else {
            throw AppError(.failedPrecondition, "\(app.name) has no earlier version; to delete it: sctl rm \(app.name)")
        }
        var target = self
        target.app = good.app
        target.images = good.images
        target.scaled.formUnion(good.scaled ?? [])
        target.declaredReplicas = good.declaredReplicas
        // A service that the deploy has started is stopped again, and must not count as scaled to zero.
        for service in app.services where service.replicas > 0 && good.app.service(named: service.name)?.replicas == 0 {
            target.stopped[service.name] =
                scaled.contains(service.name) ? service.replicas : good.stopped?[service.name]
        }
        for (name, count) in good.stopped ?? [:] where app.service(named: name) == nil { target.stopped[name] = count }
        target.rollout = nil
        target.rollbackReason = reason
        target.assignment = try target.place(good.app, input, keeping: assignment)
        let started = target.rollout(from: self)
        return started.outdatedReplicas.isEmpty ? started : try started.nextBatch(input, broken: broken)
    }

    package var hasFailedRollback: Bool { !rollbackReason.isEmpty && rollout?.state == .paused && failedReplica != nil }

    /// Tells the user how to go on from a paused rollout.
    package var choicesWhilePaused: String {
        let resume = "sctl apps rollout resume \(app.name)"
        guard !hasFailedRollback else {
            return
                "The previous version fails too, perhaps because the data was migrated. To return to the newer version, run sctl deploy again. To retry the old one: \(resume)"
                + (deployBackup == nil ? "" : ". To give it its old data: sctl rollback \(app.name) --with-data")
        }
        if rollout?.hasFallenBack == true { return "Fix the new version and deploy again" }
        if rollout?.isFirstDeploy == true {
            return
                "Fix the cause and deploy again. To continue without a change: \(resume). To remove the app: sctl rm \(app.name)"
        }
        guard rollout?.migrated != nil else { return "To continue: \(resume). To roll back: sctl rollback \(app.name)" }
        let withData =
            deployBackup == nil ? ", going back needs a backup" : ": sctl rollback \(app.name) --with-data"
        return "The new containers stay in place. Fix the cause and deploy again, or keep waiting: \(resume). "
            + "If the old version can read the data: sctl rollback \(app.name). If it cannot\(withData)"
    }

    func paused(because reason: String, failed: String? = nil) -> DesiredApp {
        var paused = self
        paused.rollout?.set(.paused, because: reason)
        // Withdraw the request of a step that failed, so that it runs again when the rollout is resumed.
        if let failed { paused.rollout?.stages[failed]?.run = nil }
        return paused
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
        var numbers = taken.subtracting(removed.map(\.replica))
        var (next, missing) = (0, added)
        while missing > 0 {
            if !taken.contains(next) {
                numbers.insert(next)
                missing -= 1
            }
            next += 1
        }
        return numbers.sorted()
    }
}

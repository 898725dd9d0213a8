package import StellarCore

/// What the nodes report about an app whose rollout has failed.
package struct FailureEvidence {
    /// The statuses of the replicas on reachable nodes.
    package var statuses: [ContainerID: ReplicaStatus] = [:]
    package var unreachable: Set<ContainerID> = []
    /// The replicas that pass their check, and answer on the URLs and ports that worked before the deploy.
    package var ready: Set<ContainerID> = []
    /// The services whose volumes are known to be as their old image left them.
    package var unwritten: Set<String> = []

    package init() {}
}

/// Decides how a deploy goes on after a failure. It is a pure function of the stored state and the evidence.
package struct DeployEnding {
    package let desired: DesiredApp
    /// The replica or run that has failed.
    let failed: ContainerID
    package let reason: String
    package var evidence = FailureEvidence()

    package init(
        desired: DesiredApp,
        failed: ContainerID,
        reason: String,
        evidence: FailureEvidence = FailureEvidence()
    ) {
        self.desired = desired
        self.failed = failed
        self.reason = reason
        self.evidence = evidence
    }

    private var name: String { desired.name }

    /// The state after the failure: the first batch of a rollback, or of a stop.
    package func next(_ input: PlacementInput) -> DesiredApp {
        switch desired.rollout?.phase {
        case .updating:
            // Nothing has changed while the rollout is preparing.
            if desired.rollout?.isPreparing == false, let objection {
                let text = "\(reason). \(name) was not rolled back, because \(objection)"
                return stop(because: text, input)
            }
            do {
                return try desired.rollingBack(after: DeployFailure(.rolledBack, of: failed, because: reason), input)
            } catch {
                return stop(because: "\(reason). \(name) was not rolled back, because \(error)", input)
            }
        case .rollingBack(let first):
            return stop(
                because: "\(first.reason). Returning to the version that ran before failed too: \(reason)",
                input
            )
        case .stopping(let first, _): return stop(because: first.reason, input)
        case .starting, .restoring, nil: return stop(because: reason, input)
        }
    }

    /// The state after the failure of a deploy without batches, which has no working release to return to. Its replicas stay
    /// as they are.
    ///
    /// - Returns: nil if the app has no replicas.
    package static func stop(withoutBatches desired: DesiredApp, because reason: String) -> DesiredApp? {
        guard let first = desired.assignment.entries.first?.slot else { return nil }
        let failure: DeployFailure = DeployFailure(.stopped, of: first.run(0), because: reason)
        var stopped: DesiredApp = desired
        stopped.release.stop = Release.Stop(failure: failure, unchanged: [], mayHaveMigrated: false)
        stopped.lastFailure = failure
        return stopped
    }

    // MARK: Choosing

    /// Why the deploy must stop instead of being rolled back, as a clause for the user; nil if it may go back.
    package var objection: String? {
        if let risk = dataRisks.first { return risk.reason }
        if let service = desired.app.services.first(where: { $0.update.onFailure == .pause && isAffected($0.name) }) {
            return "the failure action of \(name).\(service.name) is pause"
        }
        guard !leavesURLDown else { return nil }
        if desired.rollbackTarget?.lastWorking == nil, culprit?.update.onFailure != .rollback {
            return "none of its earlier deploys has succeeded"
        }
        if let replica = replicas.first(where: { isOnlyWorkingVersion($0) && evidence.ready.contains($0.id) }) {
            return
                "\(name).\(replica.id.service) is ready on the new version, and no longer answers on the previous one"
        }
        return replicas.first(where: wouldInterrupt).map {
            "that would stop \(name).\($0.id.service), which is ready on the new version"
        }
    }

    /// The services whose new version may have changed the app's data, so that the old one cannot read it.
    var dataRisks: [(service: String, reason: String)] {
        guard let old = desired.upgradeBase else { return [] }
        // Undoing a rollback is an upgrade. A rollback keeps its target's parent, so the parents show the direction.
        if desired.rollout?.update?.isRollback == true, desired.release.parent?.number ?? 0 < old.parent?.number ?? 0 {
            return []
        }
        return desired.release.servicesThatMayMigrate(since: old).compactMap { service in
            let id = "\(name).\(service.name)"
            if mayHaveWritten(service), !evidence.unwritten.contains(service.name) {
                return (service.name, "the new image of \(id) may have migrated the data in its volume")
            }
            guard desired.downgrade(of: service) != nil, culprit?.hasImage(of: service) != true,
                upgradedReplicas(of: service.name).contains(where: mayBeWorking)
            else { return nil }
            return (service.name, "the new version of \(id) has started, and may have migrated the app's data")
        }
    }

    /// Whether a new registry image has had a service's own data to itself. Writes of the user's own builds do not count.
    package func mayHaveWritten(_ service: Service) -> Bool {
        // The old version is still using the same volumes, and its writes cannot be told from those of the new one.
        let isBesideOldVersion = service.canOverlap && desired.rollout?.isChanging(service.name) == true
        guard service.isPulled, desired.downgrade(of: service) != nil, desired.upgradesOwnData(service),
            !isBesideOldVersion
        else { return false }
        // A service that was stopped during the deploy may have run before that.
        return !upgradedReplicas(of: service.name).isEmpty || desired.nodes(of: service.name).isEmpty
    }

    /// The replicas of other services that are starting on their data with new code. A rollback could interrupt a migration.
    /// A replica whose old version no longer answers counts too.
    package var starting: [Slot] {
        replicas.filter { replica in
            guard replica.id.service != failed.service,
                desired.upgradesOwnData(replica.service) || isOnlyWorkingVersion(replica), mayBeWorking(replica),
                let status = evidence.statuses[replica.id], status.restartsInARow == 0
            else { return false }
            return status.health == .known(.starting) || status.mayStillStart
        }
    }

    /// The nodes that may be about to start new code on a replica's data, for example because they have just come back. Until
    /// they have, their report that nothing was written cannot be trusted.
    package var laggingNodes: Set<String> {
        let lagging = replicas.filter { $0.id != failed && desired.upgradesOwnData($0.service) && !mayBeWorking($0) }
        return Set(lagging.compactMap { desired.assignment[$0.id] })
    }

    /// The services for which neither version is safe until their node is back: here they still wait for a migration, but a
    /// node that is only cut off goes on with the deploy by itself.
    package var undecided: Set<String> {
        let cutOff = replicas.filter { evidence.unreachable.contains($0.id) && desired.upgradesOwnData($0.service) }
        return Set(cutOff.map(\.id.service)).filter(desired.awaitsSteps)
    }

    private var culprit: Service? { desired.pinned.service(named: failed.service) }

    /// Whether going back would first have to stop a replica that is ready on new code, and that others use.
    private func wouldInterrupt(_ replica: Slot) -> Bool {
        let service = replica.service
        let isUsed =
            service.isExposed || service.readinessPort != nil
            || desired.app.services.contains { $0.dependsOn[service.name] != nil }
        return service.name != failed.service && service.update.onFailure != .rollback && isUsed
            && evidence.ready.contains(replica.id) && desired.hasNewCode(service) && !service.canOverlap
            && desired.placedReplicas(of: service.name).count <= service.update.maxParallel
    }

    /// Whether a replica has new code, and its service's old replicas run but fail on their URLs, as after a migration.
    private func isOnlyWorkingVersion(_ replica: Slot) -> Bool {
        let service = replica.service
        let old = oldReplicas(of: service.name)
        return service.name != failed.service && service.update.onFailure != .rollback && service.isExposed
            && desired.hasNewCode(service) && !old.isEmpty && old.isDisjoint(with: evidence.ready)
            && old.isDisjoint(with: evidence.unreachable)
    }

    /// Whether a stop would leave a URL or port down that worked before, because it needs the failed service.
    private var leavesURLDown: Bool {
        guard !oldReplicas(of: failed.service).contains(where: evidence.ready.contains), let old = desired.baseSpec
        else { return false }
        let worked = Set(old.services.filter { $0.replicas > 0 }.flatMap(\.routeNames)).subtracting(
            desired.failingRoutes
        )
        return desired.app.services.contains { service in
            (service.name == failed.service || desired.app.dependencies(of: service.name).contains(failed.service))
                && !worked.isDisjoint(with: service.routeNames)
        }
    }

    private func isAffected(_ service: String) -> Bool {
        service == failed.service || hasBegun(service) && desired.changesContainers(of: service)
    }

    // MARK: The replicas

    /// The replicas, each with the newest spec that it may be running.
    private var replicas: [Slot] {
        let pinned: App = desired.pinned
        return desired.replicas.filter { !$0.isHeld && $0.declared.job == nil }.map { replica in
            let (id, service): (ContainerID, Service) = (replica.id, replica.service)
            // A node that is only cut off goes on with the deploy by itself.
            if evidence.unreachable.contains(id), service.hasDataOnNodes, let new = pinned.service(named: id.service) {
                return Slot(id: id, service: new)
            }
            return desired.keepingUpgrade(of: Slot(id: id, service: service), status: evidence.statuses[id])
        }
    }

    private func upgradedReplicas(of service: String) -> [Slot] {
        replicas.filter { $0.id.service == service && desired.hasNewCode($0.service) }
    }

    private func oldReplicas(of service: String) -> Set<ContainerID> {
        desired.rollout?.slots.filter { $0.service == service } ?? []
    }

    /// A replica that has not passed its health check yet counts too, because it may be in the middle of a migration.
    private func mayBeWorking(_ replica: Slot) -> Bool {
        guard let status = evidence.statuses[replica.id] else { return evidence.unreachable.contains(replica.id) }
        return status.describes(SpecificationHash(of: replica.service)) && status.state == .known(.running)
    }

    private func hasBegun(_ service: String) -> Bool {
        guard desired.rollout?.stages[service] == nil else { return false }
        let old = oldReplicas(of: service)
        return old.isEmpty || !old.isSuperset(of: desired.placedReplicas(of: service))
    }

    // MARK: Stopping

    /// Whether a service does not get the version that the rollout was moving to.
    private func staysBehind(_ service: Service, migrated: Set<String>) -> Bool {
        let old = oldReplicas(of: service.name)
        switch desired.rollout?.phase {
        case .stopping(_, let earlier):
            return service.name == failed.service && !old.isEmpty && !earlier.contains(service.name)
        // Here the old replicas are those of the failed deploy.
        case .rollingBack:
            let ready = evidence.ready.filter { $0.service == service.name }
            return service.name == failed.service && !ready.isEmpty && ready.isSubset(of: old)
        case .restoring: return false
        case .starting, .updating, nil: break
        }
        guard service.name == failed.service else { return !hasBegun(service.name) && !migrated.contains(service.name) }
        let isRenamed =
            desired.baseSpec?.service(named: service.name) == nil
            && desired.removedServices.contains(where: service.replaces)
        // A singleton's old replica would still be running, if the two could have overlapped.
        let wasInterrupted =
            desired.app.isSingleton(service) && desired.baseSpec?.service(named: service.name) != nil
            && !migrated.contains(service.name)
        return !hasBegun(service.name) || !old.isEmpty || isRenamed || wasInterrupted
    }

    fileprivate func stop(because reason: String, _ input: PlacementInput) -> DesiredApp {
        let migrated = Set(dataRisks.map(\.service))
        let behind = Set(desired.app.services.filter { staysBehind($0, migrated: migrated) }.map(\.name))
        var (failure, earlier) = (DeployFailure(.stopped, of: failed, because: reason), Set<String>())
        if case .stopping(let first, let services) = desired.rollout?.phase { (failure, earlier) = (first, services) }

        var target = desired
        target.release = desired.release(keepingOld: behind)
        if behind.contains(failed.service), migrated.contains(failed.service) {
            for replica in upgradedReplicas(of: failed.service) {
                target.release.upgradedReplicas[replica.id] = replica.service
            }
        }
        var stop = desired.release.stop ?? Release.Stop(failure: failure, unchanged: [], mayHaveMigrated: false)
        stop.failure = failure
        stop.unchanged.formUnion(behind)
        stop.held.formUnion(behind.intersection(desired.rollout?.base?.heldServices ?? []))
        // The data is in place, so whatever needs no step may keep trying.
        if desired.rollout?.restored != nil {
            stop.held.formUnion(desired.app.services.map(\.name).filter(desired.awaitsSteps))
        }
        if let old = desired.rollbackTarget?.pinned {
            stop.common = Set(desired.release.pinned.services.filter(old.services.contains).map(\.name)).subtracting(
                behind
            )
        }
        if case .rollingBack = desired.rollout?.phase { stop.mayHaveMigrated = desired.app.hasData }
        if !migrated.isEmpty { stop.mayHaveMigrated = true }
        target.release.stop = stop
        if !behind.isEmpty, desired.releases.count > 1 {
            let all = desired.releases.flatMap { [$0.app.endpointsOnly] + $0.mixedEndpoints }.filter {
                !$0.services.isEmpty
            }
            target.release.mixedEndpoints = all.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
        }
        target.rollout = nil
        for (id, _) in target.assignment.entries where target.app.service(named: id.service) == nil {
            target.assignment[id] = nil
        }

        var next = target.rollout(from: desired, .stopping(failure, failed: earlier.union([failed.service])))
        // A service that fails again is not waited for, so that the stop ends.
        if earlier.contains(failed.service) {
            let remaining = next.placedReplicas(of: failed.service)
            next.rollout?.release(remaining)
        }
        for service in next.app.services where next.rollout?.isChanging(service.name) != true {
            next.resize(service.name)
        }
        do { return try next.nextBatch(input, broken: [failed], isFirst: true) } catch {
            // Without room for a batch, a service keeps its old version, or else is replaced in place.
            let stuck = next.outdatedReplicas.map(\.service).filter { name in
                (error as? PlacementErrors)?.errors.contains { $0.service == name } == true
            }
            guard let service = stuck.min() else { return next.finished }
            let id = ContainerID.wholeService(service, of: name)
            return DeployEnding(desired: next, failed: id, reason: reason, evidence: evidence).next(input)
        }
    }
}

extension DesiredApp {
    /// The release with the old version of some services, and with the services that the rollout was going to remove.
    fileprivate func release(keepingOld behind: Set<String>) -> Release {
        var mixed = release
        if let base = rollout?.base, release.stop == nil { mixed.parent = base.lastWorking }
        mixed.app.services.removeAll { behind.contains($0.name) }
        var advanced = self
        advanced.release = mixed
        let running = Set(removedServices.map(\.name))
        let removed = ((rollout?.update == nil ? nil : rollout?.base?.app.services) ?? removedServices).filter { old in
            release.app.service(named: old.name) == nil && !mixed.app.services.contains { $0.replaces(old) }
                && (running.contains(old.name) || advanced.keepsRunning(removed: old, from: rollout?.base?.app ?? app))
        }
        // They come last, because the first service that mounts a volume decides which files of the project it has.
        for name in (behind.union(removed.map(\.name))).sorted() {
            let source = rollout?.former.first { $0.slots.contains { $0.service == name } }?.release ?? rollout?.base
            guard let source, var service = source.app.service(named: name) else { continue }
            // A release has one digest for each tag.
            if mixed.images[service.image] != source.images[service.image],
                mixed.app.services.contains(where: { $0.image == service.image })
            {
                service = source.pinned.service(named: name) ?? service
            }
            // The base has the values that the deploy has only inherited from an unfinished change of a secret.
            if let base = rollout?.base, base.id == source.id { service.pinSecrets(to: base.app.secretVersions) }
            mixed.images[service.image] = source.images[service.image]
            mixed.app.services.append(service)
            mixed.inherit(name, from: source)
        }
        let names = mixed.app.services.map(\.name)
        mixed.app.services.removeAll { $0.networkOwner.map(names.contains) == false }
        mixed.app.dropMissingDependencies()
        mixed.images = mixed.images.filter { tag, _ in mixed.app.services.contains { $0.image == tag } }
        return mixed
    }

    /// Whether a service must not start before a step of its own or of a dependency has succeeded.
    fileprivate func awaitsSteps(_ service: String) -> Bool {
        guard let stages = rollout?.stages, stages[service] != nil else { return false }
        return app.dependencies(of: service).union([service]).contains { stages[$0]?.steps.isEmpty == false }
    }

    /// Whether a service gets new code, and has data of its own that is not declared safe to downgrade.
    package func upgradesOwnData(_ service: Service) -> Bool {
        service.writesData && service.update.onFailure != .rollback && hasNewCode(service)
    }

    /// Why the data may no longer fit an earlier release, as a clause for the user; nil if nothing suggests that.
    func migrationRisk(returningTo old: Release) -> (service: String, reason: String)? {
        let upgraded = release.upgradedReplicas.sorted { $0.key < $1.key }.map(\.value)
        for service in release.servicesThatMayMigrate(since: old) + upgraded + release.servicesWithOtherSteps(than: old)
        {
            let stage = rollout?.stages[service.name]
            guard stage == nil || stage?.run != nil || stage?.steps.count != service.deployRuns.count else { continue }
            let id = "\(name).\(service.name)"
            if !service.deployRuns.isEmpty {
                let steps = service.job == nil ? "the pre_start steps of" : "the job"
                return (service.name, "\(steps) \(id) may have migrated the app's data")
            }
            guard service.isPulled, old.pinned.service(named: service.name)?.hasImage(of: service) != true else {
                continue
            }
            let data = service.writesData ? "the data in its volume" : "the app's data"
            return (service.name, "the new image of \(id) may have migrated \(data)")
        }
        return nil
    }

    /// The state if another command makes the deploy stop in `service`.
    func stopping(in service: String, because reason: String, _ input: PlacementInput) -> DesiredApp {
        let run = ContainerID.wholeService(service, of: name)
        return DeployEnding(desired: self, failed: run, reason: reason).stop(because: reason, input)
    }

    /// Says why a deploy has stopped, which version each service has, and how to go on.
    package func describeStop(_ failure: DeployFailure) -> String {
        let present = release.app.services.map(\.name).filter {
            release.stop?.common.contains($0) != true && !release.heldServices.contains($0)
        }
        let unchanged = release.heldServices.union(release.stop?.unchanged ?? [])
        // A rollback that stopped was moving to the previous version.
        let (target, other) =
            release.id == release.parent ? ("Previous version", "New version") : ("New version", "Previous version")
        let groups = [
            (target, present.filter { !unchanged.contains($0) }), (other, present.filter(unchanged.contains)),
            ("Not started", unchanged.subtracting(present).sorted()),
        ]
        let isFirst = release.parent == nil
        let versions = groups.dropFirst(isFirst ? 1 : 0).filter { !$1.isEmpty }.map {
            "\($0): \($1.joined(separator: ", "))"
        }
        var advice = "Fix the cause and deploy again"
        if isFirst {
            advice += ", or remove the app: \(Remedy("rm", name))"
        } else if release.stop?.mayHaveMigrated == true {
            advice += offerOfEarlierData
        }
        return ([failure.reason] + versions + [advice]).joined(separator: ". ")
    }

    /// A sentence to append to an error if the backup before the deploy can undo a migration; otherwise empty.
    package var offerOfEarlierData: String {
        guard deployBackup != nil, app.backsUpAllData else { return "" }
        return ". To go back with the data from before the deploy: \(Remedy("rollback", name, "--with-data"))"
    }
}

extension Release {
    /// The services that have other code than in `old`, and so may have changed the app's data. Their images are pinned.
    ///
    /// Many apps migrate their data when a new version starts, and their old version cannot read the result. The data may be
    /// in another service, such as a database. `failure_action: rollback` declares that a service never does this.
    package func servicesThatMayMigrate(since old: Release) -> [Service] {
        guard app.hasData else { return [] }
        let before = old.pinned
        return pinned.services.filter { service in
            let earlier =
                before.service(named: service.name)
                ?? before.services.first { app.service(named: $0.name) == nil && $0.sharesFolders(with: service) }
            return service.update.onFailure != .rollback
                && (earlier.map { !$0.hasCode(of: service) } ?? !service.deployRuns.isEmpty)
        }
    }

    /// The services whose job or `pre_start` steps have other commands than in an earlier release. A command can hold a whole migration.
    fileprivate func servicesWithOtherSteps(than old: Release) -> [Service] {
        pinned.servicesWithOtherSteps(than: old.app, comparingImages: false).filter {
            app.hasData && $0.update.onFailure != .rollback
        }
    }
}

extension App {
    /// The services that have HTTP options, without their other settings.
    fileprivate var endpointsOnly: App {
        let exposed = services.filter { $0.endpoints.contains { $0.http != nil } }.map {
            var service = Service(name: $0.name, image: $0.image)
            service.endpoints = $0.endpoints
            return service
        }
        return App(name: name, services: exposed)
    }

    fileprivate var hasData: Bool { services.contains(where: \.hasDataOnNodes) }
}

extension Service {
    fileprivate var writesData: Bool { volumes.contains { !$0.readOnly } || !writableFolders.isEmpty }

    /// Whether the service takes over a URL or port of another.
    func replaces(_ old: Service) -> Bool { !Set(routeNames).isDisjoint(with: old.routeNames) }
}

extension PlacementInput {
    /// The nodes that respond, whether or not they take new replicas.
    var available: Set<String> { responding.union(nodes.map(\.id)) }
}

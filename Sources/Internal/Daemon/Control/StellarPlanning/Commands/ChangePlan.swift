package import StellarCore

/// What a command does to an app. A dry run shows this value, and a real run commits it.
package struct ChangePlan: Sendable {
    /// nil if the app does not exist yet.
    package let before: DesiredApp?
    /// The state when the command has finished; nil if the app is deleted.
    package let after: DesiredApp?
    /// The state to commit: ``after``, or the first batch of the rollout that leads to it.
    package let first: DesiredApp?
    /// The services that would have no running replica for a time, each with the reason.
    package let downtime: [String: String]
    /// For a rollback, or a deploy of earlier code: why the data may no longer fit that code, as a clause; nil if nothing suggests that.
    package private(set) var migrationRisk: String?
    /// The ports that would become public, and those that some nodes would no longer forward.
    package var ports: (opened: [PortChange], closed: [PortChange]) = ([], [])
    /// The new ports that their nodes' own firewalls would drop, if published ports did not bypass them. Only a dry run finds these.
    package var firewalledPorts: [PortChange] = []
    package var warnings: [String] = []
    /// The backup that comes before any change. The command makes it, unless it is the ``Rollout/backup`` of ``first``.
    package private(set) var backup: DeployBackup?

    /// Computes the plan, without any I/O.
    ///
    /// - Parameter status: the latest status of a replica of `before`.
    /// - Throws: ``AppError`` if the command does not fit the app's state, or a replica cannot be placed.
    package init(
        for command: AppCommand,
        from before: DesiredApp?,
        with inputs: AppCommand.Inputs,
        status: (ContainerID) -> ReplicaStatus?
    ) throws {
        self.before = before
        let outcome: AppCommand.Outcome = try command.outcome(on: before, with: inputs)
        after = outcome.state
        guard let after, let spec = command.spec(given: before) else {
            first = self.after
            downtime = Self.downtime(from: before, to: self.after, inBatches: false, placement: inputs.placement)
            return
        }
        try command.extent.check(spec, over: before, under: inputs.policy)
        let running = before?.retiring(before: after, rerunsUnchanged: command.occasion == .requested, status: status)
        backup = inputs.backup?.backup(from: before, to: after, inputs.placement)
        let due: Set<String> = outcome.dueServices
        let steps: StepChoice = StepChoice(for: command, from: before, to: after, due: due, volumes: inputs.volumes)
        // An unfinished deploy may have stored the same files.
        let seeded: [VolumeID: Volume] = spec.seededVolumes
        let inherited: [StoredSeed] = (before?.rollout?.seeds ?? []).filter { old in
            seeded[old.volume]?.seed == old.digest && !inputs.seeds.contains { $0.volume == old.volume }
        }
        var first = try after.firstBatch(
            from: running,
            inputs.placement,
            rollingBackWith: command.isRollback ? due : nil,
            skipping: steps.skipped,
            extent: command.extent,
            backup: backup,
            seeds: inherited + inputs.seeds
        )
        let risk = command.isRollback ? before?.migrationRisk(returningTo: after.release) : nil
        // If the earlier release cannot read the data, the app must get back the deploy that this command cancels.
        if let before, let risk, before.canRollBack, !before.isWaitingForNode(available: inputs.placement.available) {
            let cancelled = before.stopping(in: risk.service, because: "the deploy was cancelled", inputs.placement)
            first.rollout?.former.insert(Rollout.Source(cancelled.release), at: 0)
        }
        self.first = first
        downtime = Self.downtime(from: running, to: after, inBatches: first.rollout != nil, placement: inputs.placement)
        warnings = command.warnings(from: before, to: after)
        if let before { warnings += first.describeLapses(since: before).map(\.text) }
        if command.isDeployOrUpdate, let warning = after.containerWarning(since: before) { warnings.append(warning) }
        migrationRisk =
            command.isDeployOrUpdate
            ? steps.downgraded.map {
                "a newer version of \(after.name).\($0) than this one may have migrated the app's data"
            }
            : risk?.reason
    }

    /// The indexes of the ``Service/deployRuns`` that would run, by service.
    package var runs: [String: [Int]] { after?.rollout == nil ? first?.rollout?.stages.mapValues(\.steps) ?? [:] : [:] }

    private static func downtime(
        from running: DesiredApp?,
        to after: DesiredApp?,
        inBatches: Bool,
        placement: PlacementInput
    ) -> [String: String] {
        var downtime: [String: String] = [:]
        var firstBatch = after
        // Stages only delay a service's first batch, so compute that batch without them.
        if let running, inBatches { firstBatch = try? after?.rollout(from: running, .starting).nextBatch(placement) }
        // Each later batch leaves the replicas of the first one running, so only the first can cause downtime.
        let steps = AppPlan(from: running, to: firstBatch?.withoutRemovedServices).steps.filter {
            $0.slot.service.job == nil
        }
        for (name, steps) in Dictionary(grouping: steps, by: \.slot.id.service)
        where steps.contains(where: { $0.action != .create }) && !steps.contains(where: { $0.action == .keep }) {
            let service = after?.app.service(named: name)
            // Nothing waits for a singleton.
            if let service, after?.app.isSingleton(service) == true { continue }
            downtime[name] = Self.reasonForDowntime(of: service)
        }
        return downtime
    }

    private static func reasonForDowntime(of service: Service?) -> String {
        guard let service, service.replicas > 0 else { return "all of its replicas are removed" }
        let cause =
            if let volume = service.volumes.first(where: { !$0.isShareable }), service.update.order == .startFirst {
                "its volume at \(volume.destination) does not have the scope app"
            } else if !service.volumes.isEmpty, service.update.order == nil {
                "it has a volume"
            } else if service.isGlobal {
                "it is a global service"
            } else if service.runsOnce {
                "its availability is \"once\""
            } else if let owner = service.networkOwner {
                "it shares the network of \(owner)"
            } else if service.networkMode == .host {
                "it uses the host's network"
            } else if service.canOverlap {
                "an extra replica cannot be started"
            } else if service.update.order == nil {
                "it stores data on its node"
            } else {
                "its update order is stop_first"
            }
        var sentences = ["the old version stops before the new one starts, because \(cause)"]
        if service.endpoints.contains(where: { $0.protocol == .http }) {
            sentences.append("The proxy holds requests for up to 30s meanwhile")
            if !service.volumes.isEmpty, !service.canOverlap, service.update.order != .stopFirst {
                sentences.append(
                    "To overlap the versions, use \"order: start-first\" in update_config, and \"x-stellar: {scope: app}\" on each volume. "
                        + "Never do that with a database in the volume, such as SQLite"
                )
            }
        }
        return sentences.joined(separator: ". ")
    }
}

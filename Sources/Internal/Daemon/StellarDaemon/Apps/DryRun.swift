import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import SwiftProtobuf

extension Orchestrator {
    /// Describes what a command would do, for `--dry-run`.
    func plan(_ request: ApplicationPlanRequest, by requester: Requester) async throws -> ApplicationPlanResponse {
        let nodes = await context.nodes()
        var planned: ChangeRequest = try await change(for: request, by: requester)
        // The response reports a split, so that the client can ask about it.
        planned.allowsSplitData = true
        if request.oneOff { planned.command = planned.command.asOneOff }
        let preview = try await commands.dryRun(
            planned,
            emptySecrets: Set(request.emptySecrets),
            isBeforeImport: request.beforeImport
        )
        let app = (preview.after ?? preview.before)?.app.name ?? ""
        var response = ApplicationPlanResponse()
        response.steps =
            preview.preStartSteps(showsValues: request.showValues)
            + preview.replicaSteps(on: nodes, volumes: context.cache.volumeCatalog(of: app), policy: context.policy)
        if let reason = preview.backup?.reason {
            response.steps.insert(
                .with { ($0.replica, $0.action, $0.note) = (app, "run", "a backup, \(reason)") },
                at: 0
            )
        }
        response.warnings = preview.warnings
        response.migrationRisk = preview.migrationRisk ?? ""
        let splits: [DataSplit] = preview.dataSplits(by: planned.command, catalog: context.cache.volumeCatalog(of: app))
        response.splitData = splits.map { split in .with { ($0.name, $0.message) = (split.name, split.message) } }
        response.changes = preview.changes(showsValues: request.showValues)
        response.publicPorts = preview.ports.opened.map { ApplicationPortChange($0) }
        response.closedPorts = preview.ports.closed.map { ApplicationPortChange($0) }
        response.firewalledPorts = preview.firewalledPorts.map { ApplicationPortChange($0) }
        if let after = preview.after {
            response.newPrivileges = after.app.newPrivileges(since: preview.before?.app ?? App(name: app, services: []))
            {
                context.policy.privileges(of: $0)
            }
        }
        if let before = preview.before, let after = preview.after {
            response.unchanged =
                before.rollout == nil && before.release.stop == nil && before.pinned == after.pinned
                && before.assignment == after.assignment
                && preview.ports.closed.isEmpty
        }
        response.downtime = preview.downtime.sorted { $0.key < $1.key }.map { service, reason in
            .with { downtime in
                downtime.name = "\(app).\(service)"
                downtime.reason = reason
            }
        }
        return response
    }
}

extension ChangePlan {
    fileprivate func replicaSteps(
        on nodes: [NodeView],
        volumes catalog: VolumeCatalog,
        policy: PrivilegePolicy
    ) -> [ApplicationPlanStep] {
        let oldVolumes = Dictionary(uniqueKeysWithValues: before?.volumeUsers ?? [])
        let newVolumes = Dictionary(uniqueKeysWithValues: after?.volumeUsers ?? [])
        let used = Set(newVolumes.values.joined())
        let views = Dictionary(nodes.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        return AppPlan(from: before, to: after).steps.map { step in
            let (action, note) = action(of: step)
            var message = ApplicationPlanStep()
            message.replica = step.slot.id.description
            message.node = step.node
            message.action = action
            var notes = note.map { [$0] } ?? []
            if let from = step.from { notes.append("moves from \(from)") }
            notes += (oldVolumes[step.slot.id] ?? []).filter { catalog.exists($0) && !used.contains($0) }
                .map { "keeps unused volume \($0)" }
            notes += (newVolumes[step.slot.id] ?? []).filter { !catalog.exists($0) }.map { "creates volume \($0)" }
            let privileges = step.action == .remove ? [] : policy.privileges(of: step.slot.service)
            if !privileges.isEmpty { notes.append("can control its node: \(privileges.joined(separator: ", "))") }
            let node = views[step.node] ?? .unknown(step.node)
            if !node.isAvailable { notes.append(node.waitingMessage) }
            message.note = notes.joined(separator: "; ")
            return message
        }
    }

    /// A job's replica has no container to create or replace, so its action says when the job runs.
    private func action(of step: AppPlan.Step) -> (action: String, note: String?) {
        let name = step.slot.id.service
        guard let job = step.slot.service.job, step.action != .remove else { return (step.action.rawValue, nil) }
        if runs[name]?.isEmpty == false { return ("run", nil) }
        let isUnchanged = step.action == .keep && before?.app.service(named: name)?.job == job
        if job.runsOnDeploy || isUnchanged { return ("keep", nil) }
        if job.followsAddresses { return ("schedule", "runs when the public addresses change") }
        return (
            "schedule",
            job.schedule.map { "\($0) (\(job.timeZone ?? "UTC"))" } ?? "runs only with \(Remedy("jobs", "run"))"
        )
    }

    /// The `pre_start` steps that would run. Their node is chosen only when they start.
    fileprivate func preStartSteps(showsValues: Bool) -> [ApplicationPlanStep] {
        guard let app = after?.app else { return [] }
        return app.services.flatMap { service in
            service.preStart.enumerated().filter { runs[service.name]?.contains($0.offset) == true }.map {
                index,
                step in
                .with { message in
                    message.replica = "\(app.name).\(service.name)"
                    message.action = "run"
                    message.note = "pre_start step \(index + 1)"
                    if showsValues { message.note += ": \(step.command.joined(separator: " ").withoutRemedies)" }
                }
            }
        }
    }

    fileprivate func changes(showsValues: Bool) -> [ApplicationFieldChange] {
        guard let before, let after else { return [] }
        return ApplicationFieldChange.between(
            (before.app, before.images),
            and: (after.app, after.images),
            showsValues: showsValues
        )
    }
}

extension ApplicationPortChange {
    fileprivate init(_ change: PortChange) {
        self.init()
        name = change.service
        message = change.message
    }
}

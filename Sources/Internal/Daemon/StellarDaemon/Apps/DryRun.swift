import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarState
import SwiftProtobuf

extension Orchestrator {
    /// Builds the request for a deploy or its dry run.
    ///
    /// - Parameter note: receives a message for each way in which the command differs from the request.
    func change(
        for request: ApplicationCreateRequest,
        by requester: Requester,
        note: (String) async throws -> Void
    ) async throws -> ChangeRequest {
        var spec = try AppSpec(request: request)
        let app =
            try request.keepImages
            ? spec.app : context.store.preferringPushedImages(in: spec.app, deploying: request.onlyServices)
        try requester.checkAccess(to: app)
        for (named, pushed) in zip(spec.app.services, app.services) where named.image != pushed.image {
            try await note("\(app.name).\(named.name) uses the pushed image \(ImageReference.shown(pushed.image))")
        }
        spec.app = await commands.confining(app, for: requester)
        if spec.app != app {
            try await note(
                "\(app.name) uses a network of its own, because this login is limited to some apps"
            )
        }
        let inactive = spec.inactiveServices.subtracting(spec.app.services.map(\.name))
        spec.app = try await addingInactiveServices(to: spec)
        var change = ChangeRequest(try AppCommand(deploying: spec, keeping: inactive, for: request), by: requester)
        change.files = try request.uploadedFiles()
        change.secrets.values = request.secrets.mapValues(Array.init)
        change.seeds = try request.storedSeeds.map { try StoredSeed($0, of: spec.app) }
        change.pulls = ImagePulls(
            keepsDigests: request.keepDigests,
            services: Set(request.pull.filter { Name.problem(with: $0) == nil })
        )
        change.allowsEmptyVolumes = request.allowEmptyVolumes
        change.allowsSplitData = request.allowSplitData
        change.allowsMigratedData = request.allowMigratedData
        change.expectedVersion = request.hasExpectedVersion ? Int(request.expectedVersion) : nil
        change.backsUp = request.hasBackup ? request.backup : nil
        guard let provenance = Provenance(request.provenance) else {
            throw AppError(
                .invalidArgument,
                "invalid provenance: the commit is not a Git hash, or a field is too large"
            )
        }
        change.provenance = provenance
        change.watchesStartup = request.watchStartup
        return change
    }

    /// Builds the request for a rollback or its dry run.
    func change(for request: ApplicationRollbackRequest, by requester: Requester) async throws -> ChangeRequest {
        var change: ChangeRequest =
            if request.deploy.isEmpty || !request.version.isEmpty {
                ChangeRequest(try await commands.rollbackCommand(for: request.name, to: request.version), by: requester)
            } else {
                try await commands.request(undoing: request.deploy, of: request.name, by: requester)
            }
        change.allowsEmptyVolumes = request.allowEmptyVolumes
        change.allowsMigratedData = request.allowMigratedData
        change.watchesStartup = true
        return change
    }

    /// Builds the request for a scale or its dry run.
    func change(for request: ApplicationScaleRequest, by requester: Requester) -> ChangeRequest {
        let command: AppCommand = .scale(request.name, replicas: Int(clamping: request.replicas))
        var change: ChangeRequest = ChangeRequest(command, by: requester)
        change.allowsSplitData = request.allowSplitData
        return change
    }

    private func change(for request: ApplicationPlanRequest, by requester: Requester) async throws -> ChangeRequest {
        if request.hasCreate { return try await change(for: request.create, by: requester) { _ in } }
        if request.hasScale { return change(for: request.scale, by: requester) }
        if request.hasDelete { return ChangeRequest(.delete(request.delete.name), by: requester) }
        if request.hasRollback { return try await change(for: request.rollback, by: requester) }
        throw AppError(.invalidArgument, "the plan request must contain a create, scale, delete or rollback command")
    }

    /// Describes what a command would do, for `--dry-run`.
    func plan(_ request: ApplicationPlanRequest, by requester: Requester) async throws -> ApplicationPlanResponse {
        let nodes = await context.nodes()
        var planned: ChangeRequest = try await change(for: request, by: requester)
        // The response reports a split, so that the client can ask about it.
        planned.allowsSplitData = true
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

extension StoredSeed {
    fileprivate init(_ message: ApplicationStoredSeed, of app: App) throws {
        let id: VolumeID = VolumeID(app: app.name, name: message.volume)
        guard let digest = app.seededVolumes[id]?.seed.nonEmpty, let image = ImageReference(message.image),
            image.owner == app.name, image.digest != nil
        else {
            throw AppError(
                .invalidArgument,
                "a stored seed must name a volume of the spec that has a seed, and an image of the app with its digest"
            )
        }
        self.init(volume: id, digest: digest, image: image.description, manifestSize: message.manifestSize)
        untracked = UntrackedFiles(rawValue: message.untracked)
        onConflict = Resolution(rawValue: message.onConflict)
        guard untracked?.rawValue ?? "" == message.untracked, onConflict?.rawValue ?? "" == message.onConflict else {
            throw AppError(.invalidArgument, "the stored seed of volume \(id) has an unknown untracked or on_conflict")
        }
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

extension ApplicationFieldChange {
    /// A spec, and the digest of each image tag in it.
    typealias Version = (app: App, images: [String: String])

    /// The settings that differ between two versions of an app, in the services that both have.
    static func between(_ before: Version, and after: Version, showsValues: Bool) -> [ApplicationFieldChange] {
        let detail: FieldChange.Detail = showsValues ? .everything : .settings
        var changes = after.app.fieldChanges(since: before.app, showing: detail).map {
            ApplicationFieldChange($0, of: after.app.name)
        }
        for (var new, newPinned) in zip(after.app.services, after.app.pinned(to: after.images).services) {
            guard var old = before.app.service(named: new.name) else { continue }
            if old.image == newPinned.image { new.image = old.image }
            // If the tag is the same, compare the digests, because the tag may have been pushed again.
            if old.image == new.image, let oldDigest = before.images[old.image], after.images[new.image] != nil {
                old.image = ImageReference(old.image)?.pinned(to: oldDigest).description ?? old.image
                new.image = newPinned.image
            }
            changes += new.fieldChanges(since: old, showing: detail).map {
                ApplicationFieldChange($0, of: "\(after.app.name).\(new.name)")
            }
        }
        return changes
    }

    private init(_ change: FieldChange, of name: String) {
        self.init()
        self.name = name
        field = change.field
        oldValue = change.old ?? ""
        newValue = change.new ?? ""
    }
}

extension ApplicationPortChange {
    fileprivate init(_ change: PortChange) {
        self.init()
        name = change.service
        message = change.message
    }
}

extension AppCommand {
    /// - Parameter inactive: see ``DeployExtent/inactive``.
    init(deploying spec: AppSpec, keeping inactive: Set<String> = [], for request: ApplicationCreateRequest) throws {
        let (only, stated) = (Set(request.onlyServices), Set(request.statedReplicas))
        // A deploy can remove every service, and add as many.
        let limit = 2 * AppFile.maximumServices
        for (field, names) in [("only_services", only), ("stated_replicas", stated)]
        where names.count > limit || names.contains(where: { Name.problem(with: $0) != nil }) {
            throw AppError(.invalidArgument, "\(field) must have at most \(limit) valid service names")
        }
        guard !request.keepImages else {
            guard only.isEmpty, !request.startStopped else {
                throw AppError(.invalidArgument, "keep_images cannot be combined with only_services or start_stopped")
            }
            self = .update(spec.app)
            return
        }
        var extent = DeployExtent(services: only.nonEmpty, startsStopped: request.startStopped)
        extent.statedCounts = stated
        extent.inactive = inactive
        self = .deploy(spec.app, keepingScaleOf: spec.servicesWithoutReplicas, extent: extent)
    }
}

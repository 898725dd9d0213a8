import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarState
import SwiftProtobuf

extension Orchestrator {
    /// Builds the command for a deploy or its dry run.
    ///
    /// - Parameter note: receives a message for each way in which the command differs from the request.
    func deployCommand(
        for request: ApplicationCreateRequest,
        note: (String) async throws -> Void
    ) async throws -> AppCommand {
        var spec = try AppSpec(request: request)
        let app = try request.keepImages ? spec.app : context.store.preferringPushedImages(in: spec.app)
        try Requester.current.checkAccess(to: app)
        for (named, pushed) in zip(spec.app.services, app.services) where named.image != pushed.image {
            try await note("\(app.name).\(named.name) uses the pushed image \(pushed.image)")
        }
        spec.app = await commands.confining(app)
        if spec.app != app {
            try await note(
                "\(app.name) uses a network of its own, because this login was created without --networks default"
            )
        }
        spec.app = try await addingInactiveServices(to: spec)
        return try AppCommand(deploying: spec, for: request)
    }

    /// Describes what a command would do, for `--dry-run`.
    func plan(_ request: ApplicationPlanRequest) async throws -> ApplicationPlanResponse {
        let nodes = await context.nodes()
        let preview = try await commands.dryRun(
            AppCommand(request, apps: self),
            files: request.create.uploadedFiles(),
            secrets: request.create.secrets.keys.sorted(),
            emptySecrets: Set(request.emptySecrets),
            pulls: request.create.imagePulls,
            allowsEmptyVolumes: request.create.allowEmptyVolumes,
            expectedVersion: request.create.requiredVersion,
            backsUp: request.create.backsUp,
            isBeforeImport: request.beforeImport
        )
        let app = (preview.after ?? preview.before)?.app.name ?? ""
        var response = ApplicationPlanResponse()
        response.steps =
            preview.preStartSteps + preview.replicaSteps(on: nodes, volumes: context.cache.volumeCatalog(of: app))
        if let reason = preview.backupReason {
            response.steps.insert(.with { ($0.slot, $0.action, $0.note) = (app, "run", "a backup, \(reason)") }, at: 0)
        }
        response.warnings = preview.warnings
        response.changes = preview.changes
        response.publicPorts = preview.ports.opened.map { ApplicationPortChange($0) }
        response.closedPorts = preview.ports.closed.map { ApplicationPortChange($0) }
        if let after = preview.after {
            response.newPrivileges = after.app.newPrivileges(since: preview.before?.app ?? App(name: app, services: []))
            {
                Requester.current.policy.privileges(of: $0)
            }
        }
        if let before = preview.before, let after = preview.after {
            response.unchanged =
                before.rollout == nil && before.pinned == after.pinned && before.assignment == after.assignment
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

extension CommandPreview {
    fileprivate func replicaSteps(on nodes: [NodeView], volumes catalog: VolumeCatalog) -> [ApplicationPlanStep] {
        let oldVolumes = Dictionary(uniqueKeysWithValues: before?.volumeUsers ?? [])
        let newVolumes = Dictionary(uniqueKeysWithValues: after?.volumeUsers ?? [])
        let used = Set(newVolumes.values.joined())
        let views = Dictionary(nodes.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        return AppPlan(from: before, to: after).steps.map { step in
            let (action, note) = action(of: step)
            var message = ApplicationPlanStep()
            message.slot = step.slot.id.description
            message.node = step.node
            message.action = action
            var notes = note.map { [$0] } ?? []
            if let from = step.from { notes.append("moves from \(from)") }
            notes += (oldVolumes[step.slot.id] ?? []).filter { catalog.exists($0) && !used.contains($0) }
                .map { "keeps unused volume \($0)" }
            notes += (newVolumes[step.slot.id] ?? []).filter { !catalog.exists($0) }.map { "creates volume \($0)" }
            let privileges = step.action == .remove ? [] : Requester.current.policy.privileges(of: step.slot.service)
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
        return ("schedule", job.schedule.map { "\($0) (\(job.timeZone ?? "UTC"))" } ?? "runs only with sctl jobs run")
    }

    /// The `pre_start` steps that would run. Their node is chosen only when they start.
    fileprivate var preStartSteps: [ApplicationPlanStep] {
        guard let app = after?.app else { return [] }
        return app.services.flatMap { service in
            service.redacted.preStart.enumerated().filter { runs[service.name]?.contains($0.offset) == true }.map {
                _,
                step in
                .with { message in
                    message.slot = "\(app.name).\(service.name)"
                    message.action = "run"
                    message.note = "pre_start: \(step.command.joined(separator: " "))"
                }
            }
        }
    }

    fileprivate var changes: [ApplicationFieldChange] {
        guard let before, let after else { return [] }
        return ApplicationFieldChange.between((before.app, before.images), and: (after.app, after.images))
    }
}

extension ApplicationFieldChange {
    /// A spec, and the digest of each image tag in it.
    typealias Version = (app: App, images: [String: String])

    /// The settings that differ between two versions of an app, in the services that both have.
    static func between(_ before: Version, and after: Version) -> [ApplicationFieldChange] {
        var changes = after.app.fieldChanges(since: before.app).map { ApplicationFieldChange($0, of: after.app.name) }
        for (var new, newPinned) in zip(after.app.services, after.app.pinned(to: after.images).services) {
            guard var old = before.app.service(named: new.name) else { continue }
            if old.image == newPinned.image { new.image = old.image }
            // If the tag is the same, compare the digests, because the tag may have been pushed again.
            if old.image == new.image, let oldDigest = before.images[old.image], after.images[new.image] != nil {
                old.image = ImageReference(old.image)?.pinned(to: oldDigest).description ?? old.image
                new.image = newPinned.image
            }
            changes += new.fieldChanges(since: old).map {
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

extension ApplicationCreateRequest {
    var requiredVersion: Int? { hasExpectedVersion ? Int(expectedVersion) : nil }

    var backsUp: Bool? { hasBackup ? backup : nil }

    /// Returns nil if the request names no commit.
    func gitCommit() throws -> GitCommit? {
        guard !commit.isEmpty else { return nil }
        guard let parsed = GitCommit(commit) else {
            throw AppError(.invalidArgument, "invalid commit: use a Git hash, optionally followed by -dirty")
        }
        return parsed
    }

    var imagePulls: ImagePulls {
        ImagePulls(keepsDigests: keepDigests, services: Set(pull.filter { Name.problem(with: $0) == nil }))
    }
}

extension AppCommand {
    init(deploying spec: AppSpec, for request: ApplicationCreateRequest) throws {
        let only = Set(request.onlyServices)
        // A deploy can remove every service, and add as many.
        let limit = 2 * AppFile.maximumServices
        guard only.count <= limit, only.allSatisfy({ Name.problem(with: $0) == nil }) else {
            throw AppError(.invalidArgument, "only_services must have at most \(limit) valid service names")
        }
        let extent =
            only.isEmpty && !request.startStopped
            ? nil : DeployExtent(services: only.nonEmpty, startsStopped: request.startStopped)
        guard extent == nil || !request.keepImages else {
            throw AppError(.invalidArgument, "keep_images cannot be combined with only_services or start_stopped")
        }
        let services = spec.servicesWithoutReplicas
        self =
            request.keepImages
            ? .update(spec.app, keepingScaleOf: services) : .deploy(spec.app, keepingScaleOf: services, extent: extent)
    }

    fileprivate init(_ request: ApplicationPlanRequest, apps: Orchestrator) async throws {
        if request.hasCreate {
            self = try await apps.deployCommand(for: request.create) { _ in }
        } else if request.hasScale {
            self = .scale(request.scale.name, replicas: Int(clamping: request.scale.replicas))
        } else if request.hasDelete {
            self = .delete(request.delete.name)
        } else {
            throw AppError(.invalidArgument, "the plan request must contain a create, scale or delete command")
        }
    }
}

import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import SwiftProtobuf

// Translates the API's requests, so that a dry run gets the same `ChangeRequest` as a real one.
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
        spec.app = app
        if !requester.apps.isEmpty { spec.app = requester.confining(app, replacing: await commands.latest(app.name)) }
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
                ChangeRequest(try await rollbacks.command(for: request.name, to: request.version), by: requester)
            } else {
                try await rollbacks.request(undoing: request.deploy, of: request.name, by: requester)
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

    /// Builds the request for any dry run.
    func change(for request: ApplicationPlanRequest, by requester: Requester) async throws -> ChangeRequest {
        if request.hasCreate { return try await change(for: request.create, by: requester) { _ in } }
        if request.hasScale { return change(for: request.scale, by: requester) }
        if request.hasDelete { return ChangeRequest(.delete(request.delete.name), by: requester) }
        if request.hasRollback { return try await change(for: request.rollback, by: requester) }
        throw AppError(.invalidArgument, "the plan request must contain a create, scale, delete or rollback command")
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

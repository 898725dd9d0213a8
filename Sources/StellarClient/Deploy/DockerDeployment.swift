import StellarAPI
package import StellarCompose
package import StellarCore

/// The deploy in a move from Docker. Its images and data are copied from Docker between the calls.
///
/// Create it, and call ``adopt(images:node:)``, ``prepare(importing:)`` and, once Docker has stopped, ``finish(adopting:)``.
package struct DockerDeployment {
    private var steps: DeployPreparation
    private let isReviewed: Bool
    private var imports: VolumeSeeds.Imports = VolumeSeeds.Imports()

    /// The deploy so far. Before ``finish(adopting:)``, it can be planned and can upload its images, but must not run.
    package var deployment: Deployment {
        get { steps.deployment }
        set { steps.deployment = newValue }
    }

    /// Reads the project and its read-only mounts. It applies no fallbacks, because Docker has the missing files and images.
    ///
    /// - Parameter isReviewed: false for the original `apps create`, which neither reviews nor watches a deploy.
    package init(
        _ project: ComposeProject,
        client: ClusterClient,
        options: DeployOptions,
        isReviewed: Bool,
        progress: @escaping ClusterClient.ProgressHandler
    ) async throws {
        var deployment: Deployment = try Deployment(of: project, client: client, options: options, progress: progress)
        deployment.draft.isBeforeImport = true
        deployment.draft.watchesStartup = isReviewed
        // The move has its own check for empty volumes. The node's check would wrongly refuse it, because an imported
        // volume that only an image declares looks unused until that image is pulled.
        deployment.answers.options.allowsEmptyVolumes = true
        self.isReviewed = isReviewed
        steps = try DeployPreparation(deployment, over: await client.existingApp(deployment.name))
        // Docker's images need not come from this checkout.
        await steps.recordCheckout(at: nil)
        if isReviewed { try await steps.checkEnvironment() }
        try await steps.compareContent(isImported: project.needsCopyFromDocker)
    }

    /// Uses Docker's images, by service, and prefers the node that Docker runs on.
    package mutating func adopt(images: [String: String], node: String?) {
        var app: App = deployment.spec.app
        for (index, service) in app.services.enumerated() {
            app.services[index].image = images[service.name] ?? service.image
        }
        app.labels[Placement.dockerNodeLabel] = node
        let needed: [String] = app.services.filter { images[$0.name] == nil }.flatMap { $0.pushedNames(in: app.name) }
        deployment.draft.spec.app = app
        deployment.images.dropBuilds(unlessAnyMakes: needed)
    }

    /// Compares the writable mounts, and asks the questions.
    ///
    /// - Parameter volumes: The volumes whose data comes from Docker.
    package mutating func prepare(importing volumes: Set<VolumeID>) async throws {
        imports = VolumeSeeds.Imports(volumes: volumes, adopted: volumes)
        try await steps.compareSeeds(imports: imports)
        if isReviewed { try await steps.reviewChanges() }
        deployment = try await steps.askQuestions()
    }

    /// Compares the writable mounts again, because Docker's containers may have written to them until they stopped.
    ///
    /// - Parameter adopted: The volumes that are copies of those directories.
    /// - Returns: The deploy, ready to run.
    package mutating func finish(adopting adopted: Set<VolumeID>) async throws -> Deployment {
        imports.adopted = adopted
        deployment.draft.isBeforeImport = false
        // Somebody may have deployed the app during the copy.
        deployment.answers.options.expectedVersion = 0
        deployment.draft.spec.app.requireMountSources()
        // The app is down, so do not ask about conflicts: Docker's files win.
        deployment.onConflict = deployment.onConflict ?? .keep
        do {
            try await steps.compareSeeds(imports: imports)
        } catch let error as StellarError where error.code == .aborted && deployment.onConflict == .keep {
            deployment.onConflict = .skip
            try await steps.compareSeeds(imports: imports)
        }
        try await steps.deployment.answers.confirmRisks()
        return deployment
    }
}

extension ComposeProject {
    /// Whether a read-only mount is large, or has no files in this checkout, so that Docker's copy becomes a volume.
    fileprivate func needsCopyFromDocker(_ mount: Volume, of service: Service) -> Bool {
        let kind = document.reader.kind(of: LexicalPath.absolute(mount.source, in: directory))
        return service.mounts.contains { $0.contentPath == mount.source } || kind == nil || kind == .emptyDirectory
    }
}

extension App {
    /// Keeps the app from starting without the data in its host directories.
    fileprivate mutating func requireMountSources() {
        for (number, service) in services.enumerated() {
            for index in service.mounts.indices { services[number].mounts[index].createsSource = false }
        }
    }
}

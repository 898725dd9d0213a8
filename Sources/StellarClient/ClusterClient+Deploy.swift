import StellarAPI
public import StellarCompose
public import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf

extension ClusterClient {
    /// Receives the progress of a change, one event at a time and in order.
    public typealias ProgressHandler = @Sendable (DeployEvent) async -> Void

    /// Loads a project from the files that its app was last deployed from, except those that `options` choose.
    ///
    /// - Throws: `ComposeError`, as `ComposeProject` does, or if the checkout lacks one of those files.
    public func project(
        in directory: String = ".",
        options: ComposeProject.Options = .init()
    ) async throws -> ComposeProject {
        var (options, lookups) = (options, DeployLookups(client: self))
        try await lookups.addRememberedFiles(to: &options, in: directory)
        return try ComposeProject(directory: directory, options: options)
    }

    /// Deploys or updates a project with its images, files and secrets, as `sctl deploy` does, and waits until it is serving.
    ///
    /// This calls ``prepare(_:options:progress:)`` and ``Deployment/run(progress:)``, and throws their errors.
    @discardableResult
    public func deploy(
        _ project: ComposeProject,
        options: DeployOptions = DeployOptions(),
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        try await prepare(project, options: options, progress: progress).run(progress: progress)
    }

    /// Deploys or updates an app that needs no uploads, in the same way as a project.
    ///
    /// The numbers of replicas in `app` replace any earlier scaling.
    @discardableResult
    public func deploy(
        app: App,
        options: DeployOptions = DeployOptions(),
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        try await prepare(app: app, options: options, progress: progress).run(progress: progress)
    }

    /// Compares a project and its mounted files with the cluster, and asks any questions. This blocks while it reads the files.
    ///
    /// - Throws: `ComposeError` if a file, secret or build context cannot be read, and `StellarError` for other problems.
    public func prepare(
        _ project: ComposeProject,
        options: DeployOptions = DeployOptions(),
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> Deployment {
        try await prepare(project, options: options, lookups: DeployLookups(client: self), progress: progress)
    }

    package func prepare(
        _ project: ComposeProject,
        options: DeployOptions,
        lookups: DeployLookups,
        progress: @escaping ProgressHandler
    ) async throws -> Deployment {
        var lookups: DeployLookups = lookups
        var deployment: Deployment = try await Deployment(
            resolving: project,
            using: &lookups,
            options: options,
            progress: progress
        )
        try await deployment.prepare(using: &lookups)
        return deployment
    }

    /// Prepares the deploy of an app that needs no uploads.
    ///
    /// The numbers of replicas in `app` replace any earlier scaling.
    public func prepare(
        app: App,
        options: DeployOptions = DeployOptions(),
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> Deployment {
        var deployment: Deployment = try Deployment(of: app, client: self, options: options, progress: progress)
        var lookups: DeployLookups = DeployLookups(client: self, app: app.name)
        try await deployment.prepare(using: &lookups)
        return deployment
    }

    /// Returns what ``scale(_:to:progress:)`` would do.
    public func plan(scaling service: String, to replicas: Int) async throws -> DeployPlan {
        let request = try ApplicationScaleRequest(service, replicas: replicas)
        return DeployPlan(try await query { try await $0.application.plan(.with { $0.scale = request }) })
    }

    /// Returns what ``delete(_:progress:)`` would do.
    public func plan(deleting name: String) async throws -> DeployPlan {
        DeployPlan(try await query { try await $0.application.plan(.with { $0.delete.name = name }) })
    }

    /// Returns what ``rollBack(_:to:allowingEmptyVolumes:allowingMigratedData:progress:)`` would do.
    public func plan(
        rollingBack app: String,
        to version: String? = nil,
        allowingEmptyVolumes: Bool = false
    ) async throws -> DeployPlan {
        try await plan(rollingBack: app, to: version, allowingEmptyVolumes: allowingEmptyVolumes, showingValues: false)
    }

    /// - Parameter showingValues: See ``DeployOptions/showsValues``.
    package func plan(
        rollingBack app: String,
        to version: String?,
        allowingEmptyVolumes: Bool,
        showingValues: Bool
    ) async throws -> DeployPlan {
        let request: ApplicationPlanRequest = .with {
            $0.rollback = ApplicationRollbackRequest(app, to: version, allowingEmptyVolumes: allowingEmptyVolumes)
            $0.showValues = showingValues
        }
        return DeployPlan(try await query { try await $0.application.plan(request) })
    }

    /// Deploys an earlier version of an app again, or cancels the deploy in progress. It fails in the same ways as a deploy.
    ///
    /// - Parameters:
    ///   - app: The app's name.
    ///   - version: A number from ``history(of:)``, or an ID. The default is the latest earlier version that worked.
    ///   - allowingEmptyVolumes: See ``DeployOptions/allowsEmptyVolumes``.
    ///   - allowingMigratedData: Whether to go back in spite of a ``DeployPlan/migrationRisk``. Otherwise the cluster refuses.
    ///   - progress: Receives the progress.
    /// - Returns: The new entry in the history, and its URLs.
    @discardableResult
    public func rollBack(
        _ app: String,
        to version: String? = nil,
        allowingEmptyVolumes: Bool = false,
        allowingMigratedData: Bool = false,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        var request = ApplicationRollbackRequest(app, to: version, allowingEmptyVolumes: allowingEmptyVolumes)
        request.allowMigratedData = allowingMigratedData
        return try await follow(progress) { try await $0.application.rollback(request, $1) }
    }

    /// Changes the number of replicas of a service, and waits until the new ones are ready.
    ///
    /// - Parameters:
    ///   - service: The service, as `APP.SERVICE`.
    ///   - replicas: The number of replicas, from 0 to 10,000.
    ///   - progress: Receives the progress.
    @discardableResult
    public func scale(
        _ service: String,
        to replicas: Int,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        try await scale(service, to: replicas, allowingSplitData: false, progress: progress)
    }

    /// Like ``scale(_:to:progress:)``, but can accept the risk ``DeployRisk/Kind/splitData``, which the cluster otherwise refuses.
    @discardableResult
    public func scale(
        _ service: String,
        to replicas: Int,
        allowingSplitData: Bool,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        var request = try ApplicationScaleRequest(service, replicas: replicas)
        request.allowSplitData = allowingSplitData
        return try await follow(progress) { try await $0.application.scale(request, $1) }
    }

    /// Starts to spread the replicas of an app, or of all apps, evenly across the nodes. Returns the moves without waiting.
    public func rebalance(_ app: String? = nil, dryRun: Bool = false) async throws -> [DeployPlan.Step] {
        try await call(timeout: Self.queryTimeout) { try await $0.application.rebalance(app ?? "", dryRun: dryRun) }
            .map { DeployPlan.Step($0) }
    }

    /// Restarts the replicas of `APP`, `APP.SERVICE` or `APP.SERVICE.REPLICA`.
    @discardableResult
    public func restart(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws -> DeployResult {
        try await follow(progress) { try await $0.application.restart(name, progress: $1) }
    }

    /// Stops the replicas of `APP` or `APP.SERVICE`, and keeps its definition, its volumes and its containers' files.
    ///
    /// - Throws: ``DeployError`` with the outcome `waitingForNode` if a replica may still run on an unreachable node.
    @discardableResult
    public func stop(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws -> DeployResult {
        try await follow(progress) { try await $0.application.stop(name, progress: $1) }
    }

    /// Like ``stop(_:progress:)``, but discards the containers' files.
    @discardableResult
    public func takeDown(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws -> DeployResult {
        let request: ApplicationStopRequest = .with { ($0.name, $0.discardContainers) = (name, true) }
        return try await follow(progress) { try await $0.application.stop(request, $1) }
    }

    /// Starts a stopped `APP` or `APP.SERVICE`, and waits until it is ready.
    @discardableResult
    public func start(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws -> DeployResult {
        try await follow(progress) { try await $0.application.start(name, progress: $1) }
    }

    /// Deletes `APP` or `APP.SERVICE`, and waits until its containers are removed. Volumes are kept.
    ///
    /// - Throws: ``DeployError`` with the outcome `waitingForNode` if a replica may still run on an unreachable node.
    @discardableResult
    public func delete(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws -> DeployResult {
        try await follow(progress) { try await $0.application.delete(name, progress: $1) }
    }

    /// Sets a secret, and waits for the rolling update of the services that use it. The app need not exist yet.
    ///
    /// - Parameters:
    ///   - name: The secret, as `APP.NAME`.
    ///   - value: From 1 byte to 64 KiB.
    ///   - progress: Receives the progress.
    @discardableResult
    public func setSecret(
        _ name: String,
        to value: some Sequence<UInt8>,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        var request = SecretsSetRequest()
        request.name = name
        request.value = Data(value)
        return try await follow(progress) { try await $0.secrets.set(request, $1) }
    }

    /// Sets the secret `APP.NAME` to 32 random letters and digits. Unless `replacing` is true, it must not exist yet.
    @discardableResult
    public func generateSecret(
        _ name: String,
        replacing: Bool = false,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        var request = SecretsSetRequest()
        request.name = name
        request.generate = true
        request.replace = replacing
        return try await follow(progress) { try await $0.secrets.set(request, $1) }
    }

    func follow(
        _ progress: @escaping ProgressHandler,
        _ change: (APIClient, APIClient.Application.Progress) async throws -> Void
    ) async throws -> DeployResult {
        try await call { api in
            var result: ApplicationResult?
            do {
                try await change(api) { message in
                    if message.hasResult { result = message.result }
                    if let event = DeployEvent(message) { await progress(event) }
                }
            } catch let error as RPCError {
                guard let result, result.outcome != .succeeded else { throw error }
                throw DeployError(result, cause: error.cause)
            }
            return DeployResult(result ?? ApplicationResult())
        }
    }
}

extension ApplicationRollbackRequest {
    fileprivate init(_ app: String, to version: String?, allowingEmptyVolumes: Bool) {
        self.init()
        name = app
        self.version = version ?? ""
        allowEmptyVolumes = allowingEmptyVolumes
    }
}

extension ApplicationScaleRequest {
    fileprivate init(_ service: String, replicas: Int) throws {
        guard let count = UInt64(exactly: replicas) else {
            throw StellarError(.invalidArgument, "cannot scale \(service) to \(replicas) replicas; use 0 or more")
        }
        self.init()
        name = service
        self.replicas = count
    }
}

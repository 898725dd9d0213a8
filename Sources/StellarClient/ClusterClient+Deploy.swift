package import StellarAPI
public import StellarCompose
public import StellarCore
import StellarPlatform
import SwiftProtobuf

extension ClusterClient {
    /// Receives the progress of a change, one event at a time and in order.
    public typealias ProgressHandler = @Sendable (DeployEvent) async -> Void

    /// Deploys or updates a compose project with its files and secrets, and waits until it is serving.
    ///
    /// As with `sctl deploy`, changes are applied as a rolling update, new replicas must keep working for five seconds, and
    /// a failed update is rolled back. Cancelling the task ends the wait, but the cluster continues the deploy.
    ///
    /// - Parameters:
    ///   - project: The project. This method does not build images, so no service may have `build`.
    ///   - allowingEmptyVolumes: Lets a replica start on a new volume although an existing one would no longer be used.
    ///   - onConflict: What to do if a mounted file has changed on both sides. With nil, the deploy is refused.
    ///   - untracked: Whether to send the files that Git does not track, by the path of their writable mount. A deploy that
    ///     needs this choice is refused unless it is given here, or the cluster remembers it.
    ///   - pulling: The services whose tags are looked up again. The others keep their digests, as in Docker Compose.
    ///   - acceptingRisks: Allows an upload of over 1 GB, and the removal of read-only files that only another checkout has.
    ///   - progress: Receives the progress.
    /// - Returns: The new version and its URLs.
    /// - Throws: ``DeployError`` if the deploy was accepted but did not succeed. `StellarError` if it was refused or the
    ///   connection was lost.
    @discardableResult
    public func deploy(
        _ project: ComposeProject,
        allowingEmptyVolumes: Bool = false,
        onConflict: ConflictResolution? = nil,
        untracked: [String: UntrackedFiles] = [:],
        pulling: Set<String> = [],
        acceptingRisks: Bool = false,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        var project = project
        do {
            var answers = FixedAnswers(onConflict: onConflict, acceptsRisks: acceptingRisks, progress: progress)
            let content = try await Self.convertingErrors {
                try await ProjectContent(preparing: &project, api, prompts: &answers)
            }
            var seeds = try VolumeSeeds(project, untracked: untracked)
            try await Self.convertingErrors { try await seeds.compare(api, prompts: &answers) }
            project.app = seeds.applied(to: project.app)
            var request = try ApplicationCreateRequest(project)
            request.pull = pulling.sorted()
            return try await deploy(
                request,
                of: project.app,
                seeds: seeds,
                content: content,
                allowingEmptyVolumes,
                progress
            )
        } catch let error as ComposeError {
            throw StellarError(.failedPrecondition, error.description)
        }
    }

    /// Deploys or updates an app that needs no uploads, in the same way as a compose project.
    ///
    /// Every service gets the number of replicas that `app` states, which overrides any earlier scaling.
    @discardableResult
    public func deploy(
        app: App,
        allowingEmptyVolumes: Bool = false,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        try await deploy(ApplicationCreateRequest(app), of: app, allowingEmptyVolumes, progress)
    }

    /// Deploys an earlier version of an app again. It fails in the same ways as a deploy.
    ///
    /// - Parameters:
    ///   - app: The app's name.
    ///   - version: A number from ``history(of:)``. The default is the last fully deployed version before the current one.
    ///   - progress: Receives the progress.
    /// - Returns: The new entry in the history, and its URLs.
    @discardableResult
    public func rollBack(
        _ app: String,
        to version: Int? = nil,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws -> DeployResult {
        try await follow(progress) {
            try await api.application.rollback(app, to: version?.description ?? "", progress: $0)
        }
    }

    /// Changes the number of replicas of a service, and waits until the new ones are ready.
    ///
    /// - Parameters:
    ///   - service: The service, as `APP.SERVICE`.
    ///   - replicas: The number of replicas, from 0 to 10,000.
    ///   - progress: Receives the progress.
    public func scale(_ service: String, to replicas: Int, progress: @escaping ProgressHandler = { _ in }) async throws
    {
        guard let count = UInt64(exactly: replicas) else {
            throw StellarError(.invalidArgument, "cannot scale \(service) to \(replicas) replicas; use 0 or more")
        }
        try await follow(progress) { try await api.application.scale(service, replicas: count, progress: $0) }
    }

    /// Restarts the replicas of `APP`, `APP.SERVICE` or `APP.SERVICE.REPLICA`.
    public func restart(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws {
        try await follow(progress) { try await api.application.restart(name, progress: $0) }
    }

    /// Stops the replicas of `APP` or `APP.SERVICE`, and keeps its definition and volumes.
    public func stop(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws {
        try await follow(progress) { try await api.application.stop(name, progress: $0) }
    }

    /// Starts a stopped `APP` or `APP.SERVICE`, and waits until it is ready.
    public func start(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws {
        try await follow(progress) { try await api.application.start(name, progress: $0) }
    }

    /// Deletes `APP` or `APP.SERVICE`, and waits until the reachable nodes have removed its containers. Volumes are kept.
    public func delete(_ name: String, progress: @escaping ProgressHandler = { _ in }) async throws {
        try await follow(progress) { try await api.application.delete(name, progress: $0) }
    }

    /// Sets a secret, and waits for the rolling update of the services that use it. The app need not exist yet.
    ///
    /// - Parameters:
    ///   - name: The secret, as `APP.NAME`.
    ///   - value: From 1 byte to 64 KiB.
    ///   - progress: Receives the progress.
    public func setSecret(
        _ name: String,
        to value: some Sequence<UInt8>,
        progress: @escaping ProgressHandler = { _ in }
    ) async throws {
        var request = SecretsSetRequest()
        request.name = name
        request.value = Data(value)
        try await follow(progress) { try await api.secrets.set(request, $0) }
    }

    private func deploy(
        _ request: ApplicationCreateRequest,
        of app: App,
        seeds: VolumeSeeds? = nil,
        content: ProjectContent = ProjectContent(),
        _ allowsEmptyVolumes: Bool,
        _ progress: @escaping ProgressHandler
    ) async throws -> DeployResult {
        if let service = app.services.first(where: { $0.build != nil }) {
            let advice = "use sctl deploy, or set the service's image and set its build to nil"
            throw StellarError(.failedPrecondition, "\(app.name).\(service.name) needs an image build; \(advice)")
        }
        var request = request
        request.allowEmptyVolumes = allowsEmptyVolumes
        request.watchStartup = true
        return try await follow(progress) {
            let report: VolumeSeeds.Progress = { source, sent, total in
                if sent == total { await progress(.message("uploaded \(source) (\(HumanSize.format(total)))")) }
            }
            try await seeds?.upload(for: request, api, progress: report)
            try await content.upload(for: &request, api, progress: report)
            try await api.application.create(request, progress: $0)
        }
    }

    @discardableResult
    private func follow(
        _ progress: @escaping ProgressHandler,
        _ call: (APIClient.Application.Progress) async throws -> Void
    ) async throws -> DeployResult {
        var result: ApplicationResult?
        do {
            try await Self.convertingErrors {
                try await call { message in
                    if message.hasResult { result = message.result }
                    if let event = DeployEvent(message) { await progress(event) }
                }
            }
        } catch let error as StellarError {
            guard let result, result.outcome != .succeeded else { throw error }
            throw DeployError(result, message: error.message)
        }
        return DeployResult(result ?? ApplicationResult())
    }
}

/// Answers from the arguments of a deploy. A question without an answer refuses the deploy.
private struct FixedAnswers: MountPrompts {
    var onConflict: ConflictResolution?
    var acceptsRisks: Bool
    var progress: ClusterClient.ProgressHandler

    func note(_ text: String) async { await progress(.message(text)) }
    func warn(_ text: String) async { await note("warning: \(text)") }

    func resolve(conflicts: [String], in source: String) throws -> ConflictResolution {
        if let onConflict { return onConflict }
        throw StellarError(.aborted, (conflicts + ["choose a version with onConflict"]).joined(separator: "; "))
    }

    func chooseUntracked(in source: String, situation: String) throws -> UntrackedFiles {
        throw StellarError(.aborted, "\(situation); choose whether to send them with the argument untracked")
    }

    func confirm(_ risk: String) throws {
        guard acceptsRisks else { throw StellarError(.aborted, "\(risk). To deploy anyway, set acceptingRisks") }
    }
}

extension ApplicationCreateRequest {
    package mutating func changeApp(_ change: (inout App) -> Void) throws {
        var submitted = try AppSpec(request: self)
        change(&submitted.app)
        spec = submitted.text
    }

    /// Creates the request that deploys a project.
    package init(_ project: ComposeProject) throws(ComposeError) {
        try project.checkSecrets()
        self.init(project.spec)
        files = project.files
        secrets = project.secrets
        keepDigests = project.document.composeName != nil
    }
}

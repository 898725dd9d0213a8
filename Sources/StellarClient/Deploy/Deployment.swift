import StellarAPI
package import StellarCompose
package import StellarCore
import StellarPlatform
import SwiftProtobuf

/// A deploy that has read its files and asked its questions, but has changed nothing yet.
///
/// Get one from ``ClusterClient/prepare(_:options:progress:)``, look at its ``plan()``, and call ``run(progress:)`` once.
public struct Deployment: Sendable {
    /// How long a plan is used again instead of asking for another. Nodes come and go while a question is open.
    private static let planLifetime: Duration = .seconds(30)

    let client: ClusterClient
    var draft: DeployDraft
    var answers: DeployQuestions
    var images: DeployImages
    var uploads: DeployUploads
    /// The environment whose images the deploy uses. Set until they are copied.
    private(set) var promotion: Promotion.Source?
    /// The build settings of each service that is built or promoted; see ``BuildRecord``.
    var buildSettings: [String: [String: String]] = [:]
    /// The spec that the cluster had during the preparation.
    var replacedApp: App?
    /// The plan that the preparation needed, if any. Set until the cluster gets an image, which can change the plan.
    var lastCheck: (plan: ApplicationPlanResponse, time: ContinuousClock.Instant)?

    /// The app's name.
    public var name: String { draft.name }
    /// The questions without an answer. If there are any, the deploy throws ``DeployRefusal`` and changes nothing.
    public var questions: [DeployQuestion] { answers.unanswered }

    /// nil for an app that was made in code.
    package var project: ComposeProject? { draft.project }
    package var spec: AppSpec { draft.spec }
    /// The images that have yet to be built.
    package var builds: [ServiceBuild] { images.builds }
    /// The services that the user has named, as `APP.SERVICE`, or else the app.
    package var targets: [String] { draft.selection.named.sorted().map { "\(name).\($0)" }.nonEmpty ?? [name] }
    /// The services for which the user wants new images.
    package var pulls: [String] { draft.selection.pulls }

    /// The commit of the code that is deployed. Blocking.
    var commit: GitCommit? { if let promotion { promotion.commit } else { project?.commit } }

    /// See `Site.deploy`.
    var siteDeploy: String? {
        get { draft.spec.app.labels[Site.deployLabel] }
        set { draft.spec.app.labels[Site.deployLabel] = newValue }
    }

    var onConflict: ConflictResolution? {
        get { answers.options.onConflict }
        set { answers.options.onConflict = newValue }
    }

    // MARK: Reading

    private init(
        _ draft: DeployDraft,
        client: ClusterClient,
        options: DeployOptions,
        progress: @escaping ClusterClient.ProgressHandler
    ) {
        self.client = client
        self.draft = draft
        answers = DeployQuestions(options: options, progress: progress)
        images = DeployImages(client: client)
        uploads = DeployUploads(client: client)
    }

    /// Makes the checks of an app that need no cluster.
    init(
        of app: App,
        client: ClusterClient,
        options: DeployOptions,
        progress: @escaping ClusterClient.ProgressHandler
    ) throws {
        let draft: DeployDraft = try DeployDraft(AppSpec(app), in: nil, options: options)
        if let service = app.services.first(where: { $0.build != nil }) {
            let advice: String = "deploy it as a project, or set the service's image and set its build to nil"
            throw StellarError(.invalidArgument, "\(app.name).\(service.name) needs an image build; \(advice)")
        }
        self.init(draft, client: client, options: options, progress: progress)
    }

    /// Makes the checks of a project that need no cluster.
    package init(
        of project: ComposeProject,
        client: ClusterClient,
        options: DeployOptions,
        progress: @escaping ClusterClient.ProgressHandler
    ) throws {
        let draft: DeployDraft = try DeployDraft(project.spec, in: project, options: options)
        self.init(draft, client: client, options: options, progress: progress)
        let envFiles: [String] = project.foreignEnvFiles
        let siteFiles: [String] = project.siteFiles
        try images.addBuilds(from: &self.draft, isEnabled: options.builder != nil, excluding: envFiles + siteFiles)
        try project.checkMounts(excluding: envFiles, siteFiles: siteFiles)
        try project.checkSecrets()
    }

    /// Reads a project after the choices that depend on the cluster: the promoted images, and Docker's fallbacks.
    init(
        resolving project: ComposeProject,
        using lookups: inout DeployLookups,
        options: DeployOptions,
        progress: @escaping ClusterClient.ProgressHandler
    ) async throws {
        var project: ComposeProject = project
        var promotion: Promotion?
        lookups.select(project.app.name)
        if let environment = options.promotesFrom {
            let provenance: Provenance? = try await lookups.currentApp().flatMap {
                Provenance($0.definition.provenance)
            }
            let (loaded, own): (ComposeProject, BuildRecord) = (
                project, BuildRecord(of: project.app.name, in: provenance)
            )
            promotion = try await Promotion(
                from: environment,
                to: &project.app,
                of: loaded.document,
                client: lookups.client
            ) {
                service,
                hasSourceOne in
                hasSourceOne || options.givesEnvFileToBuilds || own.hasEnvFile(for: service.name)
                    ? loaded.envFile(forBuildOf: service)?.source : nil
            }
        }
        try await project.applyFallbacks(with: &lookups, options: options, progress: progress)
        try self.init(of: project, client: lookups.client, options: options, progress: progress)
        self.promotion = promotion?.source
        buildSettings = promotion?.settings ?? [:]
        images.addCopies(promotion?.copies ?? [:])
        images.target = lookups.buildTarget
    }

    // MARK: Preparing

    /// Compares the app and its files with the cluster's, and asks the questions.
    mutating func prepare(using lookups: inout DeployLookups) async throws {
        var steps: DeployPreparation = try DeployPreparation(self, over: await lookups.currentApp())
        await steps.recordCheckout(at: commit)
        await steps.recordBuilds()
        try await steps.checkEnvironment()
        try await steps.reviewCheckout()
        try await steps.reviewRemovals()
        steps.keepDockerNode()
        try await steps.keepDockerImages(using: &lookups)
        try await steps.compareContent()
        try await steps.compareSeeds()
        try await steps.reviewChanges()
        self = try await steps.askQuestions()
    }

    // MARK: Planning

    /// Has the cluster check the deploy, and returns what it would do. This uses the images that were pushed last.
    ///
    /// - Throws: `StellarError` if the cluster would refuse the deploy.
    public func plan() async throws -> DeployPlan { plan(from: try await check()) }

    /// Like ``plan()``, but without a round trip if the preparation has just got the plan.
    package func recentPlan() async throws -> DeployPlan { plan(from: try await checkUnlessRecent()) }

    /// The nodes that the replicas would get now. Another app may have been deployed since the preparation.
    package func plannedNodes() async throws -> [ContainerID: String] {
        try await plan().steps.reduce(into: [:]) { nodes, step in
            if let replica = ContainerID(step.name), step.action != .remove { nodes[replica] = step.node }
        }
    }

    private func plan(from response: ApplicationPlanResponse) -> DeployPlan {
        var plan: DeployPlan = DeployPlan(response)
        plan.risks += answers.risks.filter { $0.kind != .splitData }
        plan.questions = questions
        plan.builds = builds.map(\.image)
        return plan
    }

    func check() async throws -> ApplicationPlanResponse {
        let request: ApplicationPlanRequest = draft.planRequest(with: answers)
        return try await client.query { try await $0.application.plan(request) }
    }

    /// An expected version is always checked again, because somebody may have deployed while a question was open.
    @discardableResult
    private func checkUnlessRecent() async throws -> ApplicationPlanResponse {
        guard let lastCheck, ContinuousClock.now - lastCheck.time < Self.planLifetime,
            answers.options.expectedVersion == nil
        else { return try await check() }
        return lastCheck.plan
    }

    // MARK: Uploading

    /// Builds and sends the images and files, which leaves the running app as it is. ``run(progress:)`` does this if you don't.
    public mutating func upload(progress: @escaping ClusterClient.ProgressHandler = { _ in }) async throws {
        try await uploadImages(progress: progress)
        try await uploadSeeds(progress: progress)
    }

    /// The part of ``upload(progress:)`` that touches no volume.
    package mutating func uploadImages(progress: @escaping ClusterClient.ProgressHandler) async throws {
        guard questions.isEmpty else { throw DeployRefusal(questions: questions) }
        var unshared: SharedBuilds = SharedBuilds()
        try await build(sharing: &unshared, platform: nil, progress: progress)
        try await sendUnbuiltImages(progress: progress)
    }

    /// Builds and pushes the images that cannot be copied from `shared`, while the cluster checks the deploy.
    ///
    /// - Parameter platform: nil for that of most nodes.
    mutating func build(
        sharing shared: inout SharedBuilds,
        platform: String?,
        progress: @escaping ClusterClient.ProgressHandler
    ) async throws {
        let all: [ServiceBuild] = builds
        images.addCopies(shared.images(for: all, platform: platform))
        guard !builds.isEmpty else { return }
        let unbuilt: Deployment = self
        let digests: [String: String] = try await images.build(
            for: unbuilt.name,
            platform: platform,
            options: unbuilt.answers.options,
            progress: progress,
            during: { try await unbuilt.checkUnlessRecent() }
        )
        shared.add(all, platform: platform, digests: digests)
        lastCheck = nil
    }

    /// Copies other apps' images, and pushes those of large read-only mounts.
    mutating func sendUnbuiltImages(progress: @escaping ClusterClient.ProgressHandler) async throws {
        // A promotion that the cluster refuses must move no tag.
        if promotion.take() != nil { _ = try await check() }
        guard !images.copies.isEmpty || uploads.hasContent else { return }
        try await images.copy()
        try await uploads.sendContent(for: &draft.spec.app, progress: progress)
        lastCheck = nil
    }

    /// A deploy that the cluster would refuse, or that lacks an image, must leave no new volume behind.
    private mutating func uploadSeeds(progress: @escaping ClusterClient.ProgressHandler) async throws {
        guard uploads.hasSeeds else { return }
        let options: DeployOptions = answers.options
        if uploads.createsVolumes, options.builder == nil { try await images.checkArePushed(for: spec.app) }
        let nodes: [ContainerID: String] =
            uploads.createsVolumes || options.expectedVersion != nil ? try await plannedNodes() : [:]
        try await uploads.sendSeeds(for: &draft, on: nodes, onConflict: options.onConflict, progress: progress)
    }

    // MARK: Running

    /// Deploys the app as a rolling update, and waits until it is serving. Cancelling the task does not cancel the update.
    ///
    /// - Throws: ``DeployError`` if the deploy was accepted but did not succeed, ``DeployRefusal`` if there are ``questions``,
    ///   ``BuildError`` if an image cannot be built, and `StellarError` if the cluster refused it, or if the connection was lost and the outcome is unknown.
    @discardableResult
    public func run(progress: @escaping ClusterClient.ProgressHandler = { _ in }) async throws -> DeployResult {
        var uploaded: Deployment = self
        try await uploaded.upload(progress: progress)
        try await uploaded.renewVolumes(progress: progress)
        let request: ApplicationCreateRequest = uploaded.draft.request(with: uploaded.answers)
        let report: ClusterClient.ProgressHandler = { [self] event in
            guard case .status(var status) = event else { return await progress(event) }
            status.live?.urls.removeAll { !isSelected($0) }
            await progress(.status(status))
        }
        var result: DeployResult =
            if client.connection.canMove {
                try await follower(clock: ContinuousClock()).run(request, progress: report)
            } else {
                try await client.follow(report) { try await $0.application.create(request, $1) }
            }
        result.urls.removeAll { !isSelected($0) }
        return result
    }

    /// Whether a URL belongs to one of the services that the deploy is for.
    private func isSelected(_ url: DeployResult.ServiceURL) -> Bool {
        draft.selection.services?.contains { url.service == "\(name).\($0)" } ?? true
    }

    func follower<Time: Clock<Duration>>(clock: Time) -> DeployFollower<Time> {
        let restrictsAccess: Bool = replacedApp.map { spec.app.restrictsAccess(beyond: $0) } ?? false
        return DeployFollower(client: client, app: name, clock: clock, restrictsAccess: restrictsAccess)
    }
}

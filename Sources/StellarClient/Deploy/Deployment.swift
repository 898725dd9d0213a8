import StellarAPI
package import StellarCompose
package import StellarCore
import StellarPlatform
import StellarRPC
import StellarTransfer
import SwiftProtobuf
import Synchronization

/// A deploy that has read its files and asked its questions, but has changed nothing yet.
///
/// Get one from ``ClusterClient/prepare(_:options:progress:)``, look at its ``plan()``, and call ``run(progress:)`` once.
public struct Deployment: Sendable {
    private let client: ClusterClient
    /// nil for an app that was made in code.
    package private(set) var project: ComposeProject?
    package private(set) var spec: AppSpec
    var lookups: DeployLookups
    private var answers: DeployQuestions
    private var selection: ServiceSelection
    private let statedReplicas: [String]
    private var provenance = Provenance()
    /// Set until the images are copied.
    private var promotion: Promotion.Source?
    /// The images of other apps that have yet to be copied, by the tag that this app gives them.
    private var copies: [String: String]
    private var content = ProjectContent()
    private var seeds: VolumeSeeds?
    private var storedSeeds: [ApplicationStoredSeed] = []
    /// The cluster's response, if it has checked the request during the preparation.
    private var checked: ApplicationPlanResponse?
    private var mayRestrictAccess: Bool = false
    /// The volumes whose data comes from Docker, and whether it has arrived; nil for any other deploy.
    private var dockerImport: (volumes: Set<VolumeID>, isFinished: Bool)?

    /// The images that have yet to be built.
    package private(set) var builds: [ServiceBuild] = []
    /// The app's name.
    public var name: String { spec.app.name }
    /// The questions without an answer. If there are any, the deploy throws ``DeployRefusal`` and changes nothing.
    public var questions: [DeployQuestion] { answers.unanswered }

    /// The services that the user has named, as `APP.SERVICE`, or else the app.
    package var targets: [String] { selection.named.sorted().map { "\(name).\($0)" }.nonEmpty ?? [name] }

    /// The services for which the user wants new images.
    package var pulls: [String] { selection.pulls }

    /// See `Site.deploy`.
    var siteDeploy: String? {
        get { spec.app.labels[Site.deployLabel] }
        set { spec.app.labels[Site.deployLabel] = newValue }
    }

    var prompts: (any DeployPrompts)? {
        get { options.prompts }
        set { answers.options.prompts = newValue }
    }

    var onConflict: ConflictResolution? {
        get { options.onConflict }
        set { answers.options.onConflict = newValue }
    }

    private var options: DeployOptions { answers.options }
    private var isBeforeImport: Bool { dockerImport?.isFinished == false }

    // MARK: Preparing

    /// Makes the checks that need no cluster.
    init(
        of spec: AppSpec,
        in project: ComposeProject?,
        client: ClusterClient,
        options: DeployOptions,
        promotion: Promotion? = nil,
        progress: @escaping ClusterClient.ProgressHandler
    ) throws {
        self.promotion = promotion?.source
        copies = promotion?.copies ?? [:]
        self.client = client
        self.project = project
        self.spec = spec
        lookups = DeployLookups(client: client, app: spec.app.name)
        answers = DeployQuestions(options: options, progress: progress)
        selection = try ServiceSelection(options, in: spec.app, composeName: project?.document.composeName)
        statedReplicas = selection.statedReplicas(including: project?.servicesWithEditedReplicas ?? spec.app.services)
        guard UInt32(exactly: options.expectedVersion ?? 0) != nil else {
            throw StellarError(.invalidArgument, "the expected version must be a number from the app's history, or 0")
        }
        guard let project else {
            guard let service = spec.app.services.first(where: { $0.build != nil }) else { return }
            let advice = "deploy it as a project, or set the service's image and set its build to nil"
            throw StellarError(.failedPrecondition, "\(name).\(service.name) needs an image build; \(advice)")
        }
        builds = try ServiceBuilds(
            resolving: &self.spec.app,
            in: project.directory,
            reader: project.document.reader,
            variables: project.document.environment,
            isEnabled: options.builder != nil
        ).builds
        builds = selection.needed(builds, by: self.spec.app)
        let foreign = project.foreignEnvFiles
        let siteFiles = project.siteFiles
        try project.checkMounts(excluding: foreign, siteFiles: siteFiles)
        for (index, build) in builds.enumerated() {
            let context = build.settings.context
            builds[index].excludedFiles = (foreign + siteFiles).filter { $0.isPath(below: context) }.map {
                $0.path(inside: context)
            }
        }
        if let services = selection.services { self.project?.limitUploads(to: services) }
        try project.checkSecrets()
        project.document.compose?.selection.record(in: &self.spec.app)
        self.spec.app.unscopedVolumes.formUnion(project.document.unscopedVolumes)
    }

    /// Makes only the checks that need no cluster. A move from Docker has its own rules for missing files and images.
    package init(
        unprepared project: ComposeProject,
        client: ClusterClient,
        options: DeployOptions,
        progress: @escaping ClusterClient.ProgressHandler
    ) throws {
        try self.init(of: project.spec, in: project, client: client, options: options, progress: progress)
    }

    /// Compares the app and its files with the cluster's, and asks the questions.
    ///
    /// - Parameter findImports: For a move from Docker: returns the volumes whose data comes from there.
    package mutating func prepare(findImports: ((inout Deployment) async throws -> Set<VolumeID>)? = nil) async throws {
        if findImports != nil { dockerImport = (volumes: [], isFinished: false) }
        let hasContent = project.map(ProjectContent.isNeeded) == true
        let isCompared =
            !options.isOriginalCreate || hasContent || !spec.app.seededVolumes.isEmpty || options.expectedVersion != nil
            || selection.services != nil || options.recreates
        let current = isCompared ? try await lookups.currentApp() : nil
        let deployed = current?.definition.decodedSpec
        try checkVersion(of: current)
        if let deployed, project?.document.composeName != nil { spec.app.keepHostMounts(of: deployed) }
        selection.apply(to: &spec, over: deployed)
        mayRestrictAccess = deployed.map(spec.app.changesProtectedEndpoints) ?? false
        let commit = try await compareProject(with: current)
        if let deployed, !options.isOriginalCreate { try await findRemovals(since: deployed) }
        if let deployed { try await keepCopiedImages(of: deployed) }
        if var project, hasContent {
            project.app = spec.app
            content = try await client.call {
                try await ProjectContent(
                    preparing: &project,
                    over: deployed,
                    $0,
                    fromDocker: isBeforeImport,
                    cacheDirectory: options.cacheDirectory,
                    prompts: &answers
                )
            }
            spec.app = project.app
        }
        project?.app = spec.app
        let imported = try await findImports?(&self) ?? []
        dockerImport?.volumes = imported
        try await compareSeeds(with: deployed, adopting: imported)
        if !options.isOriginalCreate {
            await summarize(since: deployed, commit: commit)
            for warning in spec.app.warningsAboutGlobalData { await answers.warn(warning) }
            answers.add(DeployRisk.publicDatabases(of: spec.app, since: deployed))
            try await findUnguardedPorts(since: deployed)
            try await findPrivileges(since: deployed)
            if spec.app.maySplitData(since: deployed) {
                answers.add(DeployPlan(try await checkDuringPreparation()).risks.filter { $0.kind == .splitData })
            }
            // Before a build, the cluster does not know the code. It then refuses the deploy itself.
            if let deployed, builds.isEmpty, copies.isEmpty, spec.app.mayReturnToOlderSteps(since: deployed),
                let risk = try await checkDuringPreparation().migrationRisk.nonEmpty
            {
                answers.add(.migratedData, of: name, risk)
            }
        }
        // Do not ask about a deploy that the cluster would refuse anyway.
        if !answers.openRisks.isEmpty {
            do {
                try await checkDuringPreparation()
            } catch {
                // A new app file may need another that is about to be deployed too.
                let mayPassLater = deployed == nil && project?.document.composeName == nil
                let isDenied =
                    (error as? RPCError)?.code == .permissionDenied
                    || (error as? StellarError)?.code == .permissionDenied
                if isDenied || !mayPassLater { throw error }
            }
        }
        try await answers.confirmRisks()
    }

    /// Compares the checkout with that of the last deploy, and gives the advice that is new.
    ///
    /// - Returns: A line about the commit.
    private mutating func compareProject(with current: ApplicationApp?) async throws -> String? {
        let (deployed, old) = (
            current?.definition.decodedSpec, current.flatMap { Provenance($0.definition.provenance) }
        )
        // An app that was made in code or exported must not make the cluster forget which files the app comes from.
        if project?.document.compose == nil { deployed.flatMap(FileSelection.init)?.record(in: &spec.app) }
        guard let project else {
            provenance.checkout = old?.checkout ?? ""
            provenance.inputs = old?.inputs ?? [:]
            return nil
        }
        answers.earlierAdvice = old?.advice ?? []
        for (text, identity) in project.advice { await answers.advise(text, identity: identity) }
        // Docker's images need not come from this checkout.
        let local = dockerImport == nil ? project.directory.realPath.flatMap(GitCommit.checkedOut) : nil
        let comparison = ProjectComparison(project, at: promotion.map(\.commit) ?? local, with: old)
        provenance = comparison.provenance
        guard !options.isOriginalCreate else { return nil }
        try project.checkFiles(against: deployed, isSameProject: comparison.knowsRunningCommit)
        try await project.checkHostDirectories(with: client)
        if current == nil, dockerImport == nil, let risk = project.creationRisk { answers.add([risk]) }
        answers.add(try comparison.risks())
        if let promotion, let tested = promotion.commit, let local, local.hash != tested.hash {
            // The settings must not go back either.
            if comparison.commitRisk == nil, let risk = ProjectComparison(project, at: local, with: old).commitRisk {
                answers.add([risk])
            }
            await answers.warn(
                "\(promotion.app) runs \(tested.abbreviated), but the settings come from this checkout, at \(local.abbreviated)"
            )
        }
        return comparison.commitSummary
    }

    private func summarize(since deployed: App?, commit: String?) async {
        let images = builds.map(\.image) + copies.keys
        let summary = DeploySummary(
            old: deployed,
            new: spec.app,
            newImages: Set(spec.app.services.filter { images.contains($0.image) }.map(\.name)),
            inactive: spec.inactiveServices,
            commit: commit
        )
        for line in summary.lines { await answers.note(line) }
    }

    /// Finds a conflict before any question is asked. The node checks again when it deploys.
    private func checkVersion(of current: ApplicationApp?) throws {
        // The node reports version 0 for an app whose history it has not received yet.
        guard let expected = options.expectedVersion, current?.version != 0 else { return }
        guard Int(current?.version ?? 0) != expected else { return }
        let state = current.map { "is at version \($0.version)" } ?? "does not exist"
        let wanted = expected == 0 ? "a new app" : "version \(expected)"
        let advice =
            current == nil
            ? "to create it, expect version 0" : "look at the changes (\(Remedy("history", name))), and try again"
        throw StellarError(.aborted, "\(name) \(state), but this deploy expects \(wanted); \(advice)")
    }

    private mutating func findUnguardedPorts(since deployed: App?) async throws {
        answers.add(DeployRisk.portsAroundProxy(of: spec.app, since: deployed))
        guard spec.app.mayOpenPorts(since: deployed) else { return }
        // The check of a new app can fail because of another one that is about to be deployed too.
        let plan: ApplicationPlanResponse? =
            if deployed == nil { try? await checkDuringPreparation() } else { try await checkDuringPreparation() }
        for port in plan?.firewalledPorts ?? [] { answers.add(.unguardedPort, of: port.name, port.message) }
    }

    private mutating func findPrivileges(since deployed: App?) async throws {
        let old = deployed ?? App(name: name, services: [])
        var gained = spec.app.newPrivileges(since: old) { $0.privileges(allowedMounts: []) }
        // Only the node knows which host directories it allows, and which ports are its own.
        if deployed == nil {
            let certain = spec.app.newPrivileges(since: old) { $0.privileges(allowedMounts: $0.mounts.map(\.source)) }
            // The check can fail because of an app that is about to be deployed too.
            if gained != certain, let plan = try? await checkDuringPreparation(),
                plan.newPrivileges.count >= certain.count
            {
                gained = plan.newPrivileges
            }
        } else if !gained.isEmpty || spec.app.services.flatMap(\.ports) != old.services.flatMap(\.ports) {
            gained = try await checkDuringPreparation().newPrivileges
        }
        if !gained.isEmpty { answers.add([DeployRisk(privileges: gained, of: name)]) }
    }

    private mutating func findRemovals(since old: App) async throws {
        spec.app.labels[Placement.dockerNodeLabel] = old.labels[Placement.dockerNodeLabel]
        let removesService = old.services.contains { spec.app.service(named: $0.name) == nil }
        let volumes = removesService ? try await client.volumeIDs(of: name) : []
        answers.add(DeployRisk.all(replacing: old, with: spec, volumes: volumes))
    }

    /// Keeps each image that was copied from Docker, until another one is named, built, pushed or pulled.
    private mutating func keepCopiedImages(of old: App) async throws {
        for (index, service) in spec.app.services.enumerated() {
            let copy = DockerOrigin.copiedImage(of: service, in: name)
            guard old.service(named: service.name)?.image.hasPrefix(copy) == true, service.pullPolicy != .always,
                try await lookups.imageNames().union(builds.map(\.image)).isDisjoint(
                    with: service.pushedNames(in: name)
                )
            else { continue }
            if pulls.contains(service.name), service.pullPolicy != .never {
                // An image that was built on the Docker host must not keep the others from being pulled.
                if try await lookups.image(named: service.image).inRegistry { continue }
                await answers.warn("cannot pull \(service.image): its registry lacks it, or is unreachable")
            }
            spec.app.services[index].image = copy
            await answers.note("\(service.name) keeps the image that was copied from Docker")
        }
    }

    private mutating func compareSeeds(with deployed: App?, adopting: Set<VolumeID>) async throws {
        guard let project else { return }
        var local = try VolumeSeeds(project, untracked: options.untracked, cacheDirectory: options.cacheDirectory)
        guard !local.isEmpty else { return }
        try await client.call {
            try await local.compare(
                $0,
                over: deployed,
                fromDocker: dockerImport?.volumes ?? [],
                adopting: adopting,
                prompts: &answers
            )
        }
        spec.app = local.applied(to: spec.app)
        seeds = local
    }

    /// Makes a move from Docker use Docker's images, by service, and prefer the node that Docker runs on.
    package mutating func adopt(images: [String: String], node: String?) {
        for (index, service) in spec.app.services.enumerated() {
            spec.app.services[index].image = images[service.name] ?? service.image
        }
        let needed = spec.app.services.filter { images[$0.name] == nil }.flatMap { $0.pushedNames(in: name) }
        // One build may be the base of another, so keep all or none.
        if !builds.contains(where: { needed.contains($0.image) }) { builds = [] }
        spec.app.labels[Placement.dockerNodeLabel] = node
    }

    /// Continues after Docker's containers have stopped, which may have written to the project's directories until then.
    ///
    /// - Parameter adopting: The volumes that are copies of those directories.
    package mutating func finishImport(adopting: Set<VolumeID>) async throws {
        dockerImport?.isFinished = true
        // Somebody may have deployed the app during the copy.
        answers.options.expectedVersion = 0
        // The app must not start without the data in its host directories.
        for (number, service) in spec.app.services.enumerated() {
            for index in service.mounts.indices { spec.app.services[number].mounts[index].createsSource = false }
        }
        // The app is down, so do not ask about conflicts: Docker's files win.
        answers.options.onConflict = options.onConflict ?? .keep
        do {
            try await compareSeeds(with: nil, adopting: adopting)
        } catch let error as StellarError where error.code == .aborted && options.onConflict == .keep {
            answers.options.onConflict = .skip
            try await compareSeeds(with: nil, adopting: adopting)
        }
        try await answers.confirmRisks()
    }

    // MARK: Planning

    /// Has the cluster check the deploy, and returns what it would do. This uses the images that were pushed last.
    ///
    /// - Throws: `StellarError` if the cluster would refuse the deploy.
    public func plan() async throws -> DeployPlan {
        var plan = DeployPlan(try await check())
        plan.risks += answers.risks.filter { $0.kind != .splitData }
        plan.questions = questions
        plan.builds = builds.map(\.image)
        return plan
    }

    /// The nodes that the replicas would get.
    package func plannedNodes() async throws -> [ContainerID: String] {
        try await plan().steps.reduce(into: [:]) { nodes, step in
            if let replica = ContainerID(step.name), step.action != .remove { nodes[replica] = step.node }
        }
    }

    /// Has the cluster check the request, unless an earlier step has.
    @discardableResult
    private mutating func checkDuringPreparation() async throws -> ApplicationPlanResponse {
        if let checked { return checked }
        let plan = try await check()
        checked = plan
        return plan
    }

    private func check() async throws -> ApplicationPlanResponse {
        var plan = ApplicationPlanRequest()
        plan.create = request
        plan.emptySecrets = plan.create.secrets.filter { Secret.isBlank($0.value) }.keys.sorted()
        // A site gets a new deploy ID only if its plan has a change, which may be the value of a secret.
        if spec.app.site == nil { plan.create.secrets = plan.create.secrets.mapValues { _ in .init() } }
        plan.beforeImport = isBeforeImport
        plan.showValues = options.showsValues
        return try await client.query { try await $0.application.plan(plan) }
    }

    /// The API request for this deploy. A dry run sends the same one.
    private var request: ApplicationCreateRequest {
        var request = ApplicationCreateRequest(spec)
        request.files = project?.files ?? []
        request.secrets = project?.secrets ?? [:]
        request.storedSeeds = storedSeeds
        request.keepDigests = project.map { $0.document.composeName != nil } ?? true
        request.pull = selection.pulls
        request.onlyServices = selection.services?.sorted() ?? []
        request.statedReplicas = statedReplicas
        request.startStopped = options.startsStopped
        request.provenance = ApplicationProvenance(provenance)
        request.provenance.advice = answers.advice.sorted()
        // A move from Docker has its own check for empty volumes. The node's check would wrongly refuse it, because an
        // imported volume that only an image declares looks unused until that image is pulled.
        request.allowEmptyVolumes = options.allowsEmptyVolumes || dockerImport != nil
        request.allowSplitData = answers.accepts(.splitData)
        request.allowMigratedData = answers.accepts(.migratedData)
        request.watchStartup = !options.isOriginalCreate
        if let version = options.expectedVersion { request.expectedVersion = UInt32(version) }
        if let backsUp = options.backsUp { request.backup = backsUp }
        return request
    }

    // MARK: Running

    /// Builds and sends the images and files, which leaves the running app as it is. ``run(progress:)`` does this if you don't.
    public mutating func upload(progress: @escaping ClusterClient.ProgressHandler = { _ in }) async throws {
        guard questions.isEmpty else { throw DeployRefusal(questions: questions) }
        var unshared = SharedBuilds()
        try await build(sharing: &unshared, platform: nil, progress: progress)
        try await uploadImages(progress: progress)
        guard let pending = seeds, !isBeforeImport else { return }
        if pending.createsVolumes, options.builder == nil { try await checkImagesArePushed() }
        let nodes = pending.createsVolumes || options.expectedVersion != nil ? try await plannedNodes() : [:]
        storedSeeds = try await client.call {
            try await pending.upload(
                for: spec.app,
                on: nodes,
                onConflict: onConflict,
                $0,
                progress: Self.report(to: progress)
            )
        }
        seeds = nil
    }

    private static func report(to progress: @escaping ClusterClient.ProgressHandler) -> VolumeSeeds.Progress {
        { await progress(.upload(source: $0, sentBytes: $1, totalBytes: $2)) }
    }

    /// Builds and pushes the images, except those that can be copied from `shared`.
    ///
    /// - Parameter platform: nil for that of most nodes.
    mutating func build(
        sharing shared: inout SharedBuilds,
        platform: String?,
        progress: @escaping ClusterClient.ProgressHandler
    ) async throws {
        guard let builder = options.builder else { return }
        let all = builds
        copies.merge(shared.images(for: all, platform: platform)) { $1 }
        builds.removeAll { copies[$0.image] != nil }
        guard !builds.isEmpty else { return }
        let target = lookups.target(of: builder)
        let digests = try await buildImages(with: builder, target: target, platform: platform, progress: progress)
        shared.add(all, platform: platform, digests: digests)
        builds = []
    }

    /// Copies other apps' images, and pushes those of large read-only mounts.
    mutating func uploadImages(progress: @escaping ClusterClient.ProgressHandler) async throws {
        if promotion.take() != nil { _ = try await check() }
        for (tag, image) in copies.sorted(by: { $0.key < $1.key }) { try await client.copy(image, to: tag) }
        copies = [:]
        guard !content.isEmpty else { return }
        try await client.call { try await content.upload(for: &spec.app, $0, progress: Self.report(to: progress)) }
        content = ProjectContent()
    }

    /// Has the cluster check the deploy during the builds. A mistake, such as a missing secret, cancels them.
    ///
    /// - Returns: The digests of the pushed images, by name.
    private func buildImages(
        with builder: LocalBuilder,
        target: Task<(tool: ImageTool, platform: String), any Error>,
        platform: String?,
        progress: @escaping ClusterClient.ProgressHandler
    ) async throws -> [String: String] {
        let events = EventQueue(progress)
        return try await withThrowingTaskGroup(of: (ProjectBuild, [ProjectBuild.Image])?.self) { group in
            // Somebody may have deployed while a question was open.
            if checked == nil || options.expectedVersion != nil {
                group.addTask {
                    _ = try await check()
                    return nil
                }
            }
            group.addTask {
                let (tool, usualPlatform) = try await withTaskCancellationHandler {
                    try await target.value
                } onCancel: {
                    target.cancel()
                }
                let build = ProjectBuild(
                    client: client,
                    app: name,
                    tool: tool,
                    builder: builder,
                    platform: platform ?? usualPlatform,
                    options: options
                ) { await events.send(.image($0)) }
                return (build, try await ContextDownloads.with(builds, progress: events.send, build.build))
            }
            var built: (build: ProjectBuild, images: [ProjectBuild.Image])?
            for try await case let result? in group { built = result }
            guard let (build, images) = built else { return [:] }
            return try await build.push(images)
        }
    }

    /// Keeps a deploy that lacks an image from leaving new volumes behind. A plan accepts images that are not pushed yet.
    private func checkImagesArePushed() async throws {
        let needed = spec.app.services.filter { $0.replicas > 0 }.compactMap { ImageReference($0.image) }
            .filter { $0.domain == ImageReference.pushedDomain(of: name) && $0.digest == nil }.map(\.description)
        guard !needed.isEmpty, let missing = Set(needed).subtracting(try await client.imageNames()).min() else {
            return
        }
        throw StellarError(.notFound, "image \(missing) is not in the cluster; deploy with a build, or push it first")
    }

    /// Deploys the app as a rolling update, and waits until it is serving. Cancelling the task does not cancel the update.
    ///
    /// - Throws: ``DeployError`` if the deploy was accepted but did not succeed, ``DeployRefusal`` if there are ``questions``,
    ///   ``BuildError`` if an image cannot be built, and `StellarError` if the cluster refused it, or if the connection was lost and the outcome is unknown.
    @discardableResult
    public func run(progress: @escaping ClusterClient.ProgressHandler = { _ in }) async throws -> DeployResult {
        var deployment = self
        try await deployment.upload(progress: progress)
        let request = deployment.request
        var result =
            if client.connection.canMove {
                try await DeployFollower(
                    client: client,
                    app: name,
                    clock: ContinuousClock(),
                    mayRestrictAccess: mayRestrictAccess
                )
                .run(request, progress: progress)
            } else {
                try await client.follow(progress) { try await $0.application.create(request, $1) }
            }
        if let services = selection.services {
            result.urls.removeAll { url in !services.contains { url.service == "\(name).\($0)" } }
        }
        return result
    }
}

/// Gives a handler one event at a time, although an upload runs beside the next build.
private final class EventQueue: Sendable {
    private let handler: ClusterClient.ProgressHandler
    private let last = Mutex<Task<Void, Never>?>(nil)

    init(_ handler: @escaping ClusterClient.ProgressHandler) { self.handler = handler }

    @Sendable func send(_ event: DeployEvent) async {
        let task = last.withLock { last in
            let task = Task { [previous = last, handler] in
                await previous?.value
                await handler(event)
            }
            last = task
            return task
        }
        await task.value
    }
}

extension ComposeProject {
    /// The warnings and notes from loading, each with an identity that does not change if lines move.
    package var advice: [(text: String, identity: String)] {
        let messages = Dictionary(grouping: document.diagnostics, by: \.severity)
        // A warning without a key is about this machine's files or variables, and not about the project.
        let warnings = (messages[.warning] ?? []).filter { !$0.path.isEmpty }.map {
            ("warning: \($0)", $0.path + $0.message)
        }
        let ignored = Set((messages[.ignored] ?? []).map(\.message)).sorted().joined(separator: ", ").nonEmpty
        let notes =
            (messages[.note] ?? []).map(\.message) + (ignored.map { ["Ignored, no action needed: \($0)"] } ?? [])
        return warnings + notes.map { ($0, $0) }
    }
}

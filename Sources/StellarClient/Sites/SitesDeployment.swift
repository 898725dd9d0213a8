import StellarAPI
import StellarCompose
public import StellarCore
import StellarPlatform
import Synchronization

/// A deploy of one project to several sites that has been checked, but has changed nothing yet.
///
/// Get one from ``ClusterClient/prepareSites(_:in:files:options:progress:)``, and call ``run(progress:)`` once.
public struct SitesDeployment: Sendable {
    private struct Target: Sendable {
        var site: Site
        var project: ComposeProject
        /// nil if the site has no app yet.
        var current: AppStatus?
        var nodes: [NodeSummary]
    }

    private struct Prepared: Sendable {
        var target: Target
        var deployment: Deployment
        var plan: DeployPlan

        var name: String { target.site.name }

        /// Whether the site already has this release, although it may not have finished updating.
        var hasRelease: Bool {
            guard let current = target.current, current.state == .updating else { return plan.isEmpty }
            let services = deployment.spec.app.services.filter { $0.replicas > 0 }.map(\.name)
            return current.failure == nil && plan.changes.isEmpty
                && Set(services) == Set(current.replicas.map(\.id.service))
        }

        /// Whether the site runs anything that the deploy changes, or has changed in an earlier run.
        func tests(_ deploy: String) -> Bool {
            (!hasRelease || target.current?.site?.deploy == deploy) && plan.steps.contains { $0.action != .remove }
        }

        /// Lower goes first. An update that has not been judged, or that has failed, says most about a release.
        func rank(in deploy: String) -> Int {
            guard tests(deploy) else { return 3 }
            return target.current?.state == .updating ? 0 : target.current?.failure != nil ? 1 : 2
        }

        func run(as deploy: String, isOnline: Bool, progress: @escaping ClusterClient.SiteProgress) async -> SiteResult
        {
            var deployment: Deployment = self.deployment
            if !hasRelease { deployment.siteDeploy = deploy }
            return await SiteResult(
                changing: target.site,
                from: target.current?.version,
                isOffline: !isOnline,
                progress: progress,
                with: deployment.run
            )
        }

        func verdict(on deploy: String, after result: SiteResult) -> SiteWaves.Verdict {
            if result.outcome.isFailure { return .failed }
            if result.outcome == .waitingForNode { return .unknown }
            return result.outcome != .skipped && tests(deploy) ? .passed : .untested
        }
    }

    private let client: ClusterClient
    private let targets: [Target]
    private var prepared: [Prepared] = []
    /// The orphaned and stopped sites, and the offline ones that cannot be prepared.
    private var leftOut: [SiteResult]
    /// See `Site.deploy`; nil until the images are in the cluster.
    private var id: String?

    /// The project's name; see `Site.project`.
    public let project: String
    /// The deploy plan for each site, based on the most recently pushed images.
    public var plans: [(site: Site, plan: DeployPlan)] { prepared.map { ($0.target.site, $0.plan) } }

    /// The questions of all sites that have no answer. If there are any, the deploy throws ``DeployRefusal``.
    public var questions: [DeployQuestion] {
        var others: [DeployQuestion] = []
        var messages: [DeployRisk.Kind: SiteMessages] = [:]
        for entry in prepared {
            for question in entry.deployment.questions {
                if case .risk(let risk) = question {
                    messages[risk.kind, default: SiteMessages(siteCount: prepared.count)]
                        .add(risk.message, of: entry.target.site.name, app: entry.target.site.app)
                } else if !others.contains(question) {
                    others.append(question)
                }
            }
        }
        return DeployRisk.Kind.allCases.flatMap { kind in
            (messages[kind]?.lines ?? []).map { .risk(DeployRisk(kind: kind, subject: project, message: $0)) }
        } + others
    }

    // MARK: Loading

    init(
        loading names: [String],
        in directory: String,
        files: ComposeProject.Options,
        client: ClusterClient
    ) async throws {
        var files = files
        files.site = nil
        files.pipes = files.pipes ?? PipeContents()
        let outline = ProjectOutline.load(in: directory, options: files)
        guard let project = outline.app, let composeName = outline.composeName, let siteFiles = outline.sites else {
            throw outline.problem ?? ComposeError("sites need a compose project; run the command in its directory")
        }
        let names = try siteFiles.select(names)
        let defined = siteFiles.names()
        self.client = client
        self.project = project
        async let listedNodes = client.nodes()
        let (apps, nodes) = try await (client.sites(of: project), listedNodes)
        leftOut = apps.compactMap(\.site).filter { !defined.contains($0.name) }.map {
            SiteResult($0, .orphaned, reason: "its site file is gone. To remove the app: \(Remedy("rm", $0.app))")
        }
        var targets: [Target] = []
        var errors: [(site: String, app: String, error: any Error)] = []
        for name in names {
            let current = apps.first { $0.site?.name == name }
            var files = files
            files.site = name
            // A new site must not get the development settings if the others have production's.
            files.remembered = (current ?? apps.first).flatMap(FileSelection.init).map { ($0, composeName) }
            do {
                let loaded = try ComposeProject(directory: directory, options: files)
                guard let site = loaded.app.site else { continue }
                let own = nodes.filter { $0.node.labels[Site.nodeLabel] == name }
                targets.append(Target(site: site, project: loaded, current: current, nodes: own))
            } catch {
                errors.append((name, "\(project)-\(name)", error))
            }
        }
        try SiteMessages.check(errors, siteCount: names.count)
        self.targets = targets
        if let problems = problems(among: nodes).nonEmpty {
            throw StellarError(.failedPrecondition, problems: problems)
        }
    }

    /// The problems that the cluster cannot find in the deploy of a single site.
    private func problems(among nodes: [NodeSummary]) -> [String] {
        var problems = nodes.map(\.node).filter { $0.labels[Site.nodeLabel] == "" }.map {
            "\($0.id) would run every site, because its label \(Site.nodeLabel) has no value"
        }
        if let empty = targets.filter(\.nodes.isEmpty).map(\.site.name).nonEmpty {
            let remedy = Remedy("node", "label", "NODE", "\(Site.nodeLabel)=\(empty[0])")
            problems.append("no node is at \(empty.joined(separator: ", ")). To put one at a site: \(remedy)")
        }
        var hosts: [String: [String]] = [:]
        for target in targets {
            for host in Set(target.project.app.domains) { hosts[host, default: []].append(target.site.name) }
            guard !target.nodes.isEmpty else { continue }
            problems += target.project.app.nodesNamed(outside: target.nodes.map(\.node.id)).map { service, node in
                "\(target.site.app).\(service) would run on \(node), which is not at that site"
            }
        }
        return problems
            + hosts.filter { $0.value.count > 1 }.sorted { $0.key < $1.key }.map { host, sites in
                "the sites \(SiteMessages.list(sites)) have the same host name, \(host). "
                    + "Give each its own, as in ${SITE}.example.com"
            }
    }

    // MARK: Preparing

    /// Prepares all sites without asking. If that leaves questions, asks each one once, and prepares them again.
    mutating func prepare(options: DeployOptions, progress: @escaping ClusterClient.ProgressHandler) async throws {
        var answered = options
        answered.prompts = nil
        try await prepareAll(options: answered, progress: progress)
        guard let prompts = options.prompts else { return }
        var asked: Set<DeployQuestion> = []
        // An answer about untracked files can raise another question.
        while let open = questions.filter({ asked.insert($0).inserted }).nonEmpty {
            var risks: [DeployRisk] = []
            for question in open {
                switch question {
                case .risk(let risk): risks.append(risk)
                case .untrackedFiles(let mount, let details) where answered.untracked[mount] == nil:
                    answered.untracked[mount] = try await prompts.untrackedFiles(in: mount, details: details)
                case .conflicts(let mount, _) where answered.onConflict == nil:
                    let all = open.filter { if case .conflicts = $0 { true } else { false } }.flatMap(\.details)
                    answered.onConflict = try await prompts.resolution(in: mount, conflicts: all)
                default: break
                }
            }
            if !risks.isEmpty, try await prompts.accepts(risks) { answered.acceptedRisks.formUnion(risks.map(\.kind)) }
            try await prepareAll(options: answered) { _ in }
        }
        for index in prepared.indices {
            // A builder can still ask.
            prepared[index].deployment.answers.options.prompts = prompts
            // The answer was about the conflicts that were listed, and not those that an offline site may find later.
            prepared[index].deployment.onConflict = options.onConflict
        }
    }

    private mutating func prepareAll(options: DeployOptions, progress: ClusterClient.ProgressHandler) async throws {
        // A stopped site can run no migrations, and would start on a release that it has not tested.
        let stopped = targets.filter { $0.current?.state == .stopped && !options.startsStopped }.map(\.site)
        let outcomes = await targets.filter { !stopped.contains($0.site) }.mapConcurrently { [client] target in
            let unplaced = target.project.diagnostics.filter { $0.severity == .warning && $0.path.isEmpty }
            let events = Mutex(unplaced.map { DeployEvent.warning("\($0)") })
            let record: ClusterClient.ProgressHandler = { event in events.withLock { $0.append(event) } }
            let result: Result<Prepared, any Error>
            do {
                var deployment = try await client.prepare(target.project, options: options, progress: record)
                deployment.siteDeploy = target.current?.site?.deploy
                result = .success(Prepared(target: target, deployment: deployment, plan: try await deployment.plan()))
            } catch {
                result = .failure(error)
            }
            return (target: target, result: result, events: events.withLock { $0 })
        }
        try Task.checkCancellation()
        var notes = SiteMessages(siteCount: outcomes.count)
        var warnings = notes
        var errors: [(site: String, app: String, error: any Error)] = []
        prepared = []
        leftOut.removeAll { $0.outcome == .skipped }
        leftOut += stopped.map {
            SiteResult($0, .skipped, reason: "it is stopped. To start it: \(Remedy("start", $0.app))")
        }
        for (target, result, events) in outcomes {
            let site = target.site
            for case .message(let text) in events { notes.add(text, of: site.name, app: site.app) }
            for case .warning(let text) in events { warnings.add(text, of: site.name, app: site.app) }
            switch result {
            case .success(let entry): prepared.append(entry)
            case .failure(let error) where error.mayBeNodeFailure && !target.nodes.contains(where: \.isAlive):
                leftOut.append(SiteResult(site, .skipped, reason: StellarError(of: error).message))
            case .failure(let error): errors.append((site.name, site.app, error))
            }
        }
        for line in notes.lines { await progress(.message(line)) }
        for line in warnings.lines { await progress(.warning(line)) }
        try SiteMessages.check(errors, siteCount: outcomes.count)
    }

    // MARK: Running

    /// Builds and uploads each distinct image once, which changes no site. ``run(progress:)`` does this if you don't.
    public mutating func upload(progress: @escaping ClusterClient.ProgressHandler = { _ in }) async throws {
        guard id == nil else { return }
        guard questions.isEmpty else { throw DeployRefusal(questions: questions) }
        var built = SharedBuilds()
        for (index, entry) in prepared.enumerated() {
            let platforms = entry.target.nodes.compactMap(\.node.capacity?.platform)
            let platform = Dictionary(grouping: platforms) { $0 }.max {
                ($0.value.count, $0.key) < ($1.value.count, $1.key)
            }
            try await prepared[index].deployment.build(sharing: &built, platform: platform?.key, progress: progress)
        }
        // The sites mostly mount the same files. One sends them, and the others copy its images inside the cluster.
        if let first = prepared.firstIndex(where: \.deployment.uploads.hasContent) {
            try await prepared[first].deployment.sendUnbuiltImages(progress: progress)
            let pushed: [String: ImageReference] = prepared[first].deployment.uploads.pushedContent
            for index in prepared.indices { prepared[index].deployment.uploads.pushedContent = pushed }
        }
        let results = await prepared.mapConcurrently { entry -> Result<Prepared, any Error> in
            var entry = entry
            do {
                try await entry.deployment.sendUnbuiltImages { _ in }
                entry.plan = try await entry.deployment.plan()
                return .success(entry)
            } catch {
                return .failure(error)
            }
        }
        try Task.checkCancellation()
        prepared = try results.map { try $0.get() }
        id = resumedID ?? Self.newID(at: Date(), besides: Set(targets.compactMap(\.current?.site?.deploy)))
    }

    /// The ID of an earlier run of this deploy, which has reached some sites. Using it again keeps them one deploy.
    private var resumedID: String? {
        let finished = prepared.filter(\.hasRelease).compactMap(\.target.current?.site?.deploy)
        // A rollback must be able to tell a site's new version from the one that it replaces.
        let replaced = prepared.filter { !$0.hasRelease }.compactMap(\.target.current)
            .filter { $0.failure?.outcome != .stopped }.compactMap(\.site?.deploy)
        let newest = prepared.compactMap(\.target.current?.site?.deploy).max()
        return finished.max().flatMap { $0 == newest && !replaced.contains($0) ? $0 : nil }
    }

    /// The sites with a node that responds. Gossip alone can take minutes to notice that a metered link is down.
    private func onlineSites() async throws -> Set<String> {
        async let silent = client.usage().missingNodes.map(\.name)
        let (nodes, missing) = try await (client.nodes(), silent)
        let responding = nodes.filter { $0.isAlive && !missing.contains($0.node.id) }
        return Set(responding.compactMap { $0.node.labels[Site.nodeLabel] })
    }

    /// The time in UTC, such as `20270105-153012`, or the first later second that is not taken.
    private static func newID(at time: Date, besides taken: Set<String>) -> String {
        let digits = time.formatted(.iso8601).filter(\.isNumber)
        let id: String = "\(digits.prefix(8))-\(digits.dropFirst(8))"
        return taken.contains(id) ? newID(at: time + 1, besides: taken) : id
    }

    /// Deploys to one site, then to a quarter of the sites, then to the rest, and stops at the first failure.
    ///
    /// The first site must pass its watch before another begins. Later watches overlap the next wave, and this waits for them
    /// all. A site that is still updating, or whose last deploy failed, goes first, and offline sites go last.
    /// Cancelling the task does not cancel the updates that have begun. To finish an interrupted
    /// deploy, repeat it.
    ///
    /// - Returns: The outcome at each site, also if one has failed.
    /// - Throws: ``DeployRefusal`` if there are ``questions``, and the errors of ``upload(progress:)``.
    public func run(progress: @escaping ClusterClient.SiteProgress = { _ in }) async throws -> SitesResult {
        var uploaded = self
        try await uploaded.upload()
        let (entries, id) = (uploaded.prepared, uploaded.id ?? "")
        let ordered: [Prepared] = entries.sorted { ($0.rank(in: id), $0.name) < ($1.rank(in: id), $1.name) }
        let waves: SiteWaveDriver = SiteWaveDriver(ordered.map(\.name))
        var online: Set<String> = Set(targets.filter { $0.nodes.contains(where: \.isAlive) }.map(\.site.name))
        let results: [SiteResult] = await waves.run(entries, named: \.name) {
            // If the connection is lost, the next site reports that.
            online = (try? await onlineSites()) ?? online
            return online
        } update: { entry, isOnline in
            let result: SiteResult = await entry.run(as: id, isOnline: isOnline) { event in
                if case .progress(let site, let step) = event, entry.tests(id) { waves.record(step, at: site) }
                await progress(event)
            }
            return (result, entry.verdict(on: id, after: result))
        }
        let remaining: [String] = waves.remaining
        if !remaining.isEmpty { try Task.checkCancellation() }
        let failed = results.filter(\.outcome.isFailure).map(\.site)
        let reason = failed.isEmpty ? "the deploy stopped, because other sites went offline during their updates" : nil
        let skipped = entries.map(\.target.site).filter { remaining.contains($0.name) }
        return SitesResult(
            deploy: id,
            sites: results + leftOut + skipped.map { SiteResult($0, .skipped, reason: reason) }
        )
    }
}

extension NodeSummary {
    fileprivate var isAlive: Bool { status == .alive }
}

extension FileSelection {
    fileprivate init?(_ status: AppStatus) {
        var app = App(name: status.name)
        app.labels = status.labels
        self.init(of: app)
    }
}

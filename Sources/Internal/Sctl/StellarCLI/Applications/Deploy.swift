import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform

struct Deploy: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "deploy",
        abstract: "Deploy or update an app, and wait until it is ready.",
        usage: "sctl [global options] deploy [options] [<service> ...]",
        discussion: """
            Builds the images, and updates the app with a rolling update. If the new version fails, Stellar rolls back, or \
            stops if that is safer. The app remembers its files, so you need to name them only once.

            EXAMPLES:
              sctl deploy                        # Deploy this directory's project
              sctl deploy web                    # Only web and its dependencies
              sctl deploy --environment staging  # Deploy the app PROJECT-staging
              sctl deploy --environment production --promote staging
              sctl deploy --sites                # One app for each sites/NAME.env
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var input: AppInput
    @OptionGroup var sites: SitesOption
    @OptionGroup var up: UpOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var values: ValuesOption

    @Option(help: ArgumentHelp("Deploy the images that this environment is running.", valueName: "name"))
    var promote: String?

    @Flag(help: "Show every step, and repeat earlier advice.")
    var verbose = false

    @Flag(
        help: .hidden("Do not build images. Use the last pushed image, or pull it from the registry.")
    )
    var noBuild = false

    @Flag(
        help: .hidden("Build a service that has both 'image' and 'build', even if its registry has the image.")
    )
    var build = false

    @OptionGroup var answers: DeployAnswers

    @Option(
        defaultAsFlag: "all",
        parsing: .next,
        help: ArgumentHelp(
            "Update these services, separated by commas, to their tags' newest images.",
            valueName: "services"
        )
    )
    var pull: String?

    @Option(
        defaultAsFlag: "localhost",
        parsing: .next,
        help: ArgumentHelp(
            "Move the project's data and images from Docker first.",
            valueName: "user@host"
        )
    )
    var fromDocker: String?

    @Option(
        help: ArgumentHelp(
            "Deploy only if the app is at this version (see 'sctl history'), or with 0, if it is new. Scaling does not change the version.",
            valueName: "number",
            visibility: .hidden
        )
    )
    var ifVersion: Int?

    func validate() throws {
        guard fromDocker == nil || up.services.isEmpty else {
            throw ValidationError("--from-docker moves the whole project; leave out the service names")
        }
        guard promote == nil || fromDocker == nil && pull == nil && !build else {
            throw ValidationError("--promote chooses the images; leave out --build, --pull and --from-docker")
        }
    }

    func run() async throws { try await deploy(as: self) }

    /// Reads the files, and deploys their apps.
    func deploy(as variant: some DeployVariant) async throws {
        if let sites = LeadingOptions.current.sites {
            return try await withOneConnection { try await deploy(toSites: sites, with: $0) }
        }
        var options = try input.options(enabling: up.services, console: console)
        let drafts = options.drafts
        var command = self
        let apps = drafts.compactMap { try? $0.validated().app }
        command.globals.domains = apps.flatMap(\.domains)
        try await command.withOneConnection { client in
            var lookups = DeployLookups(client: client)
            if let builder, !dry.dryRun, promote == nil, apps.flatMap(\.services).contains(where: { $0.build != nil }) {
                lookups.expectBuilds(with: builder)
            }
            do {
                if drafts.first?.composeName != nil { try await lookups.addRememberedFiles(to: &options, in: ".") }
            } catch {
                // A mistake in the files is worth knowing even if the cluster is down.
                for project in try options.projects(console: console) {
                    _ = try Deployment(of: project, client: client, options: deployOptions) { _ in }
                }
                throw error
            }
            let docker = try fromDocker.map { try DockerHost($0) }
            if let docker, let draft = drafts.first { try docker.keepFiles(of: draft, in: &options) }
            try variant.chooseFiles(in: &options, given: drafts)
            // Validate all files before deploying any of them.
            let projects = try options.projects(console: console)
            do {
                if let docker, let project = projects.first {
                    try await command.move(project, from: docker, with: client, as: variant)
                } else {
                    try await command.deploy(projects, with: client, lookups: lookups, as: variant)
                }
            } catch {
                throw Failure(error, offeringFixesOf: projects) ?? error
            }
        }
    }

    /// Prepares all apps before it changes any.
    private func deploy(
        _ projects: [ComposeProject],
        with client: ClusterClient,
        lookups: DeployLookups,
        as variant: some DeployVariant
    ) async throws {
        let display: UploadProgress = makeDisplay()
        var deployments: [Deployment] = []
        for project in projects {
            deployments.append(try await variant.prepare(project, with: client, lookups: lookups, display: display))
        }
        if let open = deployments.flatMap(\.questions).nonEmpty, !dry.dryRun { throw DeployRefusal(questions: open) }
        for deployment in deployments { try await apply(deployment, as: variant, display: display) { _ in } }
        guard !dry.dryRun, globals.output != .json else { return }
        try await up.followLogs(of: deployments.flatMap(\.targets), with: client, console: console)
    }

    private func move(
        _ project: ComposeProject,
        from docker: DockerHost,
        with client: ClusterClient,
        as variant: some DeployVariant
    ) async throws {
        let display: UploadProgress = makeDisplay()
        let pending: DockerDeployment = try await variant.beginMove(of: project, with: client, display: display)
        try await DockerMove.perform(pending, from: docker, by: self, progress: display) { deployment, onFailure in
            try await apply(deployment, as: variant, display: display, onFailure: onFailure)
        }
    }

    /// Uploads and runs a prepared deploy. A dry run prints its plan instead.
    private func apply(
        _ deployment: Deployment,
        as variant: some DeployVariant,
        display: UploadProgress,
        onFailure: @escaping @Sendable (DeployError) -> Void
    ) async throws {
        guard !dry.dryRun else { return try await showPlan(of: deployment) }
        let uploaded: Deployment = try await display.upload(deployment) { try await $0.upload(progress: $1) }
        try await variant.show(deployOf: uploaded.name) { handler in
            do { return try await uploaded.run(progress: handler) } catch let error as DeployError {
                onFailure(error)
                throw error
            }
        }
    }

    func makeDisplay() -> UploadProgress {
        UploadProgress(console: console, mode: progress.progress, isBrief: !verbose && progress.progress != .plain)
    }

    /// In a log, a builder's output is shown only if it fails.
    private var builder: LocalBuilder? {
        let isWatched = progress.progress == .plain || progress.progress == .auto && console.terminalSize() != nil
        return noBuild ? nil : LocalBuilder(writesToStandardError: !globals.quiet && (verbose || isWatched))
    }

    var deployOptions: DeployOptions {
        var options = DeployOptions(builder: builder)
        up.apply(to: &options)
        options.expectedVersion = ifVersion
        options.backsUp = answers.backup
        options.alwaysBuilds = build
        options.pull = Set((pull ?? "").split(separator: ",").map(String.init))
        options.promotesFrom = promote
        options.showsValues = values.showValues
        options.repeatsAdvice = verbose || dry.dryRun
        options.acceptedRisks = Set(
            DeployRisk.Kind.allCases.filter { answers.yes && !$0.isExposure || input.allow.contains(.risk($0)) }
        )
        options.allowsEmptyVolumes = input.allow.contains(.emptyVolumes)
        options.givesEnvFileToBuilds = input.allow.contains(.envInBuild)
        options.onConflict = answers.onConflict
        options.untracked = Dictionary(answers.untracked) { $1 }
        if console.isInteractive, !dry.dryRun { options.prompts = TerminalPrompts(console: console) }
        let caches = environmentVariable("XDG_CACHE_HOME") ?? environmentVariable("HOME").map { "\($0)/.cache" }
        options.cacheDirectory = caches.map { "\($0)/stellar/seeds" }
        return options
    }

    private func showPlan(of deployment: Deployment) async throws {
        if !deployment.builds.isEmpty {
            console.note("A dry run does not build images. This plan uses the ones that were pushed last.")
        }
        if deployment.project?.secrets.isEmpty == false {
            console.note("A dry run does not upload secrets, so it assumes that their values are unchanged.")
        }
        for volume in try await deployment.volumesToRenew() { console.note("\(volume) would go to the trash.") }
        show(try await deployment.recentPlan())
    }
}

extension Deploy: DeployVariant {
    func chooseFiles(in options: inout ComposeProject.Options, given drafts: [AppDocument]) throws {
        // The files that the app remembers may have settled the question since the first reading.
        guard drafts.first?.compose?.impliedOverride != nil,
            let override = options.drafts.first?.compose?.impliedOverride
        else { return }
        try options.chooseOverride(override, console: console)
    }

    func prepare(
        _ project: ComposeProject,
        with client: ClusterClient,
        lookups: DeployLookups,
        display: UploadProgress
    ) async throws -> Deployment {
        try announce(project)
        return try await client.prepare(project, options: deployOptions, lookups: lookups, progress: display.show)
    }

    func beginMove(
        of project: ComposeProject,
        with client: ClusterClient,
        display: UploadProgress
    ) async throws -> DockerDeployment {
        try announce(project)
        return try await DockerDeployment(
            project,
            client: client,
            options: deployOptions,
            isReviewed: true,
            progress: display.show
        )
    }

    func show(deployOf app: String, _ run: @escaping Runner) async throws {
        try await follow(verbose ? progress.progress : progress.progress.brief, creating: app, printsResult: true, run)
    }

    private func announce(_ project: ComposeProject) throws {
        guard !dry.dryRun else { return }
        let files: String = project.document.fileNames.joined(separator: ", ")
        console.note(
            "Deploying \(project.app.name) to \(try globals.endpoint().clusterName) from \(files)".singleLine
        )
    }
}

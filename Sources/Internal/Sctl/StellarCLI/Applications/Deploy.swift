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

    @Flag(name: [.long, .customShort("y")], help: "Accept the risks that are not a lasting exposure.")
    var yes = false

    @Option(
        help: ArgumentHelp(
            "What to do if a mounted file has changed both here and in the cluster: keep the cluster's version, "
                + "overwrite it, or skip all local changes to that mount. (default: ask)",
            valueName: "keep|overwrite|skip",
            visibility: .hidden
        ),
        completion: .list(ConflictResolution.allCases.map(\.rawValue)),
        transform: {
            guard let choice = ConflictResolution(rawValue: $0) else {
                throw ValidationError("use keep, overwrite or skip")
            }
            return choice
        }
    )
    var onConflict: ConflictResolution?

    @Option(
        help: ArgumentHelp(
            "Whether to send the files of a writable mount that Git does not track: never, once or always, as in "
                + "./data=never. The cluster remembers the choice. A path inside a mount can be sent once. Can be repeated. (default: ask)",
            valueName: "path=choice",
            visibility: .hidden
        ),
        transform: { text in
            guard let sign = text.lastIndex(of: "="),
                let choice = UntrackedFiles(rawValue: String(text[sign...].dropFirst()))
            else {
                throw ValidationError("name the mount and never, once or always, as in ./data=never")
            }
            return (String(text[..<sign]), choice)
        }
    )
    var untracked: [(String, UntrackedFiles)] = []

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

    @Flag(
        inversion: .prefixedNo,
        help: .hidden(
            "Back up the app first, for 'sctl rollback --with-data'. (default: if backups are on and a service with "
                + "a volume gets a new image; see the backup guide)"
        )
    )
    var backup: Bool?

    func validate() throws {
        guard fromDocker == nil || up.services.isEmpty else {
            throw ValidationError("--from-docker moves the whole project; leave out the service names")
        }
        guard promote == nil || fromDocker == nil && pull == nil && !build else {
            throw ValidationError("--promote chooses the images; leave out --build, --pull and --from-docker")
        }
    }

    func run() async throws { try await deploy(likeOriginal: false) }

    /// - Parameter likeOriginal: whether to behave like the original `apps create`, which asks no questions and does not watch the
    ///   replicas of a new app.
    func deploy(likeOriginal: Bool) async throws {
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
                    _ = try Deployment(
                        unprepared: project,
                        client: client,
                        options: deployOptions
                    ) { _ in }
                }
                throw error
            }
            let docker = try fromDocker.map { try DockerHost($0) }
            if let docker, let draft = drafts.first { try docker.keepFiles(of: draft, in: &options) }
            if drafts.first?.compose?.impliedOverride != nil, !likeOriginal,
                let override = options.drafts.first?.compose?.impliedOverride
            {
                try options.chooseOverride(override, console: console)
            }
            // Validate all files before deploying any of them.
            let projects = try options.projects(console: console)
            do {
                try await command.deploy(
                    projects,
                    with: client,
                    lookups: lookups,
                    from: docker,
                    likeOriginal: likeOriginal
                )
            } catch {
                throw Failure(error, offeringFixesOf: projects) ?? error
            }
        }
    }

    private func deploy(
        _ projects: [ComposeProject],
        with client: ClusterClient,
        lookups: DeployLookups,
        from docker: DockerHost?,
        likeOriginal: Bool
    ) async throws {
        let isBrief = !verbose && progress.progress != .plain
        let display = UploadProgress(console: console, mode: progress.progress, isBrief: isBrief)
        func run(_ deployment: Deployment, onFailure: @escaping @Sendable (DeployError) -> Void) async throws {
            guard !dry.dryRun else { return try await showPlan(of: deployment) }
            var deployment = deployment
            try await deployment.upload(showing: display)
            try await follow(
                verbose || likeOriginal ? progress.progress : progress.progress.brief,
                creating: deployment.name,
                printsResult: !likeOriginal
            ) {
                [deployment] in
                do { return try await deployment.run(progress: $0) } catch let error as DeployError {
                    onFailure(error)
                    throw error
                }
            }
            if likeOriginal { try await reportApp(deployment.name) }
        }
        var deployments: [Deployment] = []
        for project in projects {
            if !dry.dryRun, !likeOriginal {
                let files = project.document.fileNames.joined(separator: ", ")
                console.note(
                    "Deploying \(project.app.name) to \(try globals.endpoint().clusterName) from \(files)".singleLine
                )
            }
            var options = deployOptions
            options.isOriginalCreate = likeOriginal
            if let docker {
                let deployment = try Deployment(
                    unprepared: project,
                    client: client,
                    options: options,
                    progress: display.show
                )
                return try await DockerMove.perform(
                    deployment,
                    from: docker,
                    by: self,
                    progress: display,
                    deploy: run
                )
            }
            deployments.append(
                try await client.prepare(project, options: options, lookups: lookups, progress: display.show)
            )
        }
        if let open = deployments.flatMap(\.questions).nonEmpty, !dry.dryRun { throw DeployRefusal(questions: open) }
        for deployment in deployments { try await run(deployment) { _ in } }
        guard !dry.dryRun, globals.output != .json else { return }
        try await up.followLogs(of: deployments.flatMap(\.targets), with: client, console: console)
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
        options.backsUp = backup
        options.alwaysBuilds = build
        options.pull = Set((pull ?? "").split(separator: ",").map(String.init))
        options.promotesFrom = promote
        options.showsValues = values.showValues
        options.repeatsAdvice = verbose || dry.dryRun
        options.acceptedRisks = Set(
            DeployRisk.Kind.allCases.filter { yes && !$0.isExposure || input.allow.contains(.risk($0)) }
        )
        options.allowsEmptyVolumes = input.allow.contains(.emptyVolumes)
        options.onConflict = onConflict
        options.untracked = Dictionary(untracked) { $1 }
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
        show(try await deployment.plan())
    }
}

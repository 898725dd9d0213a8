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
        usage: "sctl [global options] deploy [--file <path> ...] [options] [<service> ...]",
        discussion: """
            Checks the file, builds any images, and deploys the app. Changes to a running app are applied as a \
            rolling update. If the new version does not become ready, Stellar rolls back, or stops the deploy if a \
            rollback would put data or a working service at risk. Ctrl-C does not cancel the deploy, but \
            'sctl rollback' does.

            If a replica does not become ready, sctl prints the reason and its last 20 log lines, and exits with \
            \(SctlExit.notRunning.rawValue). The same happens if one of the app's URLs stops working. If a changed \
            service has no replica on a reachable node, sctl exits with \(SctlExit.waitingForNode.rawValue), and the \
            deploy continues when the node is back.

            New replicas must keep working for five seconds. sctl asks first if the app was deployed from other files, \
            if a new profile adds services, if the app gains control of its node, \
            or if it would lose a host name, a service with data or all services. \
            'sctl apps create' skips these questions, and the five seconds on a first deploy.

            'sctl up' also starts stopped services, and then follows the logs unless you add -d.

            EXAMPLES:
              sctl deploy               # Deploy compose.yaml from this directory
              sctl deploy -f shop.yaml  # Deploy a compose file or an app file
              sctl deploy web           # Deploy only web and its dependencies
              sctl deploy --dry-run     # Show what would change
              sctl deploy --pull db     # Also update db to its tag's newest image
              sctl deploy --from-docker # Move the project's data from Docker first
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var input: AppInput
    @OptionGroup var up: UpOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var volumes: EmptyVolumesOption

    @Flag(help: "Do not build images. Use the last pushed image, or pull it from the registry.")
    var noBuild = false

    @Flag(help: "Build a service that has both 'image' and 'build', even if its registry has the image.")
    var build = false

    @Flag(help: "Do not ask before a build that an old Buildah or Podman may let reach all of your files.")
    var trustBuilds = false

    @Flag(
        name: [.long, .customShort("y")],
        help: ArgumentHelp(
            "Do not ask before switching to other files, removing a host name, service or read-only content, "
                + "adding privileges, uploading over 1 GB, or stopping a Docker project."
        )
    )
    var yes = false

    @Option(
        help: ArgumentHelp(
            "What to do if a mounted file has changed both here and in the cluster: keep the cluster's version, "
                + "overwrite it, or skip all local changes to that mount. (default: ask)",
            valueName: "keep|overwrite|skip"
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
            valueName: "path=choice"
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
            "Update these services, separated by commas, to the images that their tags name now. Otherwise the services "
                + "of a compose file keep their images.",
            valueName: "services"
        )
    )
    var pull: String?

    @Option(
        defaultAsFlag: "localhost",
        parsing: .next,
        help: ArgumentHelp(
            "Copy the project's data and images from Docker, stop it there, and then deploy. Needs the admin role.",
            valueName: "user@host"
        )
    )
    var fromDocker: String?

    @Flag(help: "With --from-docker, do not ask if your files differ from what Docker runs.")
    var allowDifferences = false

    @Option(
        help: ArgumentHelp(
            "Deploy only if the app is at this version (see 'sctl history'), or with 0, if it is new. Scaling does not change the version.",
            valueName: "number"
        )
    )
    var ifVersion: Int?

    @Flag(
        inversion: .prefixedNo,
        help: ArgumentHelp(
            "Back up the app first, for 'sctl rollback --with-data'. (default: if backups are on and a service with "
                + "a volume gets a new image from a registry)"
        )
    )
    var backup: Bool?

    func validate() throws {
        guard fromDocker == nil || up.services.isEmpty else {
            throw ValidationError("--from-docker moves the whole project; leave out the service names")
        }
    }

    func run() async throws { try await deploy(likeOriginal: false) }

    /// - Parameter likeOriginal: whether to behave like the original `apps create`, which asks no questions and does not watch the
    ///   replicas of a new app.
    func deploy(likeOriginal: Bool) async throws {
        // Validate all files before deploying any of them.
        let projects = try input.projects(enabling: up.services, console: console)
        var command = self
        command.globals.domains = projects.flatMap(\.app.domains)
        do {
            try await command.withOneConnection {
                try await command.deploy(projects, with: $0, likeOriginal: likeOriginal)
            }
        } catch {
            throw Failure(error, offeringFixesOf: projects) ?? error
        }
    }

    private func deploy(_ projects: [ComposeProject], with client: ClusterClient, likeOriginal: Bool) async throws {
        let counter = ByteCounter(console: console, mode: progress.progress)
        defer { counter.finish() }
        let report: ClusterClient.ProgressHandler = { [console] event in
            switch event {
            case .message(let text): console.note(text.singleLine)
            case .warning(let text): console.warn(text)
            case .upload(let source, let sent, let total): counter.show("Uploading \(source)", sent, of: total)
            case .status, .pull: break
            }
        }
        func run(_ deployment: Deployment) async throws {
            guard !dry.dryRun else { return try await showPlan(of: deployment) }
            var deployment = deployment
            try await deployment.upload(progress: report)
            counter.finish()
            try await follow(progress.progress, creating: deployment.name, printsResult: !likeOriginal) {
                [deployment] in
                try await deployment.run(progress: $0)
            }
            if likeOriginal { try await reportApp(deployment.name) }
        }
        let tags = TemporaryTags()
        defer { tags.waitForRemoval() }
        var deployments: [Deployment] = []
        for project in projects {
            if !dry.dryRun, !likeOriginal {
                console.note(
                    "Deploying \(project.app.name) to \(try globals.endpoint()) with \(project.recordedOptions)"
                        .singleLine
                )
            }
            var options = options(for: project.app.name, client: client, tags: tags)
            options.isOriginalCreate = likeOriginal
            if let fromDocker {
                let deployment = try Deployment(
                    of: project.spec,
                    in: project,
                    client: client,
                    options: options,
                    progress: report
                )
                return try await DockerMove.perform(
                    deployment,
                    from: fromDocker,
                    by: self,
                    progress: report,
                    deploy: run
                )
            }
            deployments.append(try await client.prepare(project, options: options, progress: report))
        }
        if let open = deployments.flatMap(\.questions).nonEmpty, !dry.dryRun { throw DeployRefusal(questions: open) }
        for deployment in deployments { try await run(deployment) }
        guard !dry.dryRun, globals.output != .json else { return }
        try await up.followLogs(of: deployments.flatMap(\.targets), with: client, console: console)
    }

    private func options(for app: String, client: ClusterClient, tags: TemporaryTags) -> DeployOptions {
        var options = DeployOptions()
        up.apply(to: &options)
        options.expectedVersion = ifVersion
        options.backsUp = backup
        options.alwaysBuilds = build
        let pusher = ImagePusher(
            client: client,
            app: app,
            console: console,
            progress: progress.progress,
            isQuiet: globals.quiet,
            trustsBuilds: trustBuilds
        )
        options.builds = noBuild ? .skip : .using { try await pusher.buildAndPush($0, platform: $1, tags: tags) }
        options.pull = Set((pull ?? "").split(separator: ",").map(String.init))
        options.acceptedRisks = yes ? Set(DeployRisk.Kind.allCases) : []
        options.allowsEmptyVolumes = volumes.allowEmptyVolumes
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

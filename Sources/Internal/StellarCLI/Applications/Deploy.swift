import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf

struct Deploy: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "deploy",
        abstract: "Deploy or update an app, and wait until it is ready.",
        usage: "sctl [global options] deploy [--file <path> ...] [options]",
        discussion: """
            Checks the file, builds any images, and deploys the app. Changes to a running app are applied as a \
            rolling update. If the new version does not become ready, Stellar rolls back, unless a new image may have \
            migrated the app's data. Ctrl-C does not cancel the deploy.

            If a replica does not become ready, sctl prints the reason and its last 20 log lines, and exits with \
            \(SctlExit.notRunning.rawValue). The same happens if one of the app's URLs stops working. If a changed \
            service has no replica on a reachable node, sctl exits with \(SctlExit.waitingForNode.rawValue), and the \
            deploy continues when the node is back.

            New replicas must keep working for five seconds. sctl asks first if the app was deployed from other files, \
            if a new profile adds services, or if it would lose a host name, a service with data or all services. \
            'sctl apps create' skips these questions, and the five seconds on a first deploy.

            EXAMPLES:
              sctl deploy               # Deploy compose.yaml from this directory
              sctl deploy -f shop.yaml  # Deploy a compose file or an app file
              sctl deploy --dry-run     # Show what would change
              sctl deploy --pull db     # Also update db to its tag's newest image
              sctl deploy --from-docker # Move the project's data from Docker first
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var input: AppInput
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var waiting: WaitOption
    @OptionGroup var volumes: EmptyVolumesOption

    @Flag(help: "Do not build images. Use the last pushed image, or pull it from the registry.")
    var noBuild = false

    @Flag(
        name: [.long, .customShort("y")],
        help: ArgumentHelp(
            "Do not ask before switching to other files, removing a host name, service or read-only content, "
                + "uploading over 1 GB, or stopping a Docker project."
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
            "Copy the project's volumes and directories from Docker, stop it there, and then deploy. Needs the admin role.",
            valueName: "user@host"
        )
    )
    var fromDocker: String?

    func run() async throws { try await deploy(likeOriginal: false) }

    /// - Parameter likeOriginal: whether to behave like the original `apps create`, which asks no questions and does not watch the
    ///   replicas of a new app.
    func deploy(likeOriginal: Bool) async throws {
        // Validate all files before deploying any of them.
        let projects = try input.projects(console: console)
        var command = self
        command.globals.domains = projects.flatMap(\.app.domains)
        try await command.deploy(projects, likeOriginal: likeOriginal)
    }

    private func deploy(_ projects: [ComposeProject], likeOriginal: Bool) async throws {
        let requests = try projects.map { try request(for: $0, likeOriginal: likeOriginal) }
        for (request, _) in requests where !likeOriginal { try await confirm(AppSpec(request: request)) }
        for (var project, (var request, builds)) in zip(projects, requests) {
            let content = try await readContent(of: &project, into: &request)
            // A move checks the volumes itself. They do not exist when it plans, and those of images look unused later.
            request.allowEmptyVolumes = volumes.allowEmptyVolumes || fromDocker != nil
            request.watchStartup = !likeOriginal
            var move: DockerMove?
            if let fromDocker { move = try await DockerMove(project, request, from: fromDocker, by: self) }
            let seeds = try await readSeeds(of: project, into: &request, moving: move, adopting: move?.volumeIDs ?? [])
            if !builds.isEmpty, dry.dryRun {
                console.note("A dry run does not build images. This plan uses the ones that were pushed last.")
            } else if !builds.isEmpty {
                // A build can take minutes, so find missing secrets and other mistakes first.
                _ = try await plan(.with { $0.create = request })
                try await buildAndPush(builds, app: request.name, progress: progress.progress)
            }
            if !content.isEmpty, !dry.dryRun {
                request = try await uploading { [request] client, progress in
                    var request = request
                    try await content.upload(for: &request, client, progress: progress)
                    return request
                }
            }
            guard let move, !dry.dryRun else {
                try await create(request, with: seeds, printsResult: !likeOriginal)
                continue
            }
            try move.adjust(&request)
            try await move.run {
                // The old containers may have written to the project's directories until they stopped.
                let seeds = try await readSeeds(of: project, into: &request, moving: move, adopting: move.localVolumes)
                try await create(request, with: seeds, printsResult: !likeOriginal)
            }
        }
    }

    private func request(
        for project: ComposeProject,
        likeOriginal: Bool
    ) throws -> (ApplicationCreateRequest, [ServiceBuilds.Build]) {
        var (request, builds) = try project.request(buildsImages: !noBuild, recordsOptions: !likeOriginal)
        let services = project.app.services.map(\.name)
        for word in (pull ?? "").split(separator: ",").map(String.init) {
            let name = project.document.composeName.map { ComposeNames(project: $0).service(word) } ?? word
            // Docker Compose spells it `--pull always`.
            guard services.contains(name) || ["all", "always"].contains(word) else {
                throw Failure(
                    "--pull: \(request.name) has no service \(quoted(word)); use one of: \(services.joined(separator: ", "))"
                )
            }
            request.pull += services.contains(name) ? [name] : services
        }
        return (request, builds)
    }

    private var cacheDirectory: String? {
        (environmentVariable("XDG_CACHE_HOME") ?? environmentVariable("HOME").map { "\($0)/.cache" }).map {
            "\($0)/stellar/seeds"
        }
    }

    /// Reads the project's read-only mounts, and puts their versions into the request.
    private func readContent(
        of project: inout ComposeProject,
        into request: inout ApplicationCreateRequest
    ) async throws -> ProjectContent {
        guard ProjectContent.isNeeded(for: project) else { return ProjectContent() }
        project.app = try App(request: request)
        var prompts = DeployPrompts(for: self)
        let content = try await withClient(limit: nil) {
            try await ProjectContent(
                preparing: &project,
                $0,
                fromDocker: fromDocker != nil,
                cacheDirectory: cacheDirectory,
                prompts: &prompts
            )
        }
        try prompts.finish()
        try request.changeApp { $0 = project.app }
        return content
    }

    /// Compares the project's mounted files with their volumes, and puts their versions into the request.
    private func readSeeds(
        of project: ComposeProject,
        into request: inout ApplicationCreateRequest,
        moving move: DockerMove?,
        adopting: Set<VolumeID>
    ) async throws -> VolumeSeeds {
        var seeds = try VolumeSeeds(project, untracked: Dictionary(untracked) { $1 }, cacheDirectory: cacheDirectory)
        guard !seeds.isEmpty else { return seeds }
        var prompts = DeployPrompts(for: self)
        try await withClient(limit: nil) {
            try await seeds.compare($0, fromDocker: move?.volumeIDs ?? [], adopting: adopting, prompts: &prompts)
        }
        try prompts.finish()
        try request.changeApp { $0 = seeds.applied(to: $0) }
        return seeds
    }

    private func uploading<Result: Sendable>(
        _ body: (APIClient, VolumeSeeds.Progress) async throws -> Result
    ) async throws -> Result {
        let counter = ByteCounter(console: console, mode: progress.progress)
        defer { counter.finish() }
        return try await withClient(limit: nil) { client in
            try await body(client) { counter.show("Uploading \($0)", $1, of: $2) }
        }
    }

    /// Says what is deployed where, and asks before a change that is often a mistake.
    private func confirm(_ spec: AppSpec) async throws {
        let app = spec.app
        let options = app.labels[DeployWarnings.optionsLabel] ?? ""
        if !dry.dryRun { console.note("Deploying \(app.name) to \(try globals.endpoint()) with \(options)".singleLine) }
        guard !yes else { return }
        let warnings: [String] = try await withClient { client in
            guard let old = try await client.deployedApp(app.name) else { return [] }
            let removesService = old.services.contains { app.service(named: $0.name) == nil }
            let volumes = removesService ? try await client.volumeSummaries(of: app.name).map(\.id) : []
            return DeployWarnings.all(replacing: old, with: spec, volumes: volumes)
        }
        var prompts = DeployPrompts(for: self)
        try prompts.confirm(warnings)
        try prompts.finish()
    }

    private func create(_ request: ApplicationCreateRequest, with seeds: VolumeSeeds, printsResult: Bool) async throws {
        if dry.dryRun { return try await showPlan(.with { $0.create = request }) }
        if !seeds.isEmpty { try await uploading { try await seeds.upload(for: request, $0, progress: $1) } }
        try await follow(progress.progress, creating: request.name, printsResult: printsResult) { client, report in
            do {
                try await client.application.create(request, progress: report)
            } catch let error as RPCError where error.code == .unimplemented {
                // The original Go daemon has no streaming create, and understands only its own request format.
                try await client.application.create(ApplicationCreateRequest(inOriginalFormat: App(request: request)))
            }
        }
        try await wait(waiting)
        if !printsResult { try await reportApp(request.name) }
    }
}

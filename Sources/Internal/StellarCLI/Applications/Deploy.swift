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
            rolling update. By default, Stellar rolls back if the new version does not become ready. Ctrl-C does not \
            cancel the deploy.

            If a replica does not become ready, sctl prints the reason and its last 20 log lines, and exits with \
            \(SctlExit.notRunning.rawValue). The same happens if one of the app's URLs stops working. If a changed \
            service has no replica on a reachable node, sctl exits with \(SctlExit.waitingForNode.rawValue), and the \
            deploy continues when the node is back.

            New replicas must keep working for five seconds. sctl asks first if the app was deployed from other files, \
            if a new profile adds services, or if it would lose a host name. 'sctl apps create' never asks, and skips \
            the five seconds on a first deploy.

            EXAMPLES:
              sctl deploy               # Deploy compose.yaml from this directory
              sctl deploy -f shop.yaml  # Deploy a compose file or an app file
              sctl deploy --dry-run     # Show what would change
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
        help: "Do not ask before switching to other files, removing a host name, or stopping a Docker project."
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
        let requests = try projects.map { try $0.request(buildsImages: !noBuild, recordsOptions: !likeOriginal) }
        for (request, _) in requests where !likeOriginal { try await confirm(AppSpec(request: request)) }
        for (project, (var request, builds)) in zip(projects, requests) {
            // A move checks the volumes itself. They do not exist when it plans, and those of images look unused later.
            request.allowEmptyVolumes = volumes.allowEmptyVolumes || fromDocker != nil
            request.watchStartup = !likeOriginal
            var move: DockerMove?
            if let fromDocker { move = try await DockerMove(project, request, from: fromDocker, by: self) }
            let seeds = try await readSeeds(of: project, into: &request, imported: move?.volumeIDs ?? [])
            if !builds.isEmpty, dry.dryRun {
                console.note("A dry run does not build images. This plan uses the ones that were pushed last.")
            } else if !builds.isEmpty {
                // A build can take minutes, so find missing secrets and other mistakes first.
                _ = try await plan(.with { $0.create = request })
                try await buildAndPush(builds, app: request.name, progress: progress.progress)
            }
            guard let move, !dry.dryRun else {
                try await create(request, with: seeds, printsResult: !likeOriginal)
                continue
            }
            try move.adjust(&request)
            try await move.run {
                // The old containers may have written to the project's directories until they stopped.
                let seeds = try await readSeeds(of: project, into: &request, imported: move.localVolumes)
                try await create(request, with: seeds, printsResult: !likeOriginal)
            }
        }
    }

    /// Compares the project's mounted files with their volumes, and puts their versions into the request.
    private func readSeeds(
        of project: ComposeProject,
        into request: inout ApplicationCreateRequest,
        imported: Set<VolumeID>
    ) async throws -> VolumeSeeds {
        let cache = environmentVariable("XDG_CACHE_HOME") ?? environmentVariable("HOME").map { "\($0)/.cache" }
        var seeds = try VolumeSeeds(project, cacheDirectory: cache.map { "\($0)/stellar/seeds" })
        guard !seeds.isEmpty else { return seeds }
        try await withClient(limit: nil) {
            try await seeds.compare($0, imported: imported, note: { console.note($0.singleLine) }, resolve: resolve)
        }
        try request.changeApp { $0 = seeds.applied(to: $0) }
        return seeds
    }

    private func resolve(conflictsIn source: String, _ conflicts: [String]) throws -> ConflictResolution {
        if onConflict != nil || console.isInteractive || dry.dryRun {
            for conflict in conflicts { console.warn(conflict) }
            if let onConflict { return onConflict }
            if dry.dryRun || console.confirm("Leave all of \(source.singleLine) as it is in the cluster?") {
                return .skip
            }
            if console.confirm("Keep only these files as they are, and deploy the other local changes?") {
                return .keep
            }
            if console.confirm("Make these files in the cluster match the local ones?") { return .overwrite }
        }
        throw Failure(
            conflicts.map(\.singleLine),
            status: .conflict,
            notes: [
                "Nothing was deployed. To look at the cluster's version, use sctl cp. Then add one of these:",
                "  --on-conflict keep       keeps the cluster's version of these files",
                "  --on-conflict overwrite  makes these files match the local ones",
                "  --on-conflict skip       ignores all local changes to \(source.singleLine)",
            ]
        )
    }

    /// Says what is deployed where, and asks before a change that is often a mistake.
    private func confirm(_ spec: AppSpec) async throws {
        let app = spec.app
        let options = app.labels[DeployWarnings.optionsLabel] ?? ""
        if !dry.dryRun { console.note("Deploying \(app.name) to \(try globals.endpoint()) with \(options)".singleLine) }
        guard !yes else { return }
        let warnings =
            try await withClient { try await $0.deployedApp(app.name) }.map {
                DeployWarnings.all(replacing: $0, with: spec)
            } ?? []
        guard !warnings.isEmpty else { return }
        guard console.isInteractive || dry.dryRun else {
            throw Failure(warnings, status: .conflict, notes: ["Nothing was deployed. To deploy anyway, add --yes."])
        }
        for warning in warnings { console.warn(warning) }
        guard dry.dryRun || console.confirm("Deploy anyway?") else {
            throw Failure("nothing was deployed", status: .conflict)
        }
    }

    private func create(_ request: ApplicationCreateRequest, with seeds: VolumeSeeds, printsResult: Bool) async throws {
        if dry.dryRun { return try await showPlan(.with { $0.create = request }) }
        if !seeds.isEmpty {
            let counter = ByteCounter(console: console, mode: progress.progress)
            defer { counter.finish() }
            try await withClient(limit: nil) {
                try await seeds.upload(for: request, $0) { counter.show("Uploading \($0)", $1, of: $2) }
            }
        }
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

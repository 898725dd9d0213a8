import ArgumentParser
import StellarAPI
import StellarClient
import StellarCompose
import StellarCore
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

            New replicas must keep working for five seconds. sctl asks first if the app was deployed from other files \
            or profiles, or if it would lose a host name. 'sctl apps create' never asks, and skips the five seconds \
            on a first deploy.

            EXAMPLES:
              sctl deploy               # Deploy compose.yaml from this directory
              sctl deploy -f shop.yaml  # Deploy a compose file or an app file
              sctl deploy --dry-run     # Show what would change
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
        help: "Do not ask before switching to other files or removing a host name."
    )
    var yes = false

    func run() async throws { try await deploy(likeOriginal: false) }

    /// - Parameter likeOriginal: whether to behave like the original `apps create`, which asks no questions and does not watch the
    ///   replicas of a new app.
    func deploy(likeOriginal: Bool) async throws {
        // Validate all files before deploying any of them.
        let requests = try await input.projects(console: console, volumes: volumeNames).map {
            try $0.request(buildsImages: !noBuild, recordsOptions: !likeOriginal)
        }
        for (request, _) in requests where !likeOriginal { try await confirm(App(request: request)) }
        for (var request, builds) in requests {
            request.allowEmptyVolumes = volumes.allowEmptyVolumes
            request.watchStartup = !likeOriginal
            if !builds.isEmpty, dry.dryRun {
                console.note("A dry run does not build images. This plan uses the ones that were pushed last.")
            } else if !builds.isEmpty {
                // A build can take minutes, so find missing secrets and other mistakes first.
                _ = try await plan(.with { $0.create = request })
                try await buildAndPush(builds, app: request.name, progress: progress.progress)
            }
            try await create(request, printsResult: !likeOriginal)
        }
    }

    /// Says what is deployed where, and asks before a change that is often a mistake.
    private func confirm(_ app: App) async throws {
        let options = app.labels[DeployWarnings.optionsLabel] ?? ""
        if !dry.dryRun { console.note("Deploying \(app.name) to \(try globals.endpoint()) with \(options)".singleLine) }
        guard !yes else { return }
        let warnings = try await deployedApp(app.name).map { DeployWarnings.all(replacing: $0, with: app) } ?? []
        guard !warnings.isEmpty else { return }
        guard console.isInteractive || dry.dryRun else {
            throw Failure(warnings, status: .conflict, notes: ["Nothing was deployed. To deploy anyway, add --yes."])
        }
        for warning in warnings { console.warn(warning) }
        guard dry.dryRun || console.confirm("Deploy anyway?") else {
            throw Failure("nothing was deployed", status: .conflict)
        }
    }

    private func deployedApp(_ name: String) async throws -> App? {
        do {
            let definition = try await withClient { try await $0.application.get(name) }.definition
            return definition.decodedSpec
        } catch let error as RPCError where error.code == .notFound {
            return nil
        }
    }

    private func volumeNames(of app: String) async throws -> Set<String> {
        Set(try await withClient { try await $0.volumeSummaries(of: app) }.map(\.id.name))
    }

    private func create(_ request: ApplicationCreateRequest, printsResult: Bool) async throws {
        if dry.dryRun { return try await showPlan(.with { $0.create = request }) }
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

import ArgumentParser
import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

struct ApplicationsCreate: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "create",
        abstract: "Deploy or update an app, and wait until it is ready.",
        usage: "sctl [global options] applications create [--file <path> ...] [options]",
        discussion: """
            sctl checks the file first and reports all errors at once. Progress goes to stderr. If a replica does not become \
            ready, sctl prints the reason and the last 20 lines of its output, and the exit code is \
            \(SctlExit.notRunning.rawValue). It is the same if a URL does not work, or if a service has no replica on a reachable node.

              sctl deploy                  deploy compose.yaml from this directory
              sctl deploy -f shop.yaml     deploy a compose file or an app file
              sctl deploy --dry-run        show what would change
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var input: AppInput
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption
    @OptionGroup var waiting: WaitOption
    @OptionGroup var volumes: EmptyVolumesOption

    @Flag(help: "Do not build images. Use the last pushed ones, or else the registry's.")
    var noBuild = false

    func run() async throws { try await deploy(watchesStartup: false) }

    /// - Parameter watchesStartup: whether to wait five seconds for new replicas that have no check. The original `apps create`
    ///   does not.
    func deploy(watchesStartup: Bool) async throws {
        // Validate all files before deploying any of them.
        let requests = try await input.documents(console: console, volumes: volumeNames).map {
            try $0.request(console: console, buildsImages: !noBuild)
        }
        for (var request, builds) in requests {
            if !dry.dryRun {
                try await buildAndPush(builds, app: request.name, progress: progress.progress)
            } else if !builds.isEmpty {
                console.note("A dry run builds no images, so the plan does not show changes to their content.")
            }
            request.allowEmptyVolumes = volumes.allowEmptyVolumes
            request.watchStartup = watchesStartup
            try await create(request)
        }
    }

    private func volumeNames(of app: String) async throws -> Set<String> {
        let listed = try await withClient { try await $0.volumes.list(.with { $0.names = [app] }) }
        return Set(listed.volumes.compactMap { VolumeID($0.id)?.name })
    }

    private func create(_ request: ApplicationCreateRequest) async throws {
        if dry.dryRun { return try await showPlan(.with { $0.create = request }) }
        try await follow(progress.progress, creating: request.name) { client, report in
            do {
                try await client.application.create(request, progress: report)
            } catch let error as RPCError where error.code == .unimplemented {
                // The original Go daemon has no streaming create, and understands only its own request format.
                try await client.application.create(ApplicationCreateRequest(inOriginalFormat: App(request: request)))
            }
        }
        try await wait(waiting)
        try await reportApp(request.name)
    }
}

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
            Checks the file, builds any images, and deploys the app. Changes to a running app are applied as a \
            rolling update. By default, Stellar rolls back if the new version does not become ready. Ctrl-C does not \
            cancel the deploy.

            If a replica does not become ready, sctl prints the reason and its last 20 log lines, and exits with \
            \(SctlExit.notRunning.rawValue). It uses the same exit code if a service has no replica on a reachable \
            node, or if one of the app's URLs times out or returns a server error. A failed URL check does not cause \
            a rollback.

            A new replica without a health check or TCP port is ready after five seconds. 'sctl apps create' skips \
            this wait on a first deploy.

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
                console.note("A dry run does not build images. This plan uses the ones that were pushed last.")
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

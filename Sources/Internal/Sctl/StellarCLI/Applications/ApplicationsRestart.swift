import ArgumentParser
import StellarAPI
import StellarClient
import StellarRPC

struct ApplicationsRestart: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "restart",
        abstract: "Restart an app, a service or a replica.",
        usage: "sctl [global options] applications restart [<name> ...] [--progress <mode>]",
        discussion: """
            If a service has several replicas, at most half restart at a time. If one fails to start, the remaining \
            replicas are left running. Replicas on unreachable nodes are skipped. This command also starts replicas \
            that have completed or have failed too often.

            EXAMPLES:
              sctl restart shop      # Restart all services of an app
              sctl restart shop.web  # Restart one service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption

    @Argument(help: .selection, completion: NameCompletion.replicas) var names: [String] = []

    @Flag(help: .noDeps) var noDeps = false

    func run(with client: ClusterClient) async throws {
        let targets = try await resolver(project).targets(names, for: .change)
        for name in try await inStartOrder(targets) {
            try await follow(progress.progress) { try await client.restart(name, progress: $0) }
        }
        try await reportApps(targets)
    }
}

import ArgumentParser
import StellarAPI
import StellarClient
import StellarRPC
import SwiftProtobuf

struct ApplicationsDelete: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Remove an app, a service or a replica.",
        usage: "sctl [global options] applications delete [<name> ...] [--dry-run] [--progress <mode>]",
        discussion: """
            Each container gets its image's stop signal (SIGTERM by default), and SIGKILL after the grace period. \
            Volumes and secrets are kept. Replicas on an unreachable node are removed when the node comes back. \
            A removed service stays removed until a deploy that has it succeeds.

            EXAMPLES:
              sctl rm shop        # Remove the whole app
              sctl rm shop.web.2  # Remove one replica, which scales the service down
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var progress: ProgressOption
    @OptionGroup var dry: DryRunOption

    @Argument(
        help: ArgumentHelp("The app, service or replica: APP, APP.SERVICE or APP.SERVICE.REPLICA.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var names: [String] = []

    @Flag(name: .shortAndLong, help: "Do not ask. sctl asks unless you give full names.")
    var yes = false

    func run(with client: ClusterClient) async throws {
        let resolver = try resolver(project)
        let targets = try await resolver.targets(names, for: .destroy)
        if dry.dryRun {
            for name in targets { show(try await client.plan(deleting: name)) }
            return
        }
        // Ask even with -p, because Compose's rm leaves running containers alone.
        if !targets.allSatisfy(names.contains) { try resolver.confirm("Remove", targets, yes: yes) }
        // An app that cannot be read must still be removable.
        for name in (try? await inStartOrder(targets).reversed()) ?? targets {
            try await follow(progress.progress) { try await client.delete(name, progress: $0) }
            report(name, "deleted")
        }
    }
}

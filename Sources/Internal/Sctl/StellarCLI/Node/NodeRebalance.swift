import ArgumentParser
import StellarAPI
import StellarClient

struct NodeRebalance: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rebalance",
        abstract: "Balance apps and replicas across the nodes.",
        usage: "sctl [global options] node rebalance [<name>] [--dry-run]",
        discussion: """
            Replicas do not move automatically when a node joins or is uncordoned. This command starts the moves and \
            returns without waiting for them. Use 'sctl why' to follow their progress.

            An app's single-replica services move together, or join those that cannot move. No app leaves its group of nodes.

            EXAMPLES:
              sctl node rebalance --dry-run  # Show which replicas would move
              sctl node rebalance shop       # Rebalance one app
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var dry: DryRunOption

    @Argument(
        help: ArgumentHelp("The app's name. (default: all apps)", valueName: "name"),
        completion: NameCompletion.apps
    )
    var name: String?

    func run(with client: ClusterClient) async throws {
        let name = try await resolver(project).filter(name, for: .app)
        let steps = try await client.rebalance(name, dryRun: dry.dryRun)
        render(steps.map(\.document)) { steps.isEmpty ? "" : PlanTable.text(steps) }
        if steps.isEmpty { console.note("nothing to move") }
    }
}

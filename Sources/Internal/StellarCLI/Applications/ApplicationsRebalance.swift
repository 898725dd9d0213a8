import ArgumentParser
import StellarAPI
import StellarClient

struct ApplicationsRebalance: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rebalance",
        abstract: "Spread replicas evenly across the nodes.",
        usage: "sctl [global options] applications rebalance [<name>] [--dry-run]",
        discussion: """
            Replicas do not move automatically when a node joins or is uncordoned. This command starts the moves and \
            returns without waiting for them. Use 'sctl why' to follow their progress.

            EXAMPLES:
              sctl apps rebalance --dry-run  # Show which replicas would move
              sctl apps rebalance shop       # Rebalance one app
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var dry: DryRunOption

    @Argument(
        help: ArgumentHelp("The app's name. (default: all apps)", valueName: "name"),
        completion: NameCompletion.apps
    )
    var name: String?

    func run() async throws {
        let (name, isDry) = (name ?? "", dry.dryRun)
        let steps = try await withClient { try await $0.application.rebalance(name, dryRun: isDry) }.map {
            DeployPlan.Step($0)
        }
        render(steps) { steps.isEmpty ? "" : PlanTable.text(steps) }
        if steps.isEmpty { console.note("nothing to move") }
    }
}

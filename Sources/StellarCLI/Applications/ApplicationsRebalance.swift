import ArgumentParser
import StellarAPI

struct ApplicationsRebalance: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "rebalance",
        abstract: "Move replicas from full nodes to empty ones.",
        usage: "sctl [global options] applications rebalance [<name>] [--dry-run]",
        discussion: """
            Replicas stay where they are when a node joins; this command spreads them. Each one works on its new node before the \
            old one stops. It returns when the moves are written; 'sctl why' shows how far they are.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var dry: DryRunOption

    @Argument(help: ArgumentHelp("The app. Default: all.", valueName: "name"), completion: NameCompletion.apps)
    var name: String?

    func run() async throws {
        let (name, isDry) = (name ?? "", dry.dryRun)
        let steps = try await withClient { try await $0.application.rebalance(name, dryRun: isDry) }
        switch globals.output {
        case .table: steps.isEmpty ? console.note("nothing to move") : console.writeOut(PlanTable.text(steps))
        case .json: console.print(steps.jsonText)
        }
    }
}

import ArgumentParser
import StellarAPI

/// The argument that names a node.
struct NodeArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("The node's name, as 'cluster nodes' has it.", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var node: String?

    func validate() throws { _ = try name }

    var name: String {
        get throws {
            guard let node, !node.isEmpty else { throw ValidationError("you must specify a node") }
            return node
        }
    }
}

struct NodeCordon: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "cordon",
        abstract: "Give a node no new replicas. Those that it has stay.",
        usage: "sctl [global options] node cordon <node>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    func run() async throws {
        let node = try argument.name
        _ = try await withClient { try await $0.cluster.schedule(node, .cordon) }
        report(node, "cordoned")
        console.note("to undo it: sctl node uncordon \(node)")
    }
}

struct NodeUncordon: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "uncordon",
        abstract: "Give a node replicas again, after cordon or drain.",
        usage: "sctl [global options] node uncordon <node>"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    func run() async throws {
        let node = try argument.name
        _ = try await withClient { try await $0.cluster.schedule(node, .uncordon) }
        report(node, "uncordoned")
        console.note("its replicas do not come back by themselves: sctl apps rebalance")
    }
}

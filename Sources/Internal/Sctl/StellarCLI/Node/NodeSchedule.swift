import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf

/// The argument that names a node.
struct NodeArgument: ParsableArguments {
    @Argument(
        help: ArgumentHelp("The node's name, from 'sctl node list'.", valueName: "node"),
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
        abstract: "Stop scheduling new replicas on a node.",
        usage: "sctl [global options] node cordon <node>",
        discussion: """
            Existing replicas keep running. To move them as well, use 'sctl node drain'.

            EXAMPLES:
              sctl node cordon node-2
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    func run() async throws {
        let node = try argument.name
        try await withCluster { try await $0.cordonNode(node) }
        report(node, "cordoned")
        console.note("to undo: \(Remedy("node", "uncordon", node))")
    }
}

struct NodeUncordon: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "uncordon",
        abstract: "Allow new replicas on a cordoned or drained node.",
        usage: "sctl [global options] node uncordon [--reinstate [--yes]] <node>",
        discussion: """
            Replicas do not move back automatically. To spread them again, use 'sctl node rebalance'.

            EXAMPLES:
              sctl node uncordon node-2
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var argument: NodeArgument

    @Flag(
        help: ArgumentHelp(
            "Also declare this the real node: after it was removed or replaced by a restored cluster, or after its disk "
                + "was copied or reverted. Run this on the node, or choose it with --addr. It does not rejoin another cluster."
        )
    )
    var reinstate = false

    @Flag(name: .shortAndLong, help: "Do not ask before reinstating the node.") var yes = false

    func run() async throws {
        let node = try argument.name
        if reinstate {
            if !yes { try await confirmReinstating(node) }
            try await withClient { try await $0.backups.reinstate(.with { $0.node = node }) }
            console.note("\(node) is reinstated. To see what is left to do: \(Remedy("cluster", "health"))".singleLine)
        }
        try await withCluster { try await $0.uncordonNode(node) }
        report(node, "uncordoned")
        console.note("replicas do not move back automatically; to spread them, run: \(Remedy("node", "rebalance"))")
    }

    private func confirmReinstating(_ node: String) async throws {
        // A copy has the same name, so only the address tells the user which machine has answered.
        let address = try await withClient { try await $0.cluster.nodes() }.first?.address ?? "an unknown address"
        console.note("This declares the machine at \(address) to be the real \(node).".singleLine)
        console.note(
            "If another machine has made backups with a copy of its disk, that machine will refuse changes, and restores "
                + "will skip its later backups. Its apps keep running until you shut it down. A cluster that was "
                + "restored from the backups is not affected."
        )
        guard console.isInteractive && console.confirm("Continue?") else {
            throw Failure("nothing was changed; if this is the right machine, add --yes", status: .conflict)
        }
    }
}

import ArgumentParser

struct NodeGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node",
        abstract: "List, add, drain and remove nodes.",
        subcommands: [
            NodeList.self, NodeAdd.self, NodeRemove.self, NodeCordon.self, NodeUncordon.self, NodeDrain.self,
            NodeLabel.self, NodeRebalance.self,
        ]
    )
}

import ArgumentParser

struct NodeGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node",
        abstract: "Add, drain and remove nodes.",
        subcommands: [
            ClusterNodes.self, NodeAdd.self, NodeRemove.self, NodeCordon.self, NodeUncordon.self, NodeDrain.self,
            NodeLabel.self,
        ]
    )
}

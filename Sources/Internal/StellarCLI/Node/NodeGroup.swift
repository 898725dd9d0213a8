import ArgumentParser

struct NodeGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node",
        abstract: "Add, drain and remove nodes.",
        subcommands: [
            ClusterNodes.self, NodeAdd.self, NodeRemove.self, NodeCordon.self, NodeUncordon.self, NodeDrain.self,
            NodeContainersGroup.self,
        ]
    )
}

struct NodeContainersGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "containers",
        abstract: "Manage the containers on the contacted node.",
        subcommands: [NodeContainersList.self, NodeContainersRestart.self, NodeContainersDelete.self]
    )
}

/// Validates a container ID argument.
enum ContainerIDArgument {
    static func required(_ id: String?) throws -> String {
        guard let id, !id.isEmpty else { throw ValidationError("you must specify an id") }
        return id
    }
}

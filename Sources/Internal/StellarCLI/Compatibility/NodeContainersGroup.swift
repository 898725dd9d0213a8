import ArgumentParser

struct NodeContainersGroup: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "containers",
        abstract: "Manage the containers on the contacted node.",
        shouldDisplay: false,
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

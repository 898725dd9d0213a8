import ArgumentParser
import StellarAPI

struct NodeContainersDelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Remove a container of the contacted node. Its replica gets a new one.",
        usage: "sctl [global options] node containers delete <id>",
        discussion: "The app stays as it is. To remove a replica, use 'sctl scale' or 'sctl rm'."
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("APP.SERVICE.REPLICA.", valueName: "id"))
    var id: String?

    func validate() throws { _ = try ContainerIDArgument.required(id) }

    func run() async throws {
        let id = try ContainerIDArgument.required(id)
        try await withClient(limit: nil) { try await $0.node.deleteContainer(id) }
        report(id, "deleted")
    }
}

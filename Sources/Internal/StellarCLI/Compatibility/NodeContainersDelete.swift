import ArgumentParser
import StellarAPI

struct NodeContainersDelete: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "delete",
        abstract: "Remove a container from the contacted node.",
        usage: "sctl [global options] node containers delete <id>",
        discussion: """
            This does not change the app, so the replica gets a new container. To remove a replica, use 'sctl scale' \
            or 'sctl rm'.

            EXAMPLES:
              sctl node containers delete shop.web.0
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The container's ID: APP.SERVICE.REPLICA.", valueName: "id"))
    var id: String?

    func validate() throws { _ = try ContainerIDArgument.required(id) }

    func run() async throws {
        let id = try ContainerIDArgument.required(id)
        try await withClient(limit: nil) { try await $0.node.deleteContainer(id) }
        report(id, "deleted")
    }
}

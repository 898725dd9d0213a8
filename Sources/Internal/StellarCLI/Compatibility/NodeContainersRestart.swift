import ArgumentParser
import StellarAPI

struct NodeContainersRestart: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "restart",
        abstract: "Restart a container on the contacted node.",
        usage: "sctl [global options] node containers restart <id>",
        discussion: """
            To restart a replica on any node, use 'sctl restart'.

            EXAMPLES:
              sctl node containers restart shop.web.0
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: ArgumentHelp("The container's ID: APP.SERVICE.REPLICA.", valueName: "id"))
    var id: String?

    func validate() throws { _ = try ContainerIDArgument.required(id) }

    func run() async throws {
        let id = try ContainerIDArgument.required(id)
        try await withClient(limit: nil) { try await $0.node.restartContainer(id) }
        report(id, "restarted")
    }
}

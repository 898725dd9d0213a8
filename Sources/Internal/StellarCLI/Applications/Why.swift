import ArgumentParser
import StellarAPI
import StellarCore

struct Why: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "why",
        abstract: "Explain why an app is or is not running.",
        usage: "sctl [global options] why <name>",
        discussion: """
            Shows the last command that changed the app, and the state of each replica. If a replica is not running, \
            shows the reason and what it is waiting for. The contacted node answers from its own copy of the store, \
            so this works even if other nodes are unreachable.

            EXAMPLES:
              sctl why shop        # Explain the whole app
              sctl why shop.web.0  # Explain one replica
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(
        help: ArgumentHelp("The app, service or replica: APP, APP.SERVICE or APP.SERVICE.REPLICA.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try ApplicationName.required(name)
        let lines = try await withClient { try await $0.application.why(name) }
        switch globals.output {
        case .table: for line in lines { console.print(line.singleLine) }
        case .json: console.print(JSONNode(lines.json).text(indent: 2))
        }
    }
}

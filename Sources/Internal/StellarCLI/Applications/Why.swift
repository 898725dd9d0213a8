import ArgumentParser
import StellarAPI
import StellarCore
import SwiftProtobuf

struct Why: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "why",
        abstract: "Explain why an app is or is not running.",
        usage: "sctl [global options] why <name>",
        discussion: """
            Shows each problem and what to do about it, and the progress of a rolling update. \
            The contacted node answers from its own copy of the store, \
            so this works even if other nodes are unreachable.

            EXAMPLES:
              sctl why shop        # Explain the whole app
              sctl why shop.web.0  # Explain one replica
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Also show healthy replicas, the latest command, and which services can connect.")
    var verbose = false

    @Argument(
        help: ArgumentHelp("The app, service or replica: APP, APP.SERVICE or APP.SERVICE.REPLICA.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try ApplicationName.required(name)
        let lines = try await withClient { client in
            try await client.application.why(
                .with {
                    $0.name = name
                    $0.verbose = verbose
                }
            ).lines
        }
        render(lines) { lines.terminated }
    }
}

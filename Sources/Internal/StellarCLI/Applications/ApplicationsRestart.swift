import ArgumentParser
import StellarAPI
import StellarRPC

struct ApplicationsRestart: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "restart",
        abstract: "Restart an app, a service or a replica.",
        usage: "sctl [global options] applications restart <name> [--progress <mode>]",
        discussion: """
            If a service has several replicas, at most half restart at a time. If one fails to start, the remaining \
            replicas are left running. Replicas on unreachable nodes are skipped. This command also starts replicas \
            that have completed or have failed too often.

            EXAMPLES:
              sctl restart shop      # Restart all services of an app
              sctl restart shop.web  # Restart one service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var progress: ProgressOption
    @OptionGroup var waiting: WaitOption

    @Argument(
        help: ArgumentHelp("The app, service or replica: APP, APP.SERVICE or APP.SERVICE.REPLICA.", valueName: "name"),
        completion: NameCompletion.replicas
    )
    var name: String?

    func validate() throws { _ = try ApplicationName.required(name) }

    func run() async throws {
        let name = try ApplicationName.required(name)
        try await follow(progress.progress) { client, report in
            do {
                try await client.application.restart(name, progress: report)
            } catch let error as RPCError where error.code == .unimplemented {
                // The original Go daemon has no streaming restart.
                try await client.application.restart(name)
            }
        }
        try await wait(waiting)
        try await reportApp(name)
    }
}

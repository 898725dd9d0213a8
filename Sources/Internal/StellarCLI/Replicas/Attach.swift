import ArgumentParser
import StellarAPI
import StellarCore

struct Attach: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "attach",
        abstract: "Follow new log output from an app, a service or a replica.",
        usage: "sctl [global options] attach <name>",
        discussion: """
            This is the same as 'sctl logs -f -n 0'. Press Ctrl-C to stop; the replicas keep running. Replicas have \
            no standard input, so use 'sctl exec -it' or 'sctl run -it' to type commands.

            EXAMPLES:
              sctl attach shop.web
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
        var logs = try Logs.parse(["--follow", "--lines", "0", "--", try ApplicationName.required(name)])
        logs.globals = globals
        try await logs.run()
    }
}

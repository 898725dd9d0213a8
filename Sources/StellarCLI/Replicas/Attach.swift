import ArgumentParser
import StellarAPI
import StellarCore

struct Attach: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "attach",
        abstract: "Show what containers print from now on.",
        usage: "sctl [global options] attach <name>",
        discussion: """
            Ctrl-C ends it; the containers keep running. The same as 'sctl logs -f -n 0'. The programs of an app have no standard \
            input: to type commands, use 'sctl exec -it' or 'sctl run -it'.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(
        help: ArgumentHelp("APP, APP.SERVICE or APP.SERVICE.REPLICA.", valueName: "name"),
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

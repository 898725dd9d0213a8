import ArgumentParser
import StellarClient

/// The arguments that `sctl deploy` shares with `docker compose up`.
struct UpOptions: ParsableArguments {
    /// The earlier lines that are shown of each replica: enough for its startup, but not days of a database's log.
    private static let recentLines = 50

    @Argument(
        help: ArgumentHelp(
            "Deploy only these services and their dependencies.",
            valueName: "service"
        )
    )
    var services: [String] = []

    @Flag(help: ArgumentHelp("Do not deploy the dependencies of the named services.", visibility: .hidden))
    var noDeps = false

    @Flag(help: ArgumentHelp("Replace the containers even if nothing has changed.", visibility: .hidden))
    var forceRecreate = false

    @Flag(
        help: ArgumentHelp(
            "Remove the services that the file no longer has. A deploy of all services always does.",
            visibility: .hidden
        )
    )
    var removeOrphans = false

    @Option(
        help: ArgumentHelp(
            "Use this number of replicas instead of the file's, or one set with 'sctl scale'. Can be repeated.",
            valueName: "service=number",
            visibility: .hidden
        ),
        transform: { text in
            let parts = text.split(separator: "=")
            guard parts.count == 2, let count = UInt16(parts[1]) else {
                throw ValidationError("name a service and a number, as in web=3")
            }
            return (String(parts[0]), Int(count))
        }
    )
    var scale: [(String, Int)] = []

    @Flag(
        name: [.long, .customShort("d")],
        help: ArgumentHelp(
            "With 'sctl up', exit when the app is ready, instead of following its logs. So does --wait.",
            visibility: .hidden
        )
    )
    var detach = false

    // `sctl up` stands for `sctl deploy --start --follow`.
    @Flag(help: ArgumentHelp("Also start stopped services, as 'sctl up' does.", visibility: .hidden))
    var start = false
    @Flag(help: ArgumentHelp("Then follow the logs, as 'sctl up' does.", visibility: .hidden))
    var follow = false

    @Flag(help: ArgumentHelp("With --follow, show timestamps.", visibility: .hidden))
    var timestamps = false
    @Flag(help: ArgumentHelp("With --follow, use no colors.", visibility: .hidden))
    var noColor = false
    @Flag(help: ArgumentHelp("With --follow, leave out the replicas' names.", visibility: .hidden))
    var noLogPrefix = false

    func apply(to options: inout DeployOptions) {
        options.services = Set(services)
        options.includesDependencies = !noDeps
        options.recreates = forceRecreate
        options.removesOrphans = removeOrphans
        options.replicas = Dictionary(scale) { $1 }
        options.startsStopped = start
    }

    /// Prints logs until the user interrupts, if the options ask for that.
    func followLogs(of names: [String], with client: ClusterClient, console: Console) async throws {
        guard follow, !detach else { return }
        console.note("Following the logs. Press Ctrl-C to leave; the app keeps running.")
        var logs = try Logs.parse(["--follow", "--tail", "\(Self.recentLines)"])
        logs.timestamps = timestamps
        logs.noColor = noColor
        logs.noLogPrefix = noLogPrefix
        try await logs.show(names, with: client)
    }
}

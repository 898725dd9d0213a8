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

    @Flag(help: .hidden("Do not deploy the dependencies of the named services."))
    var noDeps = false

    @Flag(help: .hidden("Replace the containers even if nothing has changed."))
    var forceRecreate = false

    @Flag(
        name: [.long, .customShort("V")],
        help: .hidden("Move the volumes that the project does not name to the trash, and start with new ones.")
    )
    var renewAnonVolumes: Bool = false

    @Flag(
        help: .hidden("Remove the services that the file no longer has. A deploy of all services always does.")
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
        help: .hidden("With 'sctl up', exit when the app is ready, instead of following its logs. So does --wait.")
    )
    var detach = false

    // `sctl up` stands for `sctl deploy --start --follow`.
    @Flag(help: .hidden("Also start stopped services, as 'sctl up' does."))
    var start = false
    @Flag(help: .hidden("Then follow the logs, as 'sctl up' does."))
    var follow = false

    @Flag(help: .hidden("With --follow, show timestamps."))
    var timestamps = false
    @Flag(help: .hidden("With --follow, use no colors."))
    var noColor = false
    @Flag(help: .hidden("With --follow, leave out the replicas' names."))
    var noLogPrefix = false

    func apply(to options: inout DeployOptions) {
        options.services = Set(services)
        options.includesDependencies = !noDeps
        options.recreates = forceRecreate
        options.renewsAnonymousVolumes = renewAnonVolumes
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

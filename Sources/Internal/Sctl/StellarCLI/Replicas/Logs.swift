import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

struct Logs: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "logs",
        abstract: "Show the logs of an app, a service or a replica.",
        usage: "sctl [global options] logs [-f] [-n <lines>] [options] [<name> ...]",
        discussion: """
            Merges the stdout and stderr of the replicas on all nodes, oldest line first. If a node does not respond, \
            sctl shows the lines of the others and exits with 11.

            By default, a node keeps 50 MB of logs for each replica, including those of its earlier containers. The \
            log of a removed replica is kept for up to seven days. It is included, except that with -n you must name the \
            replica. For a job or a failed pre_start step, this command shows the latest run. Use \
            'sctl jobs logs' for earlier runs.

            EXAMPLES:
              sctl logs -f shop                 # Follow the logs of a whole app
              sctl logs -n 100 shop.web         # Show 100 lines from each replica
              sctl logs --since 10m shop.web.0  # Show the last ten minutes of a replica
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption
    @OptionGroup var sites: SitesOption
    @OptionGroup var replica: ReplicaIndexOption

    @OptionGroup var wanted: LogOptions

    @Option(
        name: .long,
        help: ArgumentHelp("Show only lines that match this regular expression.", valueName: "pattern")
    )
    var grep: String?

    @Flag(name: [.long, .customShort("t")], help: "Show timestamps.")
    var timestamps = false

    @Flag(name: .long, help: "Print control characters unchanged, even on a terminal.")
    var raw = false

    @Flag(help: "Do not color the replicas' names.") var noColor = false
    @Flag(help: "Do not show the replicas' names.") var noLogPrefix = false

    @Argument(help: .selection, completion: NameCompletion.replicas) var names: [String] = []

    func validate() throws {
        if let grep, (try? Regex(grep)) == nil {
            throw ValidationError("--grep: invalid regular expression \"\(grep)\"")
        }
    }

    func run(with client: ClusterClient) async throws {
        var targets = try await targetsAtSites(names, of: project)
        if targets == nil { targets = try await resolver(project).targets(names, for: .read) }
        try await show((targets ?? []).map(replica.applied), with: client)
    }

    func show(_ names: [String], with client: ClusterClient) async throws {
        let isTerminal = isatty(STDOUT_FILENO) == 1
        var printer = LogPrinter(
            isJSON: globals.output == .json,
            // Omit the name prefix if only one replica was requested.
            showsNames: !noLogPrefix && (names.count > 1 || names.contains { Selection($0)?.replica == nil }),
            showsTimes: timestamps,
            isColoured: isTerminal && !noColor && environmentVariable("NO_COLOR") == nil,
            isRaw: raw || !isTerminal
        )
        var query = try wanted.query(names)
        query.pattern = grep
        var gaps = LogGaps(globals, isFollowing: wanted.follow)
        try await client.readLogs(query) { batch in
            gaps.add(from: batch)
            console.writeRecords(printer.lines(of: batch))
        }
        try gaps.finish()
    }
}

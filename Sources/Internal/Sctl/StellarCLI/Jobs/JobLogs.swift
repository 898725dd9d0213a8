import ArgumentParser
import StellarClient
import StellarPlatform

struct JobLogs: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "logs",
        abstract: "Show the logs of a job run or a pre_start step.",
        usage: "sctl [global options] jobs logs <name> [--run <number>] [-f] [-t]",
        discussion: """
            A node keeps a run's log for up to seven days. After that, or if the node is unreachable, only the last \
            20 lines are available, and the exit code is 11.

            EXAMPLES:
              sctl jobs logs shop.backup           # Show the latest run
              sctl jobs logs shop.backup --run 41  # Show an earlier run
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var project: ProjectOption

    @Option(
        name: .customLong("run"),
        help: ArgumentHelp("The number of the run to show. (default: the latest run)", valueName: "number")
    )
    var number: UInt32?

    @Flag(name: [.long, .customShort("f")], help: "Follow the log until the run finishes.")
    var follow = false

    @Flag(name: [.long, .customShort("t")], help: "Show timestamps.")
    var timestamps = false

    @Argument(help: JobsGroup.nameHelp, completion: NameCompletion.jobs)
    var name: String

    func validate() throws {
        guard number != 0 else { throw ValidationError("--run: runs are numbered from 1") }
    }

    func run(with client: ClusterClient) async throws {
        let name = try await resolver(project).target(name, for: .read)
        var printer = LogPrinter(
            isJSON: globals.output == .json,
            showsNames: false,
            showsTimes: timestamps,
            isRaw: isatty(STDOUT_FILENO) != 1
        )
        var gaps = LogGaps(globals, isFollowing: false)
        let run = number.map(Int.init)
        try await client.readLogs(ofJob: name, run: run, follow: follow, allowsMissingNodes: true) { batch in
            gaps.add(from: batch)
            console.writeRecords(printer.lines(of: batch))
        }
        try gaps.finish()
    }
}

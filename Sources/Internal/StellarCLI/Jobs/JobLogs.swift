import ArgumentParser
import StellarAPI
import StellarPlatform
import SwiftProtobuf

struct JobLogs: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "logs",
        abstract: "Show the logs of a job run or a pre_start step.",
        usage: "sctl [global options] jobs logs <name> [--run <number>] [-f] [-t]",
        discussion: """
            A node keeps a run's log for up to seven days. After that, or if the node is unreachable, only the last \
            20 lines are available.

            EXAMPLES:
              sctl jobs logs shop.backup           # Show the latest run
              sctl jobs logs shop.backup --run 41  # Show an earlier run
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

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

    func run() async throws {
        var request = JobsLogsRequest()
        request.name = name
        request.run = number ?? 0
        request.follow = follow
        let isJSON = globals.output == .json
        _ = try await withClient(limit: nil) { [request] client in
            try await client.jobs.printOutput(of: request, isJSON: isJSON, showsTimes: timestamps, console: console) {
                if isJSON { console.writeRecords($0) } else { console.write($0) }
            }
        }
    }
}

extension APIClient.Jobs {
    /// Formats a run's output and passes it to `write`. Warnings go to the console.
    ///
    /// - Parameter descriptor: where `write` writes. Control characters are replaced if that is a terminal.
    /// - Returns: the run's state at the end of the output.
    func printOutput(
        of request: JobsLogsRequest,
        isJSON: Bool = false,
        showsTimes: Bool = false,
        console: Console,
        descriptor: Int32 = STDOUT_FILENO,
        write: ([UInt8]) -> Void
    ) async throws -> JobsRun {
        var printer = LogPrinter(
            isJSON: isJSON,
            showsNames: false,
            showsTimes: showsTimes,
            isRaw: isatty(descriptor) != 1
        )
        defer { write(printer.finish()) }
        var run = JobsRun()
        try await logs(request) { response in
            if !response.warning.isEmpty { console.note("warning: \(response.warning.singleLine)") }
            write(printer.lines(response.records))
            if response.hasRun { run = response.run }
        }
        return run
    }
}

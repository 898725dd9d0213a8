import ArgumentParser
import StellarAPI
import StellarPlatform
import SwiftProtobuf

struct JobLogs: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "logs",
        abstract: "Show the output of a job's run or of a pre_start step.",
        usage: "sctl [global options] jobs logs <name> [--run <number>] [-f] [-t]",
        discussion: """
            Examples:
              sctl jobs logs shop.backup           the latest run
              sctl jobs logs shop.backup --run 41  an earlier run

            If the log has been deleted or its node is unreachable, the last 20 lines are shown.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Option(name: .customLong("run"), help: ArgumentHelp("The run to show. Default: the latest.", valueName: "number"))
    var number: UInt32?

    @Flag(name: [.long, .customShort("f")], help: "Keep showing output until the run has finished.")
    var follow = false

    @Flag(name: [.long, .customShort("t")], help: "Show the time of each line.")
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

extension StellarClient.Jobs {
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

import ArgumentParser
import StellarAPI
import StellarPlatform
import SwiftProtobuf

struct JobStart: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "run",
        abstract: "Run a job now and wait for the result.",
        usage: "sctl [global options] jobs run <name>",
        discussion: """
            Shows the job's output, and waits for any retries. Exits with 0 if the run succeeds, 9 if it fails, and 7 \
            if the job is stopped or already running. Ctrl-C does not stop the run; use 'sctl jobs logs -f' to follow \
            it again.

            EXAMPLES:
              sctl jobs run shop.backup
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Argument(help: JobsGroup.nameHelp, completion: NameCompletion.jobs)
    var name: String

    func run() async throws {
        let started = try await withClient { try await $0.jobs.start(.with { $0.name = name }) }
        let title = "run \(started.number) of \(started.job)".singleLine
        console.note("Started \(title) on \(started.node.singleLine)")
        let finished = try await wait(for: started)
        if globals.output == .json { console.print(finished.jsonText()) }
        guard finished.state == "succeeded" else {
            let attempts = finished.attempts > 1 ? " after \(finished.attempts) attempts" : ""
            throw Failure("\(title) failed\(attempts): it \(finished.reason)", status: .notRunning)
        }
        console.note("Finished \(title)")
    }

    /// Shows the output of a run until it has finished.
    private func wait(for run: JobsRun) async throws -> JobsRun {
        var request = JobsLogsRequest()
        request.name = run.job
        request.run = run.number
        request.node = run.node
        request.follow = true
        // With JSON output, stdout is reserved for the result.
        let isJSON = globals.output == .json
        let descriptor = isJSON ? STDERR_FILENO : STDOUT_FILENO
        do {
            return try await withClient(limit: nil) { [request] client in
                try await client.jobs.printOutput(of: request, console: console, descriptor: descriptor) {
                    if isJSON { console.writeError(String(decoding: $0, as: UTF8.self)) } else { console.write($0) }
                }
            }
        } catch {
            var failure = Failure(error, endpoint: try? globals.endpoint())
            failure.notes.append("The run may still be in progress. Check its result with: sctl jobs list \(run.job)")
            throw failure
        }
    }
}

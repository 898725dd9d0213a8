import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

struct JobStart: AppVerb {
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
    @OptionGroup var project: ProjectOption

    @Argument(help: JobsGroup.nameHelp, completion: NameCompletion.jobs)
    var name: String

    func run(with client: ClusterClient) async throws {
        let run = try await runJob(with: client)
        render(run.document) { "" }
        guard run.state == .succeeded else {
            let attempts = run.attempts > 1 ? " after \(run.attempts) attempts" : ""
            throw Failure("\(run.title) failed\(attempts): it \(run.reason ?? "did not finish")", status: .notRunning)
        }
        console.note("Finished \(run.title)")
    }

    /// Starts a run, and shows its output until it has finished.
    private func runJob(with client: ClusterClient) async throws -> JobRunSummary {
        let name = try await resolver(project).target(name, for: .change)
        // With JSON output, stdout is reserved for the result.
        let isJSON = globals.output == .json
        var printer = LogPrinter(showsNames: false, isRaw: isatty(isJSON ? STDERR_FILENO : STDOUT_FILENO) != 1)
        var started: JobRunSummary?
        do {
            return try await client.runJob(name) { batch in
                for node in batch.missingNodes { console.warn(node.description) }
                let text = printer.lines(of: batch)
                if isJSON { console.writeError(String(decoding: text, as: UTF8.self)) } else { console.write(text) }
            } onStart: { run in
                started = run
                console.note("Started \(run.title) on \(run.node.singleLine)")
            }
        } catch {
            guard let job = started?.job else { throw error }
            var failure = Failure(error, endpoint: try? globals.endpoint())
            failure.notes.append(
                "The run may still be in progress. Check its result with: \(Remedy("jobs", "list", job))"
            )
            throw failure
        }
    }
}

extension JobRunSummary {
    fileprivate var title: String { "run \(number) of \(job)".singleLine }
}

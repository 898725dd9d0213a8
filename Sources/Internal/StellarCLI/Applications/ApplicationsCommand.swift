import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import Synchronization

/// The `--dry-run` flag, shared by the commands that change apps.
struct DryRunOption: ParsableArguments {
    @Flag(name: .long, help: "Show what would change and whether it would cause downtime, without changing anything.")
    var dryRun = false
}

extension Verb {
    /// Runs a streaming command and displays its progress. If a replica fails, also prints its last log lines.
    ///
    /// Pass `app` if the command creates an app. If that app does not exist after a failure, the error says that
    /// it was not created, and the exit code comes from the RPC error instead of being ``SctlExit/notRunning``.
    ///
    /// - Parameters:
    ///   - verb: the start of the lines that report a successful deploy.
    ///   - printsResult: whether JSON output is the command's result, also if it fails.
    func follow(
        _ mode: ProgressReporter.Mode,
        creating app: String? = nil,
        verb: String = "Deployed",
        printsResult: Bool = false,
        _ command:
            @escaping @Sendable (
                APIClient, @escaping @Sendable (ApplicationCreateProgress) async throws -> Void
            ) async throws -> Void
    ) async throws {
        let reporter = ProgressReporter(console: console, mode: mode)
        let received = Mutex<ApplicationResult?>(nil)
        var result: ApplicationResult? { received.withLock { $0 } }
        defer {
            if let result {
                for line in result.summary { console.note("\(verb) \(line)".singleLine) }
                for warning in result.warnings { console.warn(warning) }
                if printsResult, globals.output == .json { console.print(result.jsonText(indent: 1)) }
            }
        }
        do {
            try await withClient(limit: nil) { client in
                try await reporter.run(outlivesUs: true) {
                    try await command(client) { message in
                        guard message.hasResult else { return reporter.report(ProgressEvent(message)) }
                        received.withLock { $0 = message.result }
                    }
                }
            }
            reporter.printWaiting()
        } catch let error as RPCError where result?.outcome == .waitingForNode {
            throw Failure(error, status: .waitingForNode)
        } catch var error as RPCError where reporter.model.hasFailed || result?.failures.isEmpty == false {
            if !globals.quiet { error.message = FailureText.withoutOutput(error.message) }
            var failure = Failure(error, status: .notRunning)
            if let command = reporter.model.logCommand { failure.notes.append("Full log: \(command)") }
            guard let app, await !exists(app) else { throw failure }
            failure.notes.append("The app was not created. Any volumes are kept: sctl volumes list")
            failure.status = SctlExit(error.code)
            throw failure
        } catch let error as RPCError where error.code == .unavailable {
            var failure = Failure(error, endpoint: try? globals.endpoint())
            // A failure without a code means that the connection was lost.
            if failure.code == nil, let name = reporter.model.slots.first?.name.prefix(while: { $0 != "." }) {
                failure.notes.append("The cluster may still finish the command. To check: sctl why \(name)")
            }
            throw failure
        }
    }

    private func exists(_ app: String) async -> Bool {
        do {
            _ = try await withClient { try await $0.application.get(app) }
            return true
        } catch {
            return (error as? RPCError)?.code != .notFound
        }
    }

    /// Checks a command, and returns what it would do. The values of secrets are not sent.
    func plan(_ request: ApplicationPlanRequest) async throws -> ApplicationPlanResponse {
        var request = request
        if request.hasCreate { request.create.secrets = request.create.secrets.mapValues { _ in .init() } }
        return try await withClient { try await $0.application.plan(request) }
    }

    func showPlan(_ request: ApplicationPlanRequest) async throws {
        if !request.create.secrets.isEmpty {
            console.note("A dry run does not upload secrets, so it assumes that their values are unchanged.")
        }
        let plan = try await plan(request)
        for warning in plan.warnings { console.warn(warning) }
        render(plan) { PlanTable.text(plan) }
    }
}

extension ApplicationResult {
    /// What a successful deploy has made available: each URL, or else the app.
    fileprivate var summary: [String] {
        guard outcome == .succeeded, !app.isEmpty else { return [] }
        return urls.isEmpty
            ? [app] : urls.map { "\($0.service): \($0.url)\($0.status == 0 ? "" : " (HTTP \($0.status))")" }
    }
}

/// Formats the output of `--dry-run`.
enum PlanTable {
    /// The changed fields, the steps, and the downtime if the command affects running replicas.
    static func text(_ plan: ApplicationPlanResponse) -> String {
        var changes = ""
        for (index, change) in plan.changes.enumerated() {
            if index == 0 || plan.changes[index - 1].name != change.name { changes += "\(change.name.singleLine):\n" }
            let values = [change.oldValue, change.newValue].map { $0.isEmpty ? "(not set)" : $0 }
            var summary = "\(values[0]) → \(values[1])"
            if change.field.hasPrefix("files[") {
                summary = change.oldValue.isEmpty ? "added" : change.newValue.isEmpty ? "removed" : "changed"
            }
            changes += "  \("\(change.field): \(summary)".singleLine)\n"
        }
        var downtime = plan.downtime.map { "Downtime for \($0.name): \($0.reason).".singleLine + "\n" }.joined()
        if downtime.isEmpty,
            !changes.isEmpty || plan.steps.contains(where: { ["replace", "remove"].contains($0.action) })
        {
            downtime = "No downtime: every running service keeps at least one replica.\n"
        }
        return [changes, text(plan.steps), downtime].filter { !$0.isEmpty }.joined(separator: "\n")
    }

    static func text(_ steps: [ApplicationPlanStep]) -> String {
        var table = Table("REPLICA", "NODE", "ACTION", "NOTE")
        for step in steps.sorted(by: { ReplicaName($0.slot) < ReplicaName($1.slot) }) {
            table.add(step.slot, step.node.isEmpty ? "-" : step.node, step.action, step.note)
        }
        return table.text
    }
}

extension Console {
    /// Prints a progress update's message, if any, to stderr. Such messages describe deferred or failed work.
    func noteWaiting(_ progress: ApplicationCreateProgress) {
        guard !progress.message.isEmpty else { return }
        note((progress.slot.isEmpty ? progress.message : "\(progress.slot): \(progress.message)").singleLine)
    }
}

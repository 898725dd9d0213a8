import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform

extension Verb {
    /// Runs a streaming command and displays its progress. If a replica fails, also prints its last log lines.
    ///
    /// Pass `app` if the command creates an app. If that app does not exist after a failure, the error says that
    /// it was not created, and the exit code comes from the error's code instead of being ``SctlExit/notRunning``.
    ///
    /// - Parameters:
    ///   - verb: the start of the lines that report a successful deploy.
    ///   - printsResult: whether JSON output is the command's result, also if it fails.
    func follow(
        _ mode: ProgressReporter.Mode,
        creating app: String? = nil,
        verb: String = "Deployed",
        printsResult: Bool = false,
        _ command: @escaping @Sendable (@escaping ClusterClient.ProgressHandler) async throws -> DeployResult
    ) async throws {
        try await connect()
        let reporter = ProgressReporter(console: console, mode: mode)
        func show(_ report: ApplicationResult) {
            for warning in report.warnings { console.warn(warning) }
            if printsResult, globals.output == .json { console.print(report.jsonText()) }
        }
        let farewell =
            ["interrupted; the operation continues on the cluster (see: \(Remedy("why")), \(Remedy("events")))"]
            + (app.map { ["to cancel the deploy: \(Remedy("rollback", $0))"] } ?? [])
        do {
            let result = try await reporter.run(farewell: farewell) {
                try await command { reporter.report($0) }
            }
            reporter.printWaiting()
            for line in result.summary { console.note("\(verb) \(line)".singleLine) }
            show(ApplicationResult(result, error: nil))
        } catch let error as DeployError {
            show(ApplicationResult(error.result, error: error))
            if error.outcome == .waitingForNode { throw Failure(error.cause, status: .waitingForNode) }
            guard reporter.model.hasFailed || !error.failures.isEmpty else { throw error.cause }
            throw await replicaFailure(error.cause, after: reporter.model, creating: app)
        } catch let error as StellarError where error.code == .unavailable && error.connectionFailure != nil {
            var failure = Failure(error, endpoint: try? globals.endpoint())
            if let name = app ?? reporter.model.rows.first.map({ String($0.name.prefix { $0 != "." }) }) {
                failure.notes.append("The cluster may still finish the command. To check: \(Remedy("why", name))")
            }
            throw failure
        } catch let error as StellarError where reporter.model.hasFailed {
            throw await replicaFailure(error, after: reporter.model, creating: app)
        }
    }

    /// Call this before progress is drawn, because ssh may ask for a password.
    func connect() async throws { try await withCluster { try await $0.connect() } }

    private func replicaFailure(
        _ error: StellarError,
        after progress: ProgressModel,
        creating app: String?
    ) async -> Failure {
        var failure = Failure(error, status: .notRunning)
        if let command = progress.logCommand {
            // The lines after a problem's first are the replica's output, which the progress has already shown.
            if !globals.quiet { failure.messages = error.problems.map { String($0.prefix { $0 != "\n" }) } }
            failure.notes.append("Full log: \(command)")
        }
        guard let app else { return failure }
        let isMissing = try? await withCluster { try await $0.existingApp(app) == nil }
        guard isMissing == true else { return failure }
        let hasVolumes = try? await withCluster { try await !$0.volumeIDs(of: app).isEmpty }
        let kept = hasVolumes == false ? "" : " Its volumes are kept: \(Remedy("volumes", "list", app))"
        failure.notes.append("The app was not created.\(kept)")
        failure.status = SctlExit(error.code)
        return failure
    }

    func show(_ plan: DeployPlan) {
        for warning in plan.questions.flatMap(\.details) { console.warn(warning) }
        for line in plan.questions.advice { console.note(line) }
        for warning in plan.warnings { console.warn(warning) }
        render(plan.document) { PlanTable.text(plan) }
    }
}

/// Stops or removes several things in turn. An unreachable node makes the command fail, but only after the rest is done.
struct Removals {
    private let verb: any Verb
    private let mode: ProgressReporter.Mode
    private var waiting: [String] = []

    init(by verb: some Verb, showing mode: ProgressReporter.Mode) {
        self.verb = verb
        self.mode = mode
    }

    mutating func run(
        _ command: @escaping @Sendable (@escaping ClusterClient.ProgressHandler) async throws -> DeployResult
    ) async throws {
        do { try await verb.follow(mode, command) } catch let failure as Failure where failure.status == .waitingForNode
        {
            waiting += failure.messages
        }
    }

    func finish() throws {
        guard waiting.isEmpty else { throw Failure(waiting, status: .waitingForNode) }
    }
}

extension DeployResult {
    /// What a successful deploy has made available: each URL, or else the app.
    fileprivate var summary: [String] {
        guard !app.isEmpty else { return [] }
        return urls.isEmpty
            ? [app] : urls.map { "\($0.service): \($0.url)" + ($0.status.map { " (HTTP \($0))" } ?? "") }
    }
}

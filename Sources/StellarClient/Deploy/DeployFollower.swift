import StellarAPI
import StellarCore
import StellarRPC

/// Sends a deploy, and learns its outcome from another node if the connection is lost during the rolling update.
///
/// The cluster finishes the update by itself. The request is never sent again, because that would repeat its migrations.
struct DeployFollower<Time: Clock<Duration>> {
    let client: ClusterClient
    let app: String
    let clock: Time
    /// Whether the deploy keeps out visitors who could get in. Only the node that runs it checks that all proxies do so.
    let restrictsAccess: Bool
    /// The pause between two queries.
    private let period = Duration.seconds(1)
    /// How long the outcome may stay unknown before the connection's error is thrown. A daemon restarts within this time.
    private let patience = Duration.seconds(30)

    func run(
        _ request: ApplicationCreateRequest,
        progress: @escaping ClusterClient.ProgressHandler
    ) async throws -> DeployResult {
        var lookup: Task<ApplicationVersion?, Never>?
        defer { lookup?.cancel() }
        do {
            return try await client.follow(progress) { api, report in
                try await api.application.create(request) { message in
                    // Replicas are labelled old or new once the deploy is saved, so this node's newest version is the deploy's.
                    if lookup == nil, !message.version.isEmpty {
                        lookup = Task { [app] in try? await api.application.history(app).first }
                    }
                    try await report(message)
                }
            }
        } catch  where error.mayBeNodeFailure {
            guard let version = await lookup?.value else { throw error }
            await progress(.message("Lost the connection. Reconnecting to follow version \(version.number) of \(app)."))
            guard let result = try await wait(for: AppRevision(json: version)) else { throw error }
            return result
        }
    }

    /// Waits for the rolling update to end. Returns nil if its outcome stays unknown.
    private func wait(for version: AppRevision) async throws -> DeployResult? {
        var deadline = clock.now.advanced(by: patience)
        while true {
            do {
                let status = try await client.status(of: app)
                if status.state == .updating, !status.isWaitingForNode {
                    try await clock.sleep(for: period)
                    deadline = clock.now.advanced(by: patience)
                    continue
                }
                let history = try await client.history(of: app).knownItems
                if let result = try outcome(of: version, given: status, history: history) { return result }
            } catch let error as DeployError where error.outcome == .waitingForNode && clock.now < deadline {
                // The node's daemon may only be restarting.
            } catch  where error.mayBeNodeFailure {}
            guard clock.now < deadline else { return nil }
            try await clock.sleep(for: period)
        }
    }

    /// Judges an app whose update has ended or waits for a node.
    ///
    /// Returns nil without evidence, as on a node that never received the version.
    private func outcome(
        of version: AppRevision,
        given status: AppStatus,
        history: [AppRevision]
    ) throws -> DeployResult? {
        guard let entry = history.first(where: { $0.number == version.number && $0.id == version.id }) else {
            return nil
        }
        var result = DeployResult(app: app, version: status.version ?? 0)
        func failure(_ outcome: DeployError.Outcome, _ text: String) -> DeployError {
            let message = "version \(version.number) of \(app) \(text) (see: \(Remedy("why", app)))"
            return DeployError(outcome: outcome, result: result, cause: StellarError(.aborted, message))
        }
        guard entry == history.first else { throw failure(.superseded, "was superseded by a newer one") }
        // A history entry can arrive before the state that it describes.
        guard result.version == version.number || entry.failure != nil else { return nil }
        if let ending = status.failure {
            // A rollback that has not finished can still fail.
            guard status.state != .updating else { return nil }
            let text = ending.outcome == .rolledBack ? "was rolled back" : "failed, and was not rolled back"
            var error = failure(ending.outcome, "\(text): \(ending.reason)")
            // The status does not say which replica failed.
            error.failures = [.init(name: app, reason: ending.reason)]
            throw error
        }
        if status.isWaitingForNode, entry.failure == nil {
            throw failure(.waitingForNode, "is saved, and the deploy continues when a node is back")
        }
        let reachable = status.replicas.filter { $0.state != nil }
        let lacksService = Set(reachable.map(\.id.service)) != Set(status.replicas.map(\.id.service))
        guard entry.failure == nil, !lacksService, reachable.allSatisfy({ $0.isReady || $0.state == .stopped }) else {
            return nil
        }
        guard !restrictsAccess else {
            throw failure(
                .waitingForNode,
                "is deployed, but a node may lack its new restrictions. To check that, deploy again"
            )
        }
        result.warnings = [
            "the deploy's warnings and URL checks were lost with the connection (see: \(Remedy("why", app)))"
        ]
        return result
    }
}

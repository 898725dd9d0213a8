import StellarAPI
import StellarCore
import StellarOrchestrator
import StellarPlanning
import SwiftProtobuf

/// Builds the result of a command from its progress and its error.
struct DeployOutcome {
    /// The most failures that a result lists.
    private static let maximumFailures = 100

    private(set) var result = ApplicationResult()
    /// The reason the command must fail, if any.
    private(set) var error: (any Error)?
    private var portChanges: [String] = []
    /// The replicas whose removal waits for their node.
    private var remaining: [ContainerID: SlotProgress] = [:]

    init(app: String) {
        result.app = app
        result.outcome = .succeeded
    }

    mutating func warn(_ warnings: [String]) {
        for warning in warnings where !result.warnings.contains(warning) { result.warnings.append(warning) }
    }

    /// Repeats the port changes, which are easy to miss in the progress.
    mutating func warnOfPorts() {
        if ![.rolledBack, .superseded].contains(result.outcome) { warn(portChanges) }
    }

    mutating func add(_ event: CommandProgress) {
        switch event {
        case .replica(let replica): track(replica)
        case .note, .live: break
        case .warning(let text): warn([text])
        case .portChange(let text): portChanges.append(text)
        case .url(let url, let service, let status):
            guard !result.urls.contains(where: { $0.url == url }) else { return }
            result.urls.append(
                .with {
                    $0.service = service
                    $0.url = url
                    $0.status = UInt32(clamping: status ?? 0)
                }
            )
        }
    }

    private mutating func track(_ event: SlotProgress) {
        remaining[event.id] = event.state == .deleting && !event.message.isEmpty ? event : nil
        guard event.state == .failed else { return }
        let name = event.id.isTemporary ? "\(event.id.app).\(event.id.service)" : event.id.description
        addFailure(of: name, on: event.node, reason: event.message)
    }

    private mutating func addFailure(of name: String, on node: String, reason: String) {
        guard result.failures.count < Self.maximumFailures, !result.failures.contains(where: { $0.name == name }) else {
            return
        }
        result.failures.append(
            .with {
                $0.name = name
                $0.node = node
                $0.reason = reason
            }
        )
    }

    /// Makes the command fail if a replica that it has removed may still run on an unreachable node.
    mutating func requireRemoval() {
        guard let events = remaining.values.sorted(by: { $0.id < $1.id }).nonEmpty else { return }
        for event in events { addFailure(of: event.id.description, on: event.node, reason: event.message) }
        let problems = events.prefix(10).map { "\($0.id) may still be running. It \($0.message)" }
        var error = AppError(StellarError(.unavailable, problems: problems))
        error.outcome = .waitingForNode
        fail(error)
    }

    /// Makes the command fail if it has replaced an update that the app's unreachable nodes may have finished by themselves.
    mutating func requireContact(withNodesOf earlier: DesiredApp, available: Set<String>) {
        guard error == nil, earlier.isWaitingForAllNodes(available: available) else { return }
        let problem = "no node of \(earlier.name) is reachable, so the update that was waiting may be running there"
        fail(AppError(outcome: .waitingForNode, "\(problem). This change is saved, and applies when a node is back"))
    }

    /// Makes the command fail.
    mutating func fail(_ error: any Error) {
        self.error = error
        result.outcome =
            switch (error as? AppError)?.outcome {
            case .rolledBack: .rolledBack
            case .stopped: .stopped
            case .waitingForNode: .waitingForNode
            case .superseded: .superseded
            case nil: .failed
            }
    }
}

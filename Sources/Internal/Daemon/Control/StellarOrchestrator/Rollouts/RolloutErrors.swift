import StellarCore
import StellarPlanning
import StellarState

/// The user who is waiting for the outcome of a rollout.
struct RolloutWatcher: Sendable {
    var command: AppCommand
    var progress: CommandProgressHandler

    /// The error for a user who need not wait for a node any longer. It says what will happen next.
    func waitingForNode(because reason: String) -> AppError {
        let outlook: String =
            command.isRollback
            ? "The rollback continues when the node is back. To keep the newer version instead, deploy it again"
            : "The deploy continues when the node is back, and rolls back if it fails then. To cancel it: \(Remedy("rollback", command.app))"
        return AppError(outcome: .waitingForNode, "\(reason). \(outlook)")
    }
}

/// Tells the user how a rollout has failed, and what it has left running.
struct RolloutFailureReport {
    /// The app after the rollout.
    let desired: DesiredApp
    let failure: DeployFailure
    let context: OrchestratorContext

    /// - Parameter command: nil if no user is waiting.
    func error(of command: AppCommand?) async -> AppError {
        guard failure.ending == .rolledBack else {
            if case .restore? = command { return AppError(.aborted, failure.reason) }
            return AppError(outcome: .stopped, desired.describeStop(failure))
        }
        let state: String = await stateOfPreviousVersion()
        return AppError(
            outcome: .rolledBack,
            "\(failure.reason). \(desired.name) was rolled back to its previous version, \(state)"
        )
    }

    private func stateOfPreviousVersion() async -> String {
        let name: String = desired.name
        guard await context.nodes().availableIDs.isSuperset(of: desired.assignment.entries.map(\.node)) else {
            return "but some of its nodes are unreachable and have not received the rollback yet"
        }
        if desired.release.stop != nil {
            return "which is what an earlier failed deploy has left (see: \(Remedy("why", name)))"
        }
        if isStillFailing {
            return "but \(failure.replica) fails with that version too (see: \(Remedy("why", name)))"
                + desired.offerOfEarlierData
        }
        if let url = await context.environment.checkURLs(of: desired).first(where: { $0.status == 500 })?.url {
            return "but \(url) responds with status 500 on that version too" + desired.offerOfEarlierData
        }
        let stopped: [String] = desired.services.map(\.name).filter { desired.override(of: $0).isStopped }.sorted()
        guard !stopped.isEmpty else { return "which is running" }
        return "with \(stopped.joined(separator: ", ")) stopped. To start that version: \(Remedy("start", name))"
    }

    /// Whether the rollback had nothing to change about the replica that caused it.
    private var isStillFailing: Bool {
        guard let replica = desired.replica(failure.replica), let node = replica.node,
            let status = context.store.status(of: replica.id, on: node),
            status.describes(SpecificationHash(of: replica.service))
        else { return false }
        return [.known(.failed), .known(.restarting)].contains(status.state)
    }
}

import StellarCore
import StellarPlanning
import StellarState
import StellarStore

/// Sends each state of a rollout to the nodes whose replicas it changes, and reports their steps.
struct RolloutSender {
    private let context: OrchestratorContext
    private let watcher: RolloutWatcher?
    /// The state that was sent last.
    private(set) var sent: (desired: DesiredApp, version: AppVersion)?
    /// The replicas that have the new revision in that state.
    private(set) var updated: [RolloutGate.Replica] = []
    /// The replicas that could not be started in that state.
    var failures: [SlotFailure] = []
    /// The replicas that have been among ``updated`` at any time.
    private var monitored: Set<ContainerID> = []
    private(set) var versions: ReplicaVersions = ReplicaVersions()

    init(context: OrchestratorContext, watcher: RolloutWatcher?) {
        self.context = context
        self.watcher = watcher
    }

    /// Passes events to the watcher, with each replica labeled as old or new.
    var progress: CommandProgressHandler {
        { [watcher, versions] event in
            if case .replica(let replica) = event {
                watcher?.progress(.replica(versions.label(replica)))
            } else {
                watcher?.progress(event)
            }
        }
    }

    mutating func send(_ desired: DesiredApp, _ version: AppVersion) async {
        updated = desired.updatedReplicas
        monitored.formUnion(updated.map(\.id))
        versions.update(to: desired)
        failures = await dispatch(desired, version)
        sent = (desired, version)
    }

    /// Makes the next state go to all of the app's nodes, even if it is the same.
    mutating func reset() { sent = nil }

    private func dispatch(_ desired: DesiredApp, _ version: AppVersion) async -> [SlotFailure] {
        guard let records = context.store.records(of: desired.name), records.version == version else { return [] }
        let before: DesiredApp? = sent?.desired
        let plan: AppPlan = AppPlan(from: before, to: desired)
        // A replica that keeps its container may get another health check, and its old status says nothing about that.
        let changes: [AppPlan.Step] = plan.steps.filter {
            $0.action != .keep || before?.replica($0.slot.id)?.service != $0.slot.service
        }
        let occasion: Occasion = (before == nil ? watcher?.command.occasion : nil) ?? .noticed
        let report: ProgressHandler = RolloutMonitor.deferringReadiness(of: monitored, progress)
        // A node that has learned of this state through the store has gone ahead without reporting its steps.
        let steps: [AppPlan.Step] = before == nil ? [] : plan.steps
        let removed: [AppPlan.Step] = steps.filter { $0.action == .remove }
        for step in removed { report(SlotProgress(id: step.slot.id, node: step.node, state: .deleting)) }
        for step in steps
        where [.create, .replace].contains(step.action) && updated.contains(where: { $0.id == step.slot.id }) {
            report(SlotProgress(id: step.slot.id, node: step.node, state: .creating))
        }
        let nodes: Set<String> = Set(changes.map(\.node))
        let outcome: AppOutcome = await context.dispatcher.apply(
            records,
            plan,
            on: nodes,
            occasion,
            by: .daemon,
            report
        )
        let unfinished: Set<ContainerID> = outcome.unreachable.union(outcome.failures.map(\.id))
        for step in removed where outcome.superseded == nil && !unfinished.contains(step.slot.id) {
            report(SlotProgress(id: step.slot.id, node: step.node, state: .removed))
        }
        // A node has a newer command for the app. Fetch that command, so that the driver sees it and ends this rollout.
        if outcome.superseded != nil { await context.witnesses.catchUp(desired.name) }
        return outcome.failures
    }
}

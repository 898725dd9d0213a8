import StellarCore
import StellarPlanning
import StellarState

/// A change that is in the store, and what its command must still see before it succeeds.
struct CommittedChange: Sendable {
    let request: ChangeRequest
    let before: DesiredApp?
    /// nil if the app was deleted.
    let after: DesiredApp?
    let records: AppRecords
    /// Whether the command has started or changed a rollout. An override leaves a rollout to the command that started it.
    let hasBatches: Bool
    /// The steps on the nodes. It is empty for a change with batches, each of which has its own.
    let plan: AppPlan
    /// The replicas whose nodes could not be reached.
    var unreachable: Set<ContainerID> = []
    /// Whether the command replaces the app's spec.
    private let hasSpec: Bool

    init(_ request: ChangeRequest, from before: DesiredApp?, to after: DesiredApp?, records: AppRecords) {
        self.request = request
        self.before = before
        self.after = after
        self.records = records
        hasBatches = after?.rollout != nil && request.command.scope != .override
        plan = hasBatches ? AppPlan(from: nil, to: nil) : AppPlan(from: before, to: after)
        hasSpec = request.command.spec(given: before) != nil
    }

    var command: AppCommand { request.command }
    var write: AppVersion.Write { records.version.command }
    var isDelete: Bool { if case .delete = command { true } else { false } }

    /// A deploy or restore answers for all of the app's replicas, and a scale or start only for the ones that it adds.
    var replicas: [ContainerID] {
        let isWholeApp: Bool = hasSpec || command.endsRestore
        return plan.steps.filter { isWholeApp ? $0.action != .remove : $0.action == .create }.map(\.slot.id)
            .filter { command.extent.includes($0.service) }
    }

    /// The ``replicas`` to wait for. One whose node is away starts later, which matters only if its service has no other.
    var awaitedReplicas: [ContainerID] {
        let all: [ContainerID] = replicas
        let reached: Set<String> = Set(all.filter { !unreachable.contains($0) }.map(\.service))
        return all.filter { !unreachable.contains($0) || !reached.contains($0.service) }
    }

    var goal: RolloutMonitor.Goal {
        if command.isDeploy || command.isRollback || command.endsRestore { return .serving }
        return !hasSpec && !replicas.isEmpty && after?.rollout == nil ? .routed : .ready
    }

    /// Whether the release has yet to work, because the app is new or its last deploy has stopped.
    var isUnproven: Bool { hasSpec && (before == nil || before?.release.stop != nil && command.settlesConflicts) }
}

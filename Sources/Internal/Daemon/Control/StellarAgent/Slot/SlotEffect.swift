package import StellarCore
package import StellarPlanning
package import StellarState

/// An action that a ``SlotMachine`` asks the reconciler to take. Effects are executed in order.
package enum SlotEffect: Sendable, Hashable {
    /// Execute a step and pass its result to the state machine. Progress goes to the listed requests.
    case perform(SlotStep, [SlotMachine.Token])
    /// Cancel the image pull in progress. The `pull` step then fails.
    case endPull
    /// Register the replica in DNS with this address and start time (seconds since 1970). The service's name prefers
    /// replicas for which ``SlotStatus/isServing`` is true.
    case publish(Slot, IPv4Address, since: Int64)
    /// Start or stop sending requests to the replica.
    case serve(Bool)
    /// Remove the replica from DNS and the proxies.
    case withdraw
    /// Run a health check at the given time, then pass the check's number and result to ``SlotMachine/checked(_:_:now:)``.
    case check(Int, HealthCheck, IPv4Address?, at: ContinuousClock.Instant)
    /// Call ``SlotMachine/timerFired(_:now:)`` with the given timer id at the given time.
    case startTimer(Int, at: ContinuousClock.Instant)
    /// Check whether the process `pid` has really exited, and if so call ``SlotMachine/processEnded(pid:_:now:)``. The check is
    /// needed because containerd's exit event may be about an earlier process of the same container.
    case probe(pid: UInt32, SlotExit)
    case report([SlotMachine.Token], SlotProgress)
    /// Send the result to the callers that wait on these tokens. A nil failure means that the request succeeded, or was
    /// superseded by a newer revision.
    case resolve([SlotMachine.Token], SlotFailure?)
    case log(SlotLog)
    /// Discard the state machine, because the replica has been fully removed.
    case forget
}

/// An asynchronous operation on the host. All steps are idempotent.
package enum SlotStep: Sendable, Hashable {
    /// Inspect the container, its network namespace and its address. `isBegun` is true if the journal has an unfinished create.
    case observe(Slot, isBegun: Bool)
    case checkImage(Service)
    case pull(Service)
    /// Record an operation in the journal before starting it.
    case begin(SlotOperation)
    /// Remove the operation from the journal.
    case finish
    case stop(grace: Duration)
    /// Remove the task, container, namespace and files, but keep the address reserved.
    case tearDown(grace: Duration)
    /// Like `tearDown`, but also release the IP address. If `grace` is nil, use the stop grace period stored in the container.
    case remove(grace: Duration?)
    /// Start the process, in a new container if `isNew` is set.
    case start(Slot, isNew: Bool)
}

/// The result of a ``SlotStep``.
enum SlotStepResult: Sendable, Hashable {
    case done
    case observed(SlotObservation)
    case image(isPresent: Bool)
    case started(SlotRunner.Running)
    /// The process exited during its startup check.
    case ended(SlotFailure, SlotExit)
    case failed(SlotFailure)
    /// The step was interrupted by daemon shutdown. The journaled operation is finished when the daemon starts again.
    case stopping(SlotFailure)
}

/// The observed state of a replica's container and network.
struct SlotObservation: Sendable, Hashable {
    var container: ObservedContainer?
    /// Whether the network namespace exists and is connected. Only checked after an interrupted create.
    var isAttached = false
    /// Whether the container is a sidecar of a container that has been replaced.
    var hasStaleNetwork = false
    /// Whether the container is a running sidecar whose owner has restarted in a new network namespace.
    var isInOldNamespace = false
    /// The address allocated to the replica, if it has a network.
    var address: IPv4Address?
    /// The start time that this node last reported for the process, in seconds since 1970.
    var startedAt: Int64?
    /// The restart counts that this node last reported; see ``RestartTracker``.
    var restarts = 0
    var restartsInARow = 0
    /// The health check for the running process, if any.
    var check: HealthCheck?
    /// The health that this node last reported for the process.
    var health: Health?
    var pastCheck = PastCheck()
    /// Whether the replica has no container here, because it completed on the node that it was moved from.
    var hasCompleted = false
}

/// A log message about a replica.
package enum SlotLog: Sendable, Hashable {
    case processEnded(String, RestartTracker<ContinuousClock.Instant>.Decision)
    /// The replica's health changed. If the replica is now unhealthy, the string gives the reason.
    case healthChanged(Health, String)
    /// A start failed, and there is no waiting request to report it to.
    case didNotRun(SlotFailure)
    case notRemoved(SlotFailure)
    case notUndone(SlotFailure)
}

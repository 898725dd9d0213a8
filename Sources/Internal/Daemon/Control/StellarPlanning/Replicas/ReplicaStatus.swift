package import StellarCore

/// The status of a replica, as its node publishes it in the store.
package struct ReplicaStatus: StoredValue {
    package struct Port: Sendable, Hashable, Codable {
        package var service: String
        package var `protocol`: String
        package var port: UInt16

        package init(_ endpoint: Endpoint) {
            (service, `protocol`, port) = (endpoint.service, endpoint.protocol.rawValue, endpoint.port)
        }
    }

    package var state: Reported<SlotState>
    package var address: String?
    package var pid: UInt32 = 0
    /// When the replica's process started, in seconds since 1970.
    package var startedAt: Int64 = 0
    package var restarts = 0
    /// The number of consecutive restarts. It is stored so that the count survives a daemon restart.
    @OmittedIfEmpty package var restartsInARow = 0
    /// The id of the replica's process that exited most recently, so that a restarted daemon recognizes an exit it has
    /// already seen.
    package var endedPID: UInt32?
    /// See ``SlotStatus/exitStatus``.
    package var exitStatus: UInt32?
    /// Whether the process has exited and will not be restarted.
    @OmittedIfEmpty package var isOver = false
    package var reason = ""
    /// The last lines of output before the process exited.
    package var output: [String]?
    /// When the next restart is due, in seconds since 1970; nil if none is scheduled.
    package var nextTry: Int64?
    /// The result of the health checks; nil if the replica has none.
    package var health: Reported<Health>?
    /// The output of the failing health check.
    package var healthReason: String?
    /// Whether the replica is unhealthy and has never passed its check.
    @OmittedIfEmpty package var wasNeverHealthy = false
    /// See ``SlotStatus/hasUnusableCheck``.
    @OmittedIfEmpty package var hasUnusableCheck = false
    /// The result so far of a check that a deploy has given to a serving container. ``health`` stays healthy meanwhile.
    package var newCheck: Reported<Health>?
    /// See ``SlotStatus/failingCheck``.
    package var failingCheck: String?
    /// See ``CheckStanding/waived``.
    @OmittedIfEmpty package var isCheckWaived = false
    /// See ``SlotStatus/isAnswering``.
    @OmittedIfEmpty package var isAnswering = false
    /// Set only for a job that is between runs.
    package var restingState: Reported<RestingState>?
    package var endpoints: [Port] = []
    /// The hash of the spec that the replica is running or about to run.
    package var specification: SpecificationHash?
    /// See ``Replica/accessHash``.
    package var accessHash: String?

    package init(_ status: SlotStatus, endpoints: [Endpoint], specification: SpecificationHash?, accessHash: String?) {
        state = .known(status.state)
        address = status.address?.description
        (pid, startedAt, restarts, reason) = (status.pid, status.startedAt, status.restarts, status.reason)
        restartsInARow = status.restartsInARow
        if status.endedPID > 0 { endedPID = status.endedPID }
        exitStatus = status.exitStatus
        isOver = status.isOver
        if !status.output.isEmpty { output = status.output }
        if status.nextTry > 0 { nextTry = status.nextTry }
        health = status.health.map { .known($0) }
        if !status.healthReason.isEmpty { healthReason = status.healthReason }
        if status.checkStanding == .onTrial { newCheck = exchange(&health, with: .known(.healthy)) }
        wasNeverHealthy = health == .known(.unhealthy) && !status.hasBeenHealthy
        hasUnusableCheck = status.health == .unhealthy && status.hasUnusableCheck
        failingCheck = status.failingCheck
        isCheckWaived = status.checkStanding == .waived
        isAnswering = status.isAnswering
        restingState = status.restingState.map { .known($0) }
        self.endpoints = endpoints.map(Port.init)
        self.specification = specification
        self.accessHash = accessHash
    }

    /// Whether the replica passes its health check, or has none.
    package var isHealthy: Bool { health.map { $0 == .known(.healthy) } ?? true }

    /// Whether the replica is ready for requests while it runs.
    package var isServing: Bool { isHealthy || isCheckWaived && isAnswering }

    /// The health that decides a deploy's outcome; nil if the replica has no check.
    package var checkResult: Reported<Health>? {
        isCheckWaived ? .known(isAnswering ? .healthy : .starting) : newCheck ?? health
    }

    /// Whether the process has exited in the course of its normal work, and is restarted or running again.
    package func hasRecycled(as service: Service) -> Bool { service.mayRecycle && exitStatus == 0 && !isOver }

    /// Whether an unhealthy replica may only be slow to start.
    package var mayStillStart: Bool { wasNeverHealthy && !hasUnusableCheck }

    /// Whether the process has exited with status 0, and will not be restarted.
    package var hasCompleted: Bool { state == .known(.stopped) && isOver }

    /// Whether this status is about a container with the given spec. A status without a spec matches any.
    package func describes(_ wanted: SpecificationHash) -> Bool { specification ?? wanted == wanted }

    /// The state and its reason: `failed: exited with status 1`.
    package var summary: String { reason.isEmpty ? state.rawValue : "\(state.rawValue): \(reason)" }
}

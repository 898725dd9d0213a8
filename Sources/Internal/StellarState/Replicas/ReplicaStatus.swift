package import StellarCore
import StellarStore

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
    /// The number of consecutive restarts; nil means 0. It is stored so that the count survives a daemon restart.
    package var restartsInARow: Int?
    /// The id of the replica's process that exited most recently, so that a restarted daemon recognizes an exit it has
    /// already seen.
    package var endedPID: UInt32?
    /// See ``SlotStatus/exitStatus``. Version 0.4.0 does not report it.
    package var exitStatus: UInt32?
    /// True if the process has exited and will not be restarted; otherwise nil.
    package var isOver: Bool?
    package var reason = ""
    /// The last lines of output before the process exited.
    package var output: [String]?
    /// When the next restart is due, in seconds since 1970; nil if none is scheduled.
    package var nextTry: Int64?
    /// The result of the health checks; nil if the replica has none.
    package var health: Reported<Health>?
    /// The output of the failing health check.
    package var healthReason: String?
    /// True if the replica is unhealthy and has never passed its check; otherwise nil.
    package var wasNeverHealthy: Bool?
    /// See ``SlotStatus/hasUnusableCheck``; nil means false.
    package var hasUnusableCheck: Bool?
    /// The result so far of a check that a deploy has given to a serving container. ``health`` stays healthy meanwhile.
    package var newCheck: Reported<Health>?
    /// Set only for a job that is between runs. Version 0.4.0 does not report it.
    package var restingState: Reported<RestingState>?
    package var endpoints: [Port] = []
    /// The hash of the spec that the replica is running or about to run.
    package var specification: SpecificationHash?

    package init(_ status: SlotStatus, endpoints: [Endpoint], specification: SpecificationHash? = nil) {
        state = .known(status.state)
        address = status.address?.description
        (pid, startedAt, restarts, reason) = (status.pid, status.startedAt, status.restarts, status.reason)
        if status.restartsInARow > 0 { restartsInARow = status.restartsInARow }
        if status.endedPID > 0 { endedPID = status.endedPID }
        exitStatus = status.exitStatus
        if status.isOver { isOver = true }
        if !status.output.isEmpty { output = status.output }
        if status.nextTry > 0 { nextTry = status.nextTry }
        health = status.health.map { .known($0) }
        if !status.healthReason.isEmpty { healthReason = status.healthReason }
        if status.isTryingNewCheck { newCheck = exchange(&health, with: .known(.healthy)) }
        if health == .known(.unhealthy), !status.hasBeenHealthy { wasNeverHealthy = true }
        if status.health == .unhealthy, status.hasUnusableCheck { hasUnusableCheck = true }
        restingState = status.restingState.map { .known($0) }
        self.endpoints = endpoints.map(Port.init)
        self.specification = specification
    }

    /// Whether the replica receives requests while it runs: it passes its health check, or has none.
    package var isServing: Bool { health.map { $0 == .known(.healthy) } ?? true }

    /// Whether an unhealthy replica may only be slow to start.
    package var mayStillStart: Bool { wasNeverHealthy == true && hasUnusableCheck != true }

    /// Whether the process has exited with status 0, and will not be restarted.
    package var hasCompleted: Bool { state == .known(.stopped) && isOver == true }

    /// Whether this status is about a container with the given spec. A status without a spec matches any.
    package func describes(_ wanted: SpecificationHash) -> Bool { specification ?? wanted == wanted }

    /// The state and its reason: `failed: exited with status 1`.
    package var summary: String { reason.isEmpty ? state.rawValue : "\(state.rawValue): \(reason)" }

    /// The replica's entry for the ``ServiceDirectory``; nil unless it is running and has an address.
    package var replica: Replica? {
        guard state == .known(.running), let address = address.flatMap({ IPv4Address($0) }) else { return nil }
        var replica = Replica(address: address, endpoints: endpoints, startedAt: startedAt, pid: pid)
        replica.isServing = isServing
        replica.isStarting = health == .known(.starting)
        return replica
    }
}

extension StoreBackend {
    /// The status that a node reports for one of its replicas.
    package func status(of id: ContainerID, on node: String) -> ReplicaStatus? {
        get(NestedKey(node, id), from: Tables.replicas)
    }

    /// The status of a replica and when it was reported, in seconds since 1970.
    package func report(of id: ContainerID, on node: String) -> (status: ReplicaStatus, time: Int64)? {
        row(NestedKey(node, id), in: Tables.replicas).map { ($0.value, Int64($0.stamp.milliseconds / 1000)) }
    }
}

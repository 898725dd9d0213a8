package import StellarCore
import StellarStore

/// What a slot does, as its node reports it.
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
    /// Seconds since 1970.
    package var startedAt: Int64 = 0
    package var restarts = 0
    /// For the next start of the daemon; nil is 0.
    package var restartsInARow: Int?
    /// For the next start of the daemon: the id of the process that ended last; nil if no process has ended.
    package var endedPID: UInt32?
    /// For the next start of the daemon: its process ended for good; nil is false.
    package var isOver: Bool?
    package var reason = ""
    /// The last lines that its process printed before it ended; nil is none.
    package var output: [String]?
    /// When it is started again, in seconds since 1970; nil if that is not planned.
    package var nextTry: Int64?
    /// What checks show; nil where nothing checks it.
    package var health: Reported<Health>?
    /// What the checks say that failed; nil is nothing.
    package var healthReason: String?
    package var endpoints: [Port] = []
    /// What it is, or is about to be, made from.
    package var specification: SpecificationHash?

    package init(_ status: SlotStatus, endpoints: [Endpoint], specification: SpecificationHash? = nil) {
        state = .known(status.state)
        address = status.address?.description
        (pid, startedAt, restarts, reason) = (status.pid, status.startedAt, status.restarts, status.reason)
        if status.restartsInARow > 0 { restartsInARow = status.restartsInARow }
        if status.endedPID > 0 { endedPID = status.endedPID }
        if status.isOver { isOver = true }
        if !status.output.isEmpty { output = status.output }
        if status.nextTry > 0 { nextTry = status.nextTry }
        health = status.health.map { .known($0) }
        if !status.healthReason.isEmpty { healthReason = status.healthReason }
        self.endpoints = endpoints.map(Port.init)
        self.specification = specification
    }

    /// The state and its reason: `failed: it ended with status 1`.
    package var summary: String { reason.isEmpty ? state.rawValue : "\(state.rawValue): \(reason)" }

    /// As others find it; nil unless it runs.
    package var replica: Replica? {
        guard state == .known(.running), let address = address.flatMap({ IPv4Address($0) }) else { return nil }
        var replica = Replica(address: address, endpoints: endpoints, startedAt: startedAt, pid: pid)
        replica.isServing = health.map { $0 == .known(.healthy) } ?? true
        return replica
    }
}

extension StorePort {
    /// The status that a node reports for one of its replicas.
    package func fact(of id: ContainerID, on node: String) -> ReplicaStatus? {
        get(NestedKey(node, id), from: Tables.replicas)
    }

    /// The status of a replica and when it was reported, in seconds since 1970.
    package func report(of id: ContainerID, on node: String) -> (fact: ReplicaStatus, time: Int64)? {
        row(NestedKey(node, id), in: Tables.replicas).map { ($0.value, Int64($0.stamp.milliseconds / 1000)) }
    }
}

package import StellarAPI
package import StellarCore
package import StellarPeers
import StellarRPC
package import StellarRuntime
package import StellarState
import StellarSystem
import SwiftProtobuf

/// Reads the resource usage of replicas from each node's kernel.
package struct ReplicaMeter: Sendable {
    package var cluster: ClusterOperations
    package var runtime: ContainerRuntime
    /// The containerd namespace.
    package var namespace: String
    /// Returns the restart count of a replica on this node.
    package var restarts: @Sendable (ContainerID) -> Int

    package init(
        cluster: ClusterOperations,
        runtime: ContainerRuntime,
        namespace: String,
        restarts: @escaping @Sendable (ContainerID) -> Int
    ) {
        self.cluster = cluster
        self.runtime = runtime
        self.namespace = namespace
        self.restarts = restarts
    }

    package func read(_ request: ReplicaUsageRequest, cache: LiveAppCache) async throws -> ReplicaUsageResponse {
        let selections = request.names.isEmpty ? nil : try ReplicaSearch.selections(request.names)
        let homes = selections.map(cache.nodes(of:))
        let nodes = await cluster.members().filter { $0.isAvailable || homes?.contains($0.id) != false }
        let shares = await cluster.everywhere(nodes, here: { try await here() }, there: { try await $0.usage() })
        var response = ReplicaUsageResponse()
        response.missing = shares.missing()
        response.replicas = shares.flatMap { $0.value ?? [] }.filter { usage in
            guard let selections, let id = ContainerID(usage.replica) else { return selections == nil }
            return selections.contains { $0.contains(id) }
        }
        return response
    }

    /// Returns the usage of this node's running replicas.
    package func here() async throws -> [ReplicaUsage] {
        try await runtime.containers().compactMap { container -> ReplicaUsage? in
            guard let id = ContainerID(container.id), let task = container.task, task.status == .running,
                let used = ContainerCgroup(namespace: namespace, id: container.id).usage()
            else { return nil }
            let traffic = Self.traffic(ProcFile.read("/proc/\(task.pid)/net/dev") ?? "")
            return .with {
                ($0.replica, $0.node, $0.time) = (container.id, cluster.own.id, UInt64(MonotonicTime.now.nanoseconds))
                ($0.cpu, $0.memory) = (used.cpu, used.memory)
                ($0.memoryLimit, $0.processes) = (used.memoryLimit ?? 0, used.processes)
                ($0.received, $0.sent) = traffic
                $0.measuredAt.seconds = WallClock.now()
                $0.restarts = UInt32(clamping: restarts(id))
            }
        }
    }

    /// Sums the traffic of a network namespace's interfaces, except loopback. In `/proc/PID/net/dev` (proc_pid_net(5)),
    /// each name is followed by eight receive counters and then the transmit counters.
    package static func traffic(_ table: String) -> (received: UInt64, sent: UInt64) {
        var (received, sent): (UInt64, UInt64) = (0, 0)
        for line in table.split(separator: "\n") {
            let parts = line.split(separator: ":")
            guard parts.count == 2, !parts[0].hasSuffix("lo") else { continue }
            let numbers = parts[1].split(separator: " ").compactMap { UInt64($0) }
            guard numbers.count >= 9 else { continue }
            (received, sent) = (received &+ numbers[0], sent &+ numbers[8])
        }
        return (received, sent)
    }
}

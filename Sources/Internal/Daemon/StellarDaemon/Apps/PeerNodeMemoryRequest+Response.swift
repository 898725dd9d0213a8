import StellarAPI
import StellarCore
import StellarHost
import StellarPlanning
import StellarRuntime
import SwiftProtobuf

extension PeerNodeMemoryRequest {
    /// Each replica costs a few reads in the cgroup file system, and a sample is enough.
    private static let maximumReplicas: Int = 1024

    init(_ ids: [ContainerID]) {
        self.init()
        replicas = ids.prefix(Self.maximumReplicas).map(\.description)
    }

    /// Measures this host, and the requested replicas that run on it.
    ///
    /// - Parameter namespace: the containerd namespace.
    func response(namespace: String) -> PeerNodeMemoryResponse {
        let host: HostHealth = HostHealth.now()
        var response: PeerNodeMemoryResponse = PeerNodeMemoryResponse()
        response.available = UInt64(clamping: host.memoryTotal - host.memoryUsed)
        // The ID becomes part of a path, so it must be a valid one.
        for id in replicas.prefix(Self.maximumReplicas) where ContainerID(id) != nil {
            // A kernel without the memory controller reports zero.
            guard let used = ContainerCgroup(namespace: namespace, id: id).usage()?.memory, used > 0 else { continue }
            response.replicas[id] = used
        }
        return response
    }
}

extension PeerNodeMemoryResponse {
    var decoded: NodeMemory {
        var memory: NodeMemory = NodeMemory(available: available)
        for (text, used) in replicas {
            if let id = ContainerID(text) { memory.replicas[id] = used }
        }
        return memory
    }
}

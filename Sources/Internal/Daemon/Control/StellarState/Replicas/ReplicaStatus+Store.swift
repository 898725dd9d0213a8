package import StellarCore
package import StellarPlanning
import StellarStore

extension ReplicaStatus {
    package init(_ status: SlotStatus, endpoints: [Endpoint], specification: SpecificationHash? = nil) {
        self.init(status, endpoints: endpoints, specification: specification, accessHash: endpoints.accessHash)
    }

    /// The replica's entry for the ``ServiceDirectory``; nil unless it is running and has an address.
    package var replica: Replica? {
        guard state == .known(.running), let address = address.flatMap({ IPv4Address($0) }) else { return nil }
        var replica = Replica(address: address, endpoints: endpoints, startedAt: startedAt, pid: pid)
        replica.isServing = isServing
        replica.isAnswering = isAnswering
        replica.isStarting = health == .known(.starting) && !isAnswering
        replica.specification = specification
        replica.accessHash = accessHash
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

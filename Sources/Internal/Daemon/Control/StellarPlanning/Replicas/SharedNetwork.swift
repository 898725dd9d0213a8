package import StellarCore

/// The network namespace of a replica, which the containers of its sidecars join.
package struct SharedNetwork: Sendable, Hashable {
    package var owner: ContainerID
    package var hostname: String
    /// Identifies the owner's container. A container that replaces it has another namespace.
    package var instance: String

    package init(owner: Slot, instance: String) {
        self.owner = owner.id
        hostname = owner.service.hostname ?? owner.id.description
        self.instance = instance
    }
}

extension DesiredApp {
    /// For each replica that goes wherever another replica in its network namespace goes, that other replica.
    ///
    /// The replica that is hardest to move leads, and only that one is rescheduled.
    package var networkLeaders: [ContainerID: ContainerID] {
        guard specs.contains(where: { $0.services.contains { $0.networkOwner != nil } }) else { return [:] }
        let slots: [Slot] = replicas.map(\.slot)
        var leaders: [ContainerID: ContainerID] = [:]
        for (owner, group) in Dictionary(grouping: slots, by: { $0.service.networkOwner ?? $0.id.service })
        where group.contains(where: { $0.id.service != owner }) {
            guard let leader = group.min(by: { $0.service.mobility < $1.service.mobility }) else { continue }
            for slot in group where slot.id != leader.id && slot.service.volumes.isEmpty {
                leaders[slot.id] = leader.id
            }
        }
        return leaders
    }

    /// Assigns the replicas that share a network namespace to the node of their leader.
    package mutating func followNetworkLeaders() {
        for (follower, leader) in networkLeaders {
            assignment[follower] = assignment[leader]
            moves[follower] = nil
        }
    }
}

extension Service {
    /// A rank that is lower for a service that is harder to move.
    fileprivate var mobility: Int {
        let ties = [!volumes.isEmpty, reasonToStay != nil, placementPreference != nil, runsOnce, networkOwner == nil]
        return ties.firstIndex(of: true) ?? ties.count
    }
}

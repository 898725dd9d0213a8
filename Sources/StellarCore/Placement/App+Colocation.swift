extension App {
    /// The services that must run on the same node as `service`, directly or through other services, in the app's order.
    /// This includes `service` itself, unless its replicas can run on any nodes.
    package func servicesSharingNode(with service: Service) -> [Service] {
        servicesSharingNode(with: service, among: Array(services.indices))
    }

    /// ``servicesSharingNode(with:)`` for each service, by its name. This compares only services that have something in common.
    package var servicesSharingNodes: [String: [Service]] {
        var (users, linked): ([String: Set<Int>], Set<Int>) = ([:], [])
        let owners: Set<String> = Set(services.indices.compactMap { services[$0].networkOwner })
        for (index, service) in services.enumerated() {
            for volume in service.volumes where volume.scope != .replica {
                users[volume.name, default: []].insert(index)
            }
            if service.networkOwner != nil || owners.contains(service.name) || !service.dataMounts.isEmpty {
                linked.insert(index)
            }
        }
        for shared in users.values where shared.count > 1 { linked.formUnion(shared) }
        return services.indices.reduce(into: [:]) { tied, index in
            let others: [Int] = linked.contains(index) ? Array(linked) : [index]
            tied[services[index].name] = servicesSharingNode(with: services[index], among: others)
        }
    }

    private func servicesSharingNode(with service: Service, among indices: [Int]) -> [Service] {
        var (tied, others): ([Int], [Int]) = ([], indices)
        var pending: [Service] = [service]
        while let next = pending.popLast() {
            let end: Int = others.partition { next.mustShareNode(with: services[$0]) }
            pending += others[end...].map { services[$0] }
            tied += others[end...]
            others.removeSubrange(end...)
        }
        return tied.sorted().map { services[$0] }
    }

    /// The volumes that must be on the same node as a replica: it mounts them, or shares a node with a replica that does.
    package func volumes(tiedTo replica: ContainerID, among volumes: some Sequence<VolumeID>) -> [VolumeID] {
        guard let service = service(named: replica.service) else { return [] }
        let group: [Service] = servicesSharingNode(with: service)
        guard !group.isEmpty else { return volumes.filter(service.volumeIDs(of: replica).contains) }
        return volumes.filter { volume in volume.app == name && group.contains { $0.uses(volume) } }
    }

    /// Whether a volume is one of ``volumes(tiedTo:among:)``.
    package func isVolume(_ volume: VolumeID, tiedTo replica: ContainerID) -> Bool {
        !volumes(tiedTo: replica, among: [volume]).isEmpty
    }
}

extension Service {
    /// Whether all replicas of two services must run on one node. The relation is symmetric, and `other` may be this service.
    fileprivate func mustShareNode(with other: Service) -> Bool {
        networkOwner == other.name || other.networkOwner == name || sharesVolume(with: other)
            || sharesHostPath(with: other)
    }
}

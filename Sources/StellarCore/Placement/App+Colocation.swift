extension App {
    /// The services that must run on the same node as `service`, directly or through other services, in the app's order.
    /// This includes `service` itself, unless its replicas can run on any nodes.
    package func servicesSharingNode(with service: Service) -> [Service] {
        var names: Set<String> = []
        var pending = [service]
        while let next = pending.popLast() {
            for other in services where !names.contains(other.name) && next.mustShareNode(with: other) {
                names.insert(other.name)
                pending.append(other)
            }
        }
        return services.filter { names.contains($0.name) }
    }
}

extension Service {
    /// Whether all replicas of two services must run on one node. The relation is symmetric, and `other` may be this service.
    fileprivate func mustShareNode(with other: Service) -> Bool {
        if networkOwner == other.name || other.networkOwner == name { return true }
        if !volumes.isEmpty, !sharedVolumeNames.isDisjoint(with: other.sharedVolumeNames) { return true }
        return sharesHostPath(with: other)
    }
}

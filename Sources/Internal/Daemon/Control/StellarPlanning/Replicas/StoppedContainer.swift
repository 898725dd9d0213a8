package import StellarCore

/// The container of a replica that `stop` has ended. It keeps its files, and runs again if the replica returns to its node.
package struct StoppedContainer: Sendable, Hashable, Codable {
    package var node: String
    package var specification: SpecificationHash

    /// nil if the replica has no container yet.
    init?(of replica: DesiredReplica) {
        guard let node = replica.node, !replica.isHeld, replica.declared.job == nil else { return nil }
        self.node = node
        specification = SpecificationHash(of: replica.service)
    }
}

extension DesiredApp {
    /// The containers that are kept without a process. An update, a restore, a removal or a move of their volumes discards them.
    package var stoppedContainers: [ContainerID: StoppedContainer] { containers(keptBy: Array(overrides.values)) }

    private func containers(keptBy stops: [Override]) -> [ContainerID: StoppedContainer] {
        var kept: [ContainerID: StoppedContainer] = [:]
        for stop in stops where !stop.containers.isEmpty {
            guard let service = stop.change.service, !isRestoring(service) else { continue }
            let state: ServiceOverride = override(of: service)
            for (number, container) in stop.containers where !state.isRemoved {
                let id: ContainerID = ContainerID(app: name, service: service, replica: number)
                // A deploy that starts the service may first wait for its dependencies.
                guard let replica = replica(id), state.isStopped || replica.isHeld && replica.node == container.node,
                    SpecificationHash(of: replica.service) == container.specification,
                    replica.service.volumeIDs(of: id).allSatisfy({
                        volumes.primary(of: $0)?.node ?? container.node == container.node
                    })
                else { continue }
                kept[id] = container
            }
        }
        return kept
    }

    /// The containers that the replicas have, with or without a process.
    func containers(of service: String) -> [ContainerID: StoppedContainer] {
        let stop: Override? = overrides[Override.Aspect.running.subject(service)]
        return replicas(of: service).reduce(into: containers(keptBy: stop.map { [$0] } ?? [])) { found, replica in
            found[replica.id] = StoppedContainer(of: replica) ?? found[replica.id]
        }
    }

    /// ``assignment``, plus the stopped containers on nodes that can start them.
    func assignmentWithStopped(_ input: PlacementInput) -> Assignment {
        var all: Assignment = assignment
        for (id, container) in stoppedContainers where input.nodes.contains(where: { $0.id == container.node }) {
            all[id] = container.node
        }
        return all
    }
}

import StellarCore
import StellarPlanning

/// Remembers which replicas of a rolling update are old and which are new, to label their progress.
struct ReplicaVersions: Sendable {
    private var current: [ContainerID: ReplicaVersion] = [:]
    private var previous: [ContainerID: ReplicaVersion] = [:]

    /// The old replicas that the last update has left alone.
    var keptOld: Set<ContainerID> { Set(current.keys.filter { current[$0] == .old && previous[$0] == .old }) }

    /// Call this for each state that is sent to the nodes.
    mutating func update(to desired: DesiredApp) {
        previous = current
        guard let rollout = desired.rollout, !rollout.isFirstStart else { return }
        func returns(_ service: String) -> Bool {
            rollout.phase.failure.map {
                $0.ending == .rolledBack || desired.release.stop?.unchanged.contains(service) == true
            }
                ?? false
        }
        for replica in desired.replicas where replica.standing == .outdated {
            current[replica.id] = returns(replica.id.service) ? .new : .old
        }
        for (name, replicas) in Dictionary(grouping: desired.updatedReplicas, by: \.id.service) {
            let isChanged =
                current.keys.contains { $0.service == name } || desired.changesContainers(of: name)
                || rollout.base?.app.service(named: name)?.healthCheck != replicas[0].service.healthCheck
            for replica in replicas where isChanged { current[replica.id] = returns(name) ? .old : .new }
        }
    }

    func label(_ event: SlotProgress) -> SlotProgress {
        var event = event
        // A replica that moves leaves its previous version behind on the other node.
        event.version = ([.deleting, .removed].contains(event.state) ? previous : current)[event.id]
        return event
    }
}

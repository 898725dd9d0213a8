import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// A replica whose whole service is leaving, but that keeps running and serving until its dependents have exited.
struct LingeringReplica {
    var dependents: Set<String>
    /// When it stops in any case.
    var deadline: ContinuousClock.Instant
}

/// Stops services in the reverse order of `depends_on`, so that a worker can still save its work when it is told to stop.
extension Reconciler {
    /// How often to look whether replicas on other nodes have exited.
    static let exitInterval = Duration.milliseconds(50)

    /// Tells the state machine of a replica that it is no longer wanted, unless it must wait for its dependents.
    ///
    /// - Parameter app: The spec that the replica belonged to.
    func unassign(_ id: ContainerID, from app: App?) {
        guard lingering[id] == nil else { return }
        let placed: Set<String> = cache.current.apps[id.app]?.activeServices ?? []
        let dependents = (app?.services ?? []).filter {
            $0.job == nil && !placed.contains($0.name) && app?.dependencies(of: $0.name).contains(id.service) == true
        }
        guard machines[id]?.hasProcess == true, !placed.contains(id.service), !dependents.isEmpty else {
            return send(id) { $0.apply(nil) }
        }
        let limit = dependents.map(\.stopLimit).reduce(.zero, +)
        lingering[id] = LingeringReplica(dependents: Set(dependents.map(\.name)), deadline: clock.now + limit)
    }

    /// Removes each lingering replica of an app once its dependents have exited, and waits for that.
    ///
    /// - Returns: The replicas that could not be removed.
    func removeLingering(of app: String, _ progress: @escaping Progress) async -> [SlotFailure] {
        await withTaskGroup(of: [SlotFailure].self) { group in
            for id in lingering.keys.sorted() where id.app == app {
                group.addTask { await self.removeInTurn(id, progress) }
            }
            var failures: [SlotFailure] = []
            for await more in group { failures += more }
            return failures
        }
    }

    private func removeInTurn(_ id: ContainerID, _ progress: @escaping Progress) async -> [SlotFailure] {
        while let replica = lingering[id], clock.now < replica.deadline,
            await isStopping(replica.dependents, of: id.app)
        {
            guard (try? await waitForSlotChange(until: clock.now + Self.exitInterval)) != nil else { return [] }
        }
        if lingering.removeValue(forKey: id) != nil { send(id) { $0.apply(nil) } }
        guard machines[id] != nil else { return [] }
        return await request([id], progress) { machine, token in machine.requestRemoval(token) }
    }

    /// Whether a replica of these services still has a process on a node that it is no longer assigned to.
    func isStopping(_ services: Set<String>, of app: String, besides own: ContainerID? = nil) async -> Bool {
        // A daemon that has only just gone may be restarting, and its containers keep running.
        let nodes = await volumes.nodes.nodes().filter { $0.isAvailable || $0.lastSeen < NodeView.leaveGrace }
        let available = Set(nodes.map(\.id))
        let assignment = cache.current.apps[app]?.activeAssignment
        func isLeaving(_ id: ContainerID, from node: String) -> Bool {
            id.app == app && services.contains(id.service) && assignment?[id] != node
        }
        return machines.values.contains { $0.id != own && $0.hasProcess && isLeaving($0.id, from: node.id) }
            || available.subtracting([node.id]).contains { other in
                store.rows(in: Tables.replicas, under: other, prefix: "\(app).").contains {
                    isLeaving($0.key.child, from: other) && $0.value.pid > 0
                }
            }
    }
}

extension Service {
    /// The longest that a replica should need to stop, including the time that its node needs to report that.
    var stopLimit: Duration { (drainTimeout ?? Self.defaultDrainTimeout) + stopGracePeriod + .seconds(5) }
}

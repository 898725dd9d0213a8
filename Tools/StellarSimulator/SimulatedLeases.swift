import SimulatedGossip
import StellarAgent
import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Requests leases from other nodes over simulated calls.
struct SimulatedLeases: LeaseBackend {
    let life: SimulatedLife
    let cluster: ClusterSimulation

    func livePeers() -> [String] {
        cluster.views(of: life.index).filter { !$0.isSelf && $0.status == .alive }.map(\.id)
    }

    func claim(_ claims: [LeaseClaim], sent: MonotonicTime) async -> [String: [ContainerID: String]] {
        cluster.note(claims, by: life.index)
        let own = cluster.node(life.index).id
        let environment = SimulatedEnvironment(life: life, cluster: cluster)
        return await environment.call(environment.nodes().filter(\.isReachable), limit: .seconds(1)) { _, daemon in
            await daemon.reconciler.grant(claims, to: own, sent: sent)
        }
    }
}

extension ClusterSimulation {
    /// Returns a node's lease table. Its grants survive a daemon restart, but not a reboot.
    func leaseTable(_ index: Int, _ clock: HostClock) -> LeaseTable {
        LeaseTable(grants[index] ?? LeaseGrants(since: clock.monotonic), clock: clock) { self.grants[index] = $0 }
    }

    /// Tracks which replicas released their lease because they are no longer run-once, and which hold one again.
    fileprivate func note(_ claims: [LeaseClaim], by index: Int) {
        for claim in claims {
            let id = claim.slot.description
            if claim.isHeld {
                hosts[index].containers[id]?.gaveLeaseBack = false
            } else if claim.term <= .zero, !runsOnce(id, as: index) {
                hosts[index].containers[id]?.gaveLeaseBack = true
            }
        }
    }

    /// Called when a run-once replica starts. Records a violation if it is also running on another node.
    func startedOnce(_ id: String, on index: Int) {
        guard runsOnce(id, as: index) else { return }
        for other in hosts.indices where other != index {
            // A replica that started before its service became run-once may keep running until its node learns of the
            // change and requests a lease.
            guard let container = hosts[other].containers[id], container.isRunning, container.service.runsOnce,
                !container.gaveLeaseBack
            else { continue }
            // Nothing can stop a container while its daemon is down. Guarantees.md documents this exception.
            guard runsOnce(id, as: other), time - (outages[other] ?? .min / 2) > Self.outageLimit else { continue }
            ledger.add(.twice, at: time, "\(id) on nodes \(other) and \(index)")
        }
    }

    /// Whether the given node considers a replica run-once. Nodes can disagree while a newer command is propagating.
    func runsOnce(_ id: String, as index: Int) -> Bool {
        guard let id = ContainerID(id), let daemon = lives[index]?.daemon else { return false }
        return daemon.reconciler.cache.current.serviceThatRunsOnce(id) != nil
    }

    /// Nanoseconds that a daemon has after an outage to notice that it lost a lease and to stop the replica.
    private static let outageLimit: Int64 = 45_000_000_000
}

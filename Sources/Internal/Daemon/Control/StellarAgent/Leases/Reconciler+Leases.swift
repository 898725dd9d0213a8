import Logging
package import StellarCore
package import StellarPlanning
package import StellarState
package import StellarSystem

/// Leases for replicas that may run on at most one node.
extension Reconciler {
    /// Acquires the lease that an `"availability": "once"` replica needs to run on this node. If the replica's process is
    /// already running (`isRunning`), resumes the existing lease instead.
    package func claim(_ slot: Slot, isRunning: Bool) async throws {
        guard slot.service.runsOnce else {
            // The service needs no lease now. Release any lease left from an earlier revision that had `"availability":
            // "once"`.
            if await leases.has(slot.id), cache.current.serviceThatRunsOnce(slot.id) == nil {
                await leases.release(slot.id)
            }
            return
        }
        let term = slot.service.leaseTerm
        guard !isRunning else { return await leases.resume(slot.id, term: term) }
        try await leases.acquire(slot.id, term: term)
    }

    /// Throws if the replica needs a lease and this node cannot hold it. Called just before the process starts, because
    /// creating the container can be slow, and meanwhile the lease may expire or a deploy may make a lease necessary.
    nonisolated func permit(_ slot: Slot) async throws {
        if slot.service.runsOnce {
            try await leases.check(slot.id)
        } else if let service = cache.current.serviceThatRunsOnce(slot.id) {
            try await leases.acquire(slot.id, term: service.leaseTerm)
        }
    }

    /// Handles a lease request from the node `other`. Refuses the lease for any replica that still has a process on this node,
    /// even if that process was started without a lease.
    ///
    /// - Returns: The refused replicas; see ``LeaseGrants/claim(_:by:sent:now:)``.
    package func grant(_ claims: [LeaseClaim], to other: String, sent: MonotonicTime) async -> [ContainerID: String] {
        let waiting = await leases.waiting
        let taken = claims.filter { claim in
            guard !claim.isHeld, claim.term > .zero, !waiting.contains(claim.slot) else { return false }
            return !isRecovered || machines[claim.slot].map { $0.hasProcess || !$0.isIdle } ?? false
        }.map(\.slot)
        var refused = await leases.grant(claims.filter { !taken.contains($0.slot) }, to: other, sent: sent)
        for slot in taken { refused[slot] = node.id }
        return refused
    }

    /// Stops a replica whose lease could not be renewed. Requests are not drained, because another node may soon start the
    /// replica.
    func leaseLost(_ loss: Leases.Loss) {
        let id = loss.slot
        guard machines[id] != nil else { return }
        logger.warning(
            "cannot reach a majority of nodes; stopping a replica that has availability: once",
            metadata: ["replica": "\(id)"]
        )
        // Request a normal stop only if the replica is still assigned to this node. In either case, kill the process at the
        // deadline: a replica that is already being removed could otherwise keep running after its lease expires.
        if machines[id]?.desired != nil {
            send(id) { $0.requestStop(because: "its node could not reach a majority of the cluster") }
        }
        machines[id]?.withdrawn = nil
        queue.submit { [weak self, runner, leases, clock] in
            guard (try? await clock.sleep(until: loss.deadline)) != nil, await !leases.has(id), self != nil else {
                return
            }
            runner.processes.kill(id)
        }
    }
}

extension AppCache {
    /// The replica's service if it has `"availability": "once"`; otherwise nil.
    package func serviceThatRunsOnce(_ id: ContainerID) -> Service? {
        apps[id.app]?.replica(id).flatMap { $0.declared.runsOnce ? $0.service : nil }
    }
}

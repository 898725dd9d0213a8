import Logging
package import StellarCore
package import StellarState
package import StellarSystem

/// Slots that may run on one node at most.
extension Reconciler {
    /// Returns when a slot may run here, or goes on here.
    package func claim(_ slot: Slot, isRunning: Bool) async throws {
        guard slot.service.runsOnce else {
            // An earlier version may have needed one.
            if await leases.has(slot.id), book.current.serviceThatRunsOnce(slot.id) == nil {
                await leases.release(slot.id)
            }
            return
        }
        let term = slot.service.leaseTerm
        guard !isRunning else { return await leases.resume(slot.id, term: term) }
        try await leases.acquire(slot.id, term: term)
    }

    /// The last check before a process starts. The steps before it may have taken long, and the app may have changed meanwhile.
    nonisolated func permit(_ slot: Slot) async throws {
        if slot.service.runsOnce {
            try await leases.check(slot.id)
        } else if let service = book.current.serviceThatRunsOnce(slot.id) {
            try await leases.acquire(slot.id, term: service.leaseTerm)
        }
    }

    /// Answers another node that asks for slots. One whose process is still here is not free, whatever the rules were when it was
    /// started.
    ///
    /// - Returns: what is refused; see ``LeaseGrants/claim(_:by:sent:now:)``.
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

    /// Another node may run the slot soon. Its process ends, without waiting for anything.
    func leaseLost(_ loss: Leases.Loss) {
        let id = loss.slot
        guard machines[id] != nil else { return }
        logger.warning(
            "most nodes cannot be reached: a replica that may run once stops here",
            metadata: ["slot": "\(id)"]
        )
        // One that is being removed needs the kill, too: its drain and its grace can be longer than the lease.
        if machines[id]?.desired != nil { send(id) { $0.requestStop(because: "most nodes could not be reached") } }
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
    /// The form of a replica; nil if it may run twice.
    package func serviceThatRunsOnce(_ id: ContainerID) -> Service? {
        apps[id.app]?.placed.service(of: id).flatMap { $0.runsOnce ? $0 : nil }
    }
}

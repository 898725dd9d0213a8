import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Keeps a replica from starting beside a container that it takes over from.
///
/// Renaming a service or renumbering a replica gives the same volumes, host directories or host ports to a new container. Two
/// databases would otherwise write to the same files.
extension Reconciler {
    /// Returns when the leaving containers that `slot` must not run beside have stopped.
    ///
    /// - Throws: A `SlotFailure` that shows the replica as waiting, if one of them cannot be stopped.
    func waitForPredecessors(of slot: Slot) async throws {
        // They hold their volumes and ports, although their state machines have yet to learn that they are leaving.
        if lingering[slot.id] == nil, slot.service.hasDataOnNodes || slot.service.networkMode == .host {
            _ = await removeLingering(of: slot.id.app) { _ in }
        }
        try await waitForOtherSingleton(before: slot)
        var users: [ContainerID] = []
        let ids = slot.service.volumeIDs(of: slot.id)
        if !ids.isEmpty {
            // Until the records have arrived, any container may look like a leftover.
            await receiveRecords(within: recordsWait)
            // Only the host knows what a container from before the daemon's start has mounted.
            users = try await volumes.disk.users(of: ids).filter { !$0.isTemporary }
        }
        let others = machines.values.filter { machine in
            guard machine.desired == nil, machine.id.app == slot.id.app, let former = machine.former else {
                return false
            }
            return former.sharesFolders(with: slot.service)
                || former.networkMode == .host && slot.service.networkMode == .host
        }
        for id in Set(users + others.map(\.id)).sorted() where machines[id]?.desired == nil && !mayRun(slot, beside: id)
        {
            // A replica whose own removal is due must not wait, because the other one may be waiting for that removal.
            if machines[slot.id]?.isLeaving == false {
                guard await !request([id], { _ in }, { $0.requestRemoval($1) }).isEmpty else { continue }
            }
            guard try await runner.runtime.container(id)?.task?.isAlive == true else { continue }
            throw SlotFailure(id: slot.id, code: .failedPrecondition, reason: "\(id) has not stopped yet").waiting
        }
    }

    /// Waits until a singleton's predecessor has exited, if that has another name, number or node.
    private func waitForOtherSingleton(before slot: Slot) async throws {
        guard let desired = cache.current.apps[slot.id.app], desired.rollout?.isFirstStart == false,
            desired.app.isSingleton(slot.service), let base = desired.baseSpec
        else { return }
        let earlier = base.services.filter {
            $0.name == slot.id.service || desired.app.service(named: $0.name) == nil && base.isSingleton($0)
        }
        let deadline = clock.now + (earlier.map(\.stopLimit).max() ?? .zero)
        while clock.now < deadline, await isStopping(Set(earlier.map(\.name)), of: slot.id.app, besides: slot.id) {
            try await waitForSlotChange(until: clock.now + Self.exitInterval)
        }
    }

    /// Whether the app's current spec runs the services of `slot` and of a leaving replica side by side on the same data.
    private func mayRun(_ slot: Slot, beside leaving: ContainerID) -> Bool {
        guard let app = cache.current.apps[leaving.app]?.app, app.service(named: slot.id.service) != nil,
            let former = machines[leaving]?.former, let service = app.service(named: leaving.service),
            service.replicas > 0
        else { return false }
        return service.volumeIDs(of: leaving) == former.volumeIDs(of: leaving)
            && service.writableFolders == former.writableFolders && service.networkMode == former.networkMode
            && (leaving.service != slot.id.service || app.startsFirst(service))
    }
}

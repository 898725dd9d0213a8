import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Sidecars: containers that join the network namespace of another replica, their owner.
///
/// The namespace lasts as long as the owner's container, so a sidecar is unaffected when the owner's process restarts. A
/// sidecar records which container it has joined, and is replaced when another one runs. The exception is an owner that
/// configures its network, such as a VPN client. It gets a new namespace at each start, and its sidecars restart to join it.
extension Reconciler {
    /// How often a sidecar that waits for its owner checks whether it is still wanted itself.
    private static let ownerInterval = Duration.milliseconds(50)

    /// Returns the network that a sidecar should be in, after waiting for any step of its owner that is in progress.
    ///
    /// - Returns: nil if `slot` is not a sidecar, or if its owner is not running on this node.
    func sharedNetwork(for slot: Slot) async throws -> SharedNetwork? {
        guard let name = slot.service.networkOwner else { return nil }
        while let owner = networkOwner(named: name, in: slot.id.app) {
            if machines[owner.id]?.isIdle == true, !awaitsTunnel(slot, of: owner) {
                let container = try await runner.runtime.container(owner.id)
                guard let container, container.task?.isAlive == true else { return nil }
                return SharedNetwork(owner: owner, instance: container.instance)
            }
            guard slot.id.isTemporary || machines[slot.id]?.desired != nil else { break }
            try await waitForSlotChange(until: clock.now + Self.ownerInterval)
        }
        return nil
    }

    /// Whether a sidecar must wait for its owner's first health check, because its traffic could still bypass the VPN.
    private func awaitsTunnel(_ sidecar: Slot, of owner: Slot) -> Bool {
        guard !isShuttingDown, owner.service.needsFreshNetwork, let machine = machines[owner.id] else { return false }
        return machine.hasProcess && machine.status.health == .starting
            && sidecar.service.dependsOn[owner.id.service] == .healthy
    }

    /// See ``SlotObservation/isInOldNamespace``.
    func isInOldNamespace(_ sidecar: ObservedContainer, owner: ContainerID) -> Bool {
        guard machines[owner]?.desired?.slot.service.needsFreshNetwork == true, let task = sidecar.task else {
            return false
        }
        return task.isAlive && runner.network.isProcess(task.pid, outsideNamespaceOf: owner)
    }

    private func networkOwner(named service: String, in app: String) -> Slot? {
        slots.filter { $0.id.app == app && $0.id.service == service && $0.service.networkMode == .cluster }
            .min { $0.id < $1.id }
    }

    /// Makes the sidecars of a running replica start, or check that they are still in its network.
    func wakeSidecars(of owner: ContainerID) {
        let sidecars = machines.values.filter {
            $0.id.app == owner.app && $0.desired?.slot.service.networkOwner == owner.service
        }
        for id in sidecars.map(\.id).sorted() { send(id) { $0.request(.noticed) } }
    }
}

extension Slot {
    /// This slot with the network that it joins.
    ///
    /// - Throws: A `SlotFailure` that shows the replica as waiting, if it is a sidecar and `network` is nil.
    func joining(_ network: SharedNetwork?) throws -> Slot {
        if network == nil, let owner = service.networkOwner {
            let reason = "it uses the network of \(id.app).\(owner), which is not running on this node"
            throw SlotFailure(id: id, code: .failedPrecondition, reason: reason).waiting
        }
        var slot = self
        slot.sharedNetwork = network
        return slot
    }
}

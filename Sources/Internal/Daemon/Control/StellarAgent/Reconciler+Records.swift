import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Applies changes in the apps' desired state to this node. The agent only reads the desired state; the orchestrator writes it.
extension Reconciler {
    /// Tells the state machines which operations are in the journal.
    func journaled(_ operations: [ContainerID: SlotOperation]) {
        for (id, operation) in operations {
            ensureMachine(id)
            machines[id]?.journal = operation
        }
    }

    /// Passes an app's desired state to this node's state machines, without changing the host.
    package func apply(_ name: String) {
        let cache = cache.current
        // If the app's record cannot be decoded (a newer Stellar release may have written it), leave the app's replicas
        // unchanged.
        guard cache.undecodable[name] == nil else { return }
        guard applied[name] != cache.versions[name] || cache.apps[name] == nil else { return }
        // Remember the applied version, to skip repeated work. Forget it if the app is gone, so that the app is applied again
        // if another node restores that same version.
        applied[name] = cache.apps[name] == nil ? nil : cache.versions[name]
        directory.setServices(cache.apps[name]?.services.map(\.name) ?? [], of: name)
        directory.setUntested(in: self.cache.received.apps[name], of: name)
        let slots = cache.apps[name].map(slots(of:)) ?? []
        let gone = Set(known(of: name).map(\.id)).subtracting(slots.map(\.id))
        let released: Set<ContainerID> = keepStopped(of: name, cache.apps[name]?.stoppedContainers ?? [:])
        // Compute each spec's hash only once. The key is the whole spec and not the service name, because replicas of one
        // service have different specs during a rollout.
        var hashes: [Service: SpecificationHash] = [:]
        for slot in slots {
            let hash = hashes[slot.service] ?? SpecificationHash(of: slot.service)
            hashes[slot.service] = hash
            lingering[slot.id] = nil
            let isNew = machines[slot.id]?.desired?.specification != hash
            send(slot.id) { $0.apply(DesiredSlot(slot, specification: hash)) }
            if isNew { machines[slot.id]?.introducedBy = cache.versions[name]?.command }
            if released.contains(slot.id) { machines[slot.id]?.wasStopped = true }
        }
        let spec = cache.apps[name].map { App(name: name, services: $0.release.app.services + $0.removedServices) }
        let earlier = exchange(&appliedSpecs[name], with: slots.isEmpty ? nil : spec)
        for id in gone.sorted() { unassign(id, from: earlier) }
        if !slots.isEmpty || !gone.isEmpty || !released.isEmpty { pending.insert(name) }
    }

    /// Notes which of an app's containers stay although they have no replica.
    ///
    /// - Returns: Those that no longer do. Each has a state machine, which starts or removes it.
    private func keepStopped(of app: String, _ containers: [ContainerID: StoppedContainer]) -> Set<ContainerID> {
        let own = containers.filter { $0.value.node == node.id }.mapValues(\.specification)
        let released: [ContainerID] = stopped.keys.filter { $0.app == app && own[$0] == nil }.sorted()
        for id in released {
            stopped[id] = nil
            ensureMachine(id)
        }
        stopped.merge(own) { _, new in new }
        return Set(released)
    }

    private func known(of app: String) -> [Slot] {
        machines.values.compactMap { $0.id.app == app ? $0.desired?.slot : nil }
    }

    /// Applies the changed apps, and reconciles their replicas in the background.
    func cacheChanged(_ names: Set<String>) {
        for name in names.sorted() {
            apply(name)
            reconcileInBackground(name)
        }
    }

    /// Defers background reconciliation of the app `name` while `body` runs. The command in `body` then starts the replicas
    /// itself, and can report all progress to the user.
    package func holding<Result: Sendable>(
        _ name: String,
        _ body: @Sendable () async throws -> Result
    ) async rethrows -> Result {
        commands[name, default: 0] += 1
        defer {
            commands[name, default: 1] -= 1
            if commands[name] == 0 {
                commands[name] = nil
                reconcileInBackground(name)
            }
        }
        return try await body()
    }

    private func reconcileInBackground(_ name: String) {
        guard commands[name] == nil, pending.contains(name) else { return }
        queue.submit { [weak self] in
            guard let self, (try? await self.recover()) != nil else { return }
            for failure in await self.reconcile(name, .noticed, { _ in }) {
                self.logger.warning(
                    "cannot update a replica",
                    metadata: ["replica": "\(failure.id)", "reason": "\(failure.reason)"]
                )
            }
        }
    }

    /// The replicas that this node should run. None goes back to older code on its data because of a conflict.
    private func slots(of desired: DesiredApp) -> [Slot] {
        let slots = desired.slots(on: node.id)
        guard slots.contains(where: \.service.hasDataOnNodes) else { return slots }
        let history = AppHistory(of: desired.name, in: store)
        let lost = history.lost(in: desired).map { ($0.release, history[$0.release.parent]?.release.pinned) }
        return slots.map { slot in
            let status = { [store, node] in store.status(of: slot.id, on: node.id) }
            // The version that won is older only if it has the image that the lost one replaced.
            for (release, parent) in lost
            where slot.service.isPulled && parent?.service(named: slot.id.service)?.hasImage(of: slot.service) == true
                && release.pinned.service(named: slot.id.service)?.hasImage(of: slot.service) == false
            {
                if case let kept = slot.keepingUpgrade(to: release, status: status()), kept != slot { return kept }
            }
            return desired.keepingUpgrade(of: slot, status: status())
        }
    }
}

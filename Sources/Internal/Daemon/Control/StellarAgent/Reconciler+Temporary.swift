import Logging
package import StellarCore
package import StellarPlanning
import StellarState
import StellarSystem

/// Temporary containers, those of `sctl run` and of job runs. They are not replicas and have no state machine. After a crash,
/// the daemon removes those of `sctl run`.
extension Reconciler {
    /// Pulls the container's image if necessary.
    ///
    /// - Parameter pulls: Called before a pull begins.
    package func prepare(temporary slot: Slot, _ pulls: @escaping @Sendable () -> Void) async throws {
        try await recover()
        if try await !runner.hasImage(slot.service) {
            pulls()
            try await runner.ensureImage(slot.service) { _ in }
        }
    }

    /// Creates the container and its task. Call ``prepare(temporary:_:)`` first.
    package func make(temporary slot: Slot) async throws {
        try checkNotShuttingDown(slot.id)
        let slot = try await slot.joining(sharedNetwork(for: slot))
        try await checkHostPaths(of: slot)
        let id = slot.id.description
        do {
            let address =
                slot.service.network ? try await addresses.allocate([id], node: node.id)[id] : nil
            _ = try await runner.makeTask(slot, address)
            await recordHostPaths(of: slot)
        } catch {
            await remove(temporary: slot.id)
            throw error
        }
    }

    /// Removes the container, even if the calling task is cancelled. A failed removal is retried in the background.
    package func remove(temporary id: ContainerID) async {
        let isRemoved = await Task { await tryRemoveForeign(id.description) }.value
        guard !isRemoved else { return }
        queue.submit { [weak self] in await self?.removeForeign([id.description]) }
    }
}

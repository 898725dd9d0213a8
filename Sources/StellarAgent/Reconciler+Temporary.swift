import Logging
package import StellarCore
package import StellarState

/// Containers that no app has. What a crash leaves of them goes at the next start, like everything that belongs to no app.
extension Reconciler {
    /// - Parameter pulls: called where the image has to be pulled.
    package func prepare(temporary slot: Slot, _ pulls: @escaping @Sendable () -> Void) async throws {
        try await recover()
        if try await !runner.hasImage(slot.service) {
            pulls()
            try await runner.ensureImage(slot.service) { _ in }
        }
    }

    /// After ``prepare(temporary:_:)``.
    package func make(temporary slot: Slot) async throws {
        let id = slot.id.description
        do {
            let address =
                slot.service.network ? try await addresses.allocate([id], node: node.id)[id] : nil
            _ = try await runner.makeTask(slot, address)
        } catch {
            await remove(temporary: slot.id)
            throw error
        }
    }

    /// Also where the task that made it was cancelled. If it fails, it is tried again until it is done.
    package func remove(temporary id: ContainerID) async {
        let isRemoved = await Task { await isForeignRemoved(id.description) }.value
        guard !isRemoved else { return }
        queue.submit { [weak self] in await self?.removeForeign([id.description]) }
    }
}

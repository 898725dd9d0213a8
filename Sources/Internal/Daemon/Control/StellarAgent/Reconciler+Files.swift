package import StellarCore
import StellarPlanning
package import StellarState
import StellarSystem

/// Makes the files of a stopped or crashing replica reachable, for `sctl cp`.
extension Reconciler {
    /// How many seconds a restarted process must run before it no longer counts as crashing.
    private static let steadyTime: Int64 = 10

    /// Runs `body` while a replica's container has a task, with all its mounts.
    ///
    /// A container without a process gets a task that never starts, and its next start waits for `body`.
    package func withTask(
        of id: ContainerID,
        by requester: Requester,
        _ body: @Sendable () async throws -> Void
    ) async throws {
        try await recover()
        // The copy would end with the process.
        while let status = machines[id]?.status, status.pid > 0, status.restartsInARow > 0,
            now.seconds - status.startedAt < Self.steadyTime
        {
            try await waitForSlotChange(until: clock.now + .seconds(1))
        }
        let isDone: Bool = try await starts.withLock(id) {
            let container: ObservedContainer? = try await runner.runtime.container(id)
            guard container?.task?.isAlive != true else { return false }
            guard let slot = machines[id]?.desired?.slot ?? cache.current.apps[id.app]?.replica(id)?.slot,
                container?.isMade(from: SpecificationHash(of: slot.service)) == true
            else {
                throw StellarError(.failedPrecondition, "\(id) has no container; see: \(Remedy("why", id.app))")
            }
            try await withIdleTask(of: slot, by: requester, body)
            return true
        }
        if !isDone { try await body() }
    }

    private func withIdleTask(
        of slot: Slot,
        by requester: Requester,
        _ body: @Sendable () async throws -> Void
    ) async throws {
        try await checkHostPaths(of: slot)
        let address: IPv4Address? = await addresses.address(of: slot.id.description, node: node.id)
        let result: Result<Void, any Error>
        do {
            try await volumes.using(slot.service.volumeIDs(of: slot.id), by: requester) { [runner] in
                _ = try await runner.renewTask(slot, address)
            }
            result = .success(try await body())
        } catch {
            result = .failure(error)
        }
        try await shielded { [runner] in try await runner.stop(slot.id, grace: .zero) }
        try result.get()
    }
}

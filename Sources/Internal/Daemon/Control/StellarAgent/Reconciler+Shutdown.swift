import Logging
import StellarCore
import StellarPlanning
import StellarState

extension Reconciler {
    private static let shutdownReason = "the node is shutting down"

    /// Drains and stops all containers, each with its own signal and grace period, and starts no others from now on.
    ///
    /// The containers stay in place, so the next daemon starts them again.
    package func shutDown() async {
        isShuttingDown = true
        do {
            try await recover()
            await stop(Array(machines.keys), because: Self.shutdownReason)
            try await stopRemainingContainers()
            _ = try await writeStatus()
        } catch {
            logger.error("cannot stop all containers", metadata: ["reason": "\(StellarError(of: error).message)"])
        }
    }

    /// Stops job runs, and replicas whose state machines did not know about their process.
    private func stopRemainingContainers() async throws {
        let running = try await runner.runtime.containers().filter { $0.task?.isAlive == true }
        await withDiscardingTaskGroup { [runner] group in
            for container in running {
                guard let id = ContainerID(container.id) else { continue }
                group.addTask { try? await runner.stop(id, grace: container.grace ?? Service.defaultStopGracePeriod) }
            }
        }
    }

    /// Drains and stops replicas, dependents first, and waits for them. The caller must first prevent their start, or they restart.
    func stop(_ replicas: [ContainerID], because reason: String) async {
        // A service has more transitive dependencies than any service that it depends on.
        let groups = Dictionary(grouping: replicas) { appliedSpecs[$0.app]?.dependencies(of: $0.service).count ?? .max }
        for (_, ids) in groups.sorted(by: { $0.key > $1.key }) { await stopTogether(ids, because: reason) }
    }

    private func stopTogether(_ replicas: [ContainerID], because reason: String) async {
        for id in replicas where machines[id]?.desired != nil { send(id) { $0.requestStop(because: reason) } }
        // Queue a request behind each stop. It is expected to fail, because the replica cannot start.
        _ = await request(replicas.filter { machines[$0] != nil }, { _ in }) { machine, token in
            machine.desired == nil ? machine.requestRemoval(token) : machine.request(.noticed, token)
        }
    }

    /// During a shutdown, throws a `SlotFailure` that shows the container as waiting.
    func checkNotShuttingDown(_ id: ContainerID) throws {
        guard isShuttingDown else { return }
        throw SlotFailure(id, StellarError(.unavailable, Self.shutdownReason)).waiting
    }
}

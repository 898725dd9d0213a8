import StellarSystem

// These use the cgroup freezer directly. containerd cannot pause the task of `sctl run`, which is never started, and it cannot
// resume a task while another call for that task is stuck in the frozen cgroup.
extension ContainerRuntime {
    /// Prepares to freeze all processes of a container. Returns nil if it has none.
    package func freezeWatchdog(for id: String) async throws -> FreezeWatchdog? {
        guard try await taskProcess(id)?.status ?? .stopped != .stopped else { return nil }
        let cgroup = ContainerCgroup(namespace: namespace, id: id)
        return try await blocking(evenIfCancelled: true) { try FreezeWatchdog(for: cgroup) }
    }

    /// Runs `body` while no command is being started in a container. New commands wait until it returns, because runc fails or
    /// hangs if it starts one in a frozen container.
    package func holdingCommands<Result>(in id: String, _ body: () async throws -> Result) async throws -> Result {
        try await commandStarts.withLock(id, body)
    }
}

package import StellarAPI
package import StellarCore
package import StellarPlanning
package import StellarState

/// Manages the containers for `sctl run`, and the tasks for `sctl cp`. Each serves one command, and is removed afterwards.
package struct TemporaryContainers: Sendable {
    package typealias Notice = @Sendable (String) -> Void
    package typealias Body = @Sendable () async throws -> Void

    /// Readies this node for a service that is not deployed, and returns the replica that a deploy would make of it.
    package var admit: @Sendable (ApplicationCreateRequest, Requester, @escaping Notice) async throws -> Slot
    /// Pulls a container's image.
    package var prepare: @Sendable (Slot, _ pulls: @escaping @Sendable () -> Void) async throws -> Void
    /// Creates a container and its network. The main process is never started; commands run through exec.
    package var make: @Sendable (Slot) async throws -> Void
    package var remove: @Sendable (ContainerID) async -> Void
    /// Returns a container's IP address; nil if it has none or no longer exists.
    package var address: @Sendable (ContainerID) async -> IPv4Address?
    /// See `Reconciler.withTask(of:by:_:)`.
    package var withTask: @Sendable (ContainerID, Requester, Body) async throws -> Void

    package init(
        admit: @escaping @Sendable (ApplicationCreateRequest, Requester, @escaping Notice) async throws -> Slot,
        prepare: @escaping @Sendable (Slot, _ pulls: @escaping @Sendable () -> Void) async throws -> Void,
        make: @escaping @Sendable (Slot) async throws -> Void,
        remove: @escaping @Sendable (ContainerID) async -> Void,
        address: @escaping @Sendable (ContainerID) async -> IPv4Address?,
        withTask: @escaping @Sendable (ContainerID, Requester, Body) async throws -> Void
    ) {
        self.admit = admit
        self.prepare = prepare
        self.make = make
        self.remove = remove
        self.address = address
        self.withTask = withTask
    }
}

package import StellarCore
package import StellarState

/// Manages the containers for `sctl run`. Each runs one command, is removed afterwards, and belongs to no app.
package struct TemporaryContainers: Sendable {
    /// Pulls a container's image.
    package var prepare: @Sendable (Slot, _ pulls: @escaping @Sendable () -> Void) async throws -> Void
    /// Creates a container and its network. The main process is never started; commands run through exec.
    package var make: @Sendable (Slot) async throws -> Void
    package var remove: @Sendable (ContainerID) async -> Void
    /// Returns a container's IP address; nil if it has none or no longer exists.
    package var address: @Sendable (ContainerID) async -> IPv4Address?

    package init(
        prepare: @escaping @Sendable (Slot, _ pulls: @escaping @Sendable () -> Void) async throws -> Void,
        make: @escaping @Sendable (Slot) async throws -> Void,
        remove: @escaping @Sendable (ContainerID) async -> Void,
        address: @escaping @Sendable (ContainerID) async -> IPv4Address?
    ) {
        self.prepare = prepare
        self.make = make
        self.remove = remove
        self.address = address
    }
}

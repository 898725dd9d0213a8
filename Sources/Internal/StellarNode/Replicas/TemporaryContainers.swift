import StellarCore
import StellarState

/// Manages the containers for `sctl run`. Each runs one command, is removed afterwards, and belongs to no app.
struct TemporaryContainers: Sendable {
    /// Pulls a container's image.
    var prepare: @Sendable (Slot, _ pulls: @escaping @Sendable () -> Void) async throws -> Void
    /// Creates a container and its network. The main process is never started; commands run through exec.
    var make: @Sendable (Slot) async throws -> Void
    var remove: @Sendable (ContainerID) async -> Void
    /// Returns a container's IP address; nil if it has none or no longer exists.
    var address: @Sendable (ContainerID) async -> IPv4Address?
}

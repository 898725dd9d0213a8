import StellarCore
import StellarState

/// Containers that run one command of a person, and are gone with it. No app has them.
struct TemporaryContainers: Sendable {
    /// Gets the image of one.
    var prepare: @Sendable (Slot, _ pulls: @escaping @Sendable () -> Void) async throws -> Void
    /// Makes one, with its network. Its own process waits before its program; commands run beside it.
    var make: @Sendable (Slot) async throws -> Void
    var remove: @Sendable (ContainerID) async -> Void
    /// The address of one; nil if it has none or no longer exists.
    var address: @Sendable (ContainerID) async -> IPv4Address?
}

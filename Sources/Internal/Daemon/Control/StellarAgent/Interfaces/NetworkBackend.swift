package import StellarCore

/// Manages container networking on the host. The daemon implements it in `HostNetwork`. All methods are idempotent.
package protocol NetworkBackend: Sendable {
    /// The path of the container's network namespace, whether or not it exists.
    func namespacePath(_ id: ContainerID) -> String
    func makeNamespace(_ id: ContainerID) async throws
    /// Connects the namespace through CNI and returns its IP address; nil if `loopbackOnly` is set.
    func attach(_ id: ContainerID, loopbackOnly: Bool) async throws -> IPv4Address?
    /// Whether the namespace exists and is connected: false after a reboot.
    func isAttached(_ id: ContainerID) async throws -> Bool
    /// Whether a process is known to be in another network namespace than the container's current one.
    func isProcess(_ pid: UInt32, outsideNamespaceOf id: ContainerID) -> Bool
    /// The IP address of a connected namespace, if it has one.
    func address(_ id: String) async throws -> IPv4Address?
    /// Disconnects the container (CNI DEL) and deletes its namespace.
    func detach(_ id: String) async throws
    /// The ids of the containers that have a network namespace.
    func attachedIDs() async throws -> [String]
}

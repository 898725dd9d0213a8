package import StellarCore
package import StellarState

/// The files of containers on the host.
///
/// Every call is safe to repeat.
package protocol FilesPort: Sendable {
    /// Makes the directory with the container's own hosts, hostname and resolv.conf.
    ///
    /// - Parameter address: the container's; nil without the network.
    func prepare(_ slot: Slot, address: IPv4Address?) async throws -> SlotFiles
    /// The files of a slot, whether or not they are there.
    func files(_ id: ContainerID) -> SlotFiles
    /// Removes the container's directory with its log.
    func remove(_ id: String) async throws
    /// The ids that have a directory.
    func ids() async throws -> [String]
    /// The last lines of the container's output, oldest first.
    ///
    /// - Parameter since: milliseconds since 1970: earlier lines are of an earlier process.
    func lastLines(_ id: ContainerID, count: Int, since: Int64) async -> [String]
    /// Removes the logs of replicas that have been gone for long.
    func removeOldLogs() async
    /// Why the disk of the containers has no room left, in words; nil while it has.
    func shortage() async -> String?
}

extension FilesPort {
    package func removeOldLogs() async {}
    package func shortage() async -> String? { nil }
}

package import StellarCore
package import StellarPlanning

/// Manages each container's directory on the host. All methods are idempotent.
package protocol FilesBackend: Sendable {
    /// Creates the container's directory with its hosts, hostname and resolv.conf files.
    ///
    /// - Parameter address: The container's IP address; nil if it has no network.
    func prepare(_ slot: Slot, address: IPv4Address?) async throws -> SlotFiles
    /// The paths of a container's files, whether or not they exist.
    func files(_ id: ContainerID) -> SlotFiles
    /// Removes the container's directory. Its log is kept for a while, and the next container with the same id continues it.
    func remove(_ id: String) async throws
    /// The ids of the containers that have a directory.
    func ids() async throws -> [String]
    /// The last lines of the container's output, oldest first.
    ///
    /// - Parameter since: A time in milliseconds since 1970. The lines start with the process that started closest to it.
    func lastLines(_ id: ContainerID, count: Int, since: Int64) async -> [String]
    /// Removes the logs of replicas that were deleted long ago.
    func removeOldLogs() async
    /// An error message if the containers' disk is full or read-only; otherwise nil.
    func shortage() async -> String?
    /// Throws if the disk of a host path is not mounted, or if a path that `user` has used is missing.
    func checkHostPaths(_ paths: [String], for user: HostPathUser) async throws
    /// Records that `user` uses these host paths, and which disks they are on.
    func recordHostPaths(_ paths: [String], for user: HostPathUser) async throws
}

extension FilesBackend {
    package func removeOldLogs() async {}
    package func shortage() async -> String? { nil }
}

/// An app that mounts a host path. An app that is removed and deployed again is a new user.
package struct HostPathUser: Sendable, Hashable, Codable {
    var app: String
    var createdAt: Int64?

    package init(app: String, createdAt: Int64?) {
        self.app = app
        self.createdAt = createdAt
    }
}

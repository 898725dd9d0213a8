import StellarCore
import StellarState
import StellarSystem
import Synchronization

/// Keeps a replica and `sctl run` from running the service's command on the same data at once, which would corrupt a database.
///
/// The lock files of databases do not prevent that: they hold a process id, which means nothing in another container.
final class DataReservations: Sendable {
    private let reserved = Mutex<Set<ContainerID>>([])
    /// Held while a replica's task is created or its data is reserved.
    private let lock = KeyedLock<ContainerID>()

    /// Reserves a replica's data for `sctl run` until ``release(_:)``.
    ///
    /// - Parameter isRunning: Whether the replica has a process.
    /// - Throws: ``ClusterError`` (failedPrecondition) if the replica or another `sctl run` is using the data.
    func reserve(_ replica: ContainerID, isRunning: () async throws -> Bool) async throws {
        try await lock.withLock(replica) {
            let service = "\(replica.app).\(replica.service)"
            guard try await !isRunning() else {
                throw ClusterError(
                    .failedPrecondition,
                    "cannot run the command of \(service) a second time: \(replica) is using its data, and two copies could "
                        + "corrupt it. Give another command (sctl run \(service) -- COMMAND), or first: sctl apps stop \(service)"
                )
            }
            guard reserved.withLock({ $0.insert(replica).inserted }) else { throw Self.inUse(replica) }
        }
    }

    func release(_ replica: ContainerID) {
        reserved.withLock { _ = $0.remove(replica) }
    }

    /// Runs `createTask` for a replica, unless its data is reserved.
    func starting(_ replica: ContainerID, createTask: () async throws -> UInt32) async throws -> UInt32 {
        try await lock.withLock(replica) {
            guard !reserved.withLock({ $0.contains(replica) }) else { throw Self.inUse(replica) }
            return try await createTask()
        }
    }

    private static func inUse(_ replica: ContainerID) -> ClusterError {
        ClusterError(
            .failedPrecondition,
            "the data of \(replica) is in use by \"sctl run \(replica.app).\(replica.service)\"; stop that command first"
        )
    }
}

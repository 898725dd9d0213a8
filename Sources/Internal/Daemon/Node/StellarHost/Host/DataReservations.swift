package import StellarCore
import StellarSystem
import Synchronization

/// Keeps a replica and `sctl run` from running the service's command on the same data at once, which would corrupt a database.
///
/// The lock files of databases do not prevent that: they hold a process id, which means nothing in another container.
package final class DataReservations: Sendable {
    /// The value says whether the reservation covers all replicas of the service.
    private let reserved = Mutex<[ContainerID: Bool]>([:])
    /// Held while a replica's task is created or its data is reserved.
    private let lock = KeyedLock<ContainerID>()

    /// Reserves a replica's data for `sctl run` until ``release(_:)``.
    ///
    /// - Parameters:
    ///   - wholeService: whether all replicas of the service use the same data.
    ///   - running: returns the containers that have a process.
    /// - Throws: `StellarError` (failedPrecondition) if a replica or another `sctl run` is using the data.
    func reserve(_ replica: ContainerID, wholeService: Bool, running: () async throws -> [ContainerID]) async throws {
        try await lock.withLock(replica) {
            let service = "\(replica.app).\(replica.service)"
            let users = try await running().filter { !$0.isTemporary }
            if let user = users.first(where: { Self.covers($0, reserved: replica, wholeService: wholeService) }) {
                throw StellarError(
                    .failedPrecondition,
                    "cannot run the default command of \(service): \(user) is using its data, and a second copy could "
                        + "corrupt it. Specify another command (\(Remedy("run", service, "--", "COMMAND"))), "
                        + "or stop the service first: \(Remedy("stop", service))"
                )
            }
            try checkFree(replica)
            reserved.withLock { $0[replica] = wholeService }
        }
    }

    package func release(_ replica: ContainerID) {
        reserved.withLock { $0[replica] = nil }
    }

    /// Runs `createTask` for a replica, unless its data is reserved.
    package func starting(_ replica: ContainerID, createTask: () async throws -> UInt32) async throws -> UInt32 {
        try await lock.withLock(replica) {
            if !replica.isTemporary { try checkFree(replica) }
            return try await createTask()
        }
    }

    private static func covers(_ id: ContainerID, reserved: ContainerID, wholeService: Bool) -> Bool {
        id == reserved || wholeService && id.app == reserved.app && id.service == reserved.service
    }

    private func checkFree(_ replica: ContainerID) throws {
        let reservations = reserved.withLock { $0 }
        guard reservations.contains(where: { Self.covers(replica, reserved: $0.key, wholeService: $0.value) }) else {
            return
        }
        throw StellarError(
            .failedPrecondition,
            "the data of \(replica) is in use by \(Remedy("run", "\(replica.app).\(replica.service)")); stop that command first"
        )
    }
}

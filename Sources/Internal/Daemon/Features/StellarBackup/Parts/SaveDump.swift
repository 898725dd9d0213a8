package import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarSystem

package struct SavedDump: Sendable, Codable {
    var replica: ContainerID
    package var snapshot: String
    var size: UInt64
    package var commands: BackupPolicy.Commands
    /// The TCP ports on which the replica accepted connections from other hosts.
    var ports: Set<UInt16>
    /// The volumes that a restore empties before it loads the dump.
    var replaces: [VolumeID] = []

    /// The name of the file in the snapshot.
    package var file: String { Self.file(of: replica) }

    static func file(of replica: ContainerID) -> String { "\(replica).dump" }
}

/// Backs up the output of a service's dump command. Runs on the replica's node.
struct SaveDump: BackupTask {
    static let kind = "SaveDump"

    /// How long a dump may print nothing.
    private static let stallLimit = Duration.seconds(3600)
    /// How long the replica gets to start, for example after a reboot of its node.
    private static let startLimit = Duration.seconds(10)
    private static let pollInterval = Duration.seconds(1)

    var backup: String
    var replica: ContainerID

    func run(in session: BackupSession) async throws -> SavedDump {
        let container = session.context.host.container(of: replica)
        let app = session.context.apps.context.cache.current.apps[replica.app]?.app
        guard let commands = app?.service(named: replica.service)?.backup.commands else {
            throw StellarError(.aborted, "\(replica) no longer has a dump command; run the backup again")
        }
        let clock = session.context.clock
        let deadline = clock.now + Self.startLimit
        while !container.isRunning, clock.now < deadline { try await clock.sleep(for: Self.pollInterval) }
        guard container.isRunning else {
            throw StellarError(
                .failedPrecondition,
                "cannot dump \(replica), because it is not running (see: \(Remedy("why", replica)))"
            )
        }
        let summary = try await session.repository.save(
            file: SavedDump.file(of: replica),
            tags: [BackupCatalog.tag(of: backup)],
            progress: session.step("Backing up a dump of \(replica)")
        ) { sink in
            try await container.dump(commands.dump, stallLimit: Self.stallLimit, to: sink)
        }
        return SavedDump(
            replica: replica,
            snapshot: summary.snapshot,
            size: summary.size,
            commands: commands,
            ports: try await container.openPorts()
        )
    }
}

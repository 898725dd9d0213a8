package import Logging
package import StellarAPI
package import StellarAgent
import StellarCore
package import StellarHost
package import StellarOrchestrator
package import StellarPeers
import StellarState
import SwiftProtobuf

/// The parts of the daemon that backups and restores use.
package struct BackupContext: Sendable {
    /// The search path for restic. A version in /usr/local/bin overrides the distribution's.
    package static let resticSearchPath = "/usr/local/bin:/usr/bin:/bin"

    var cluster: ClusterOperations
    var apps: Orchestrator
    var reconciler: Reconciler
    var volumes: HostVolumes
    var images: ImageKeeper
    var commands: ReplicaCommands
    /// nil if access control is off.
    var access: AccessParts?
    var dataDirectory: String
    var logger: Logger

    package init(
        cluster: ClusterOperations,
        apps: Orchestrator,
        reconciler: Reconciler,
        volumes: HostVolumes,
        images: ImageKeeper,
        commands: ReplicaCommands,
        access: AccessParts?,
        dataDirectory: String,
        logger: Logger
    ) {
        self.cluster = cluster
        self.apps = apps
        self.reconciler = reconciler
        self.volumes = volumes
        self.images = images
        self.commands = commands
        self.access = access
        self.dataDirectory = dataDirectory
        self.logger = logger
    }

    var own: String { cluster.own.id }

    func session(at location: BackupLocation, report: @escaping BackupReporter = { _ in }) throws -> BackupSession {
        let repository = try ResticRepository(location, node: own, directory: "\(dataDirectory)/backups")
        return BackupSession(context: self, repository: repository, report: report)
    }
}

/// Receives the progress of a backup or restore. It must not block.
package typealias BackupReporter = @Sendable (BackupEvent) -> Void

/// One operation on a backup location.
struct BackupSession: Sendable {
    var context: BackupContext
    var repository: ResticRepository
    var report: BackupReporter

    /// Reports the start of a step, and returns the function that reports its progress.
    @discardableResult
    func step(_ text: String) -> ResticRepository.Progress {
        report(.with { $0.step = text })
        return { bytes, total in report(.with { ($0.step, $0.bytes, $0.total) = (text, bytes, total) }) }
    }

    func warn(_ text: String) { report(.with { $0.warning = text }) }
}

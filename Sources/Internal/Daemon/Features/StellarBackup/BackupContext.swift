package import Logging
package import StellarAPI
package import StellarAgent
import StellarCore
package import StellarOrchestrator
package import StellarPeers
import StellarPlanning
import StellarState
import StellarStore
package import StellarSystem
import SwiftProtobuf

/// The parts of the daemon that backups and restores use.
package struct BackupContext: Sendable {
    /// The search path for restic. A version in /usr/local/bin overrides the distribution's.
    package static let resticSearchPath = "/usr/local/bin:/usr/bin:/bin"

    var cluster: any BackupCluster
    var apps: Orchestrator
    var reconciler: Reconciler
    var host: any BackupHost
    /// nil in simulations.
    var access: AccessParts?
    /// nil in simulations.
    var history: DiskHistory?
    /// nil in simulations.
    var hostMounts: LocalHostMounts?
    var random: RandomSource
    var logger: Logger
    /// Per-app lock, so that no restore installs data that a newer one is deleting.
    let stagingLock = KeyedLock<String>()
    let clusterRestoreLock = KeyedLock<SingleKey>()

    package init(
        cluster: any BackupCluster,
        apps: Orchestrator,
        reconciler: Reconciler,
        host: any BackupHost,
        access: AccessParts?,
        history: DiskHistory? = nil,
        hostMounts: LocalHostMounts? = nil,
        random: RandomSource = .system,
        logger: Logger
    ) {
        self.cluster = cluster
        self.apps = apps
        self.reconciler = reconciler
        self.host = host
        self.access = access
        self.history = history
        self.hostMounts = hostMounts
        self.random = random
        self.logger = logger
    }

    var own: String { cluster.own.id }
    var clock: HostClock { cluster.clock }
    var volumes: any VolumeBackend { reconciler.volumes.disk }
    var policy: PrivilegePolicy { apps.context.policy }
    var images: any BackupImages { host.images }

    func randomNumber() -> UInt64 {
        var random = random
        return random.next()
    }

    /// Random bytes in Base32.
    func randomText(bytes count: Int) -> String {
        var random = random
        return Base32.text(random.bytes(count))
    }

    func session(
        at location: BackupLocation,
        for requester: Requester,
        report: @escaping BackupReporter = { _ in }
    ) throws -> BackupSession {
        BackupSession(
            context: self,
            repository: try host.repository(at: location),
            requester: requester,
            report: report
        )
    }
}

/// Receives the progress of a backup or restore. It must not block.
package typealias BackupReporter = @Sendable (BackupEvent) -> Void

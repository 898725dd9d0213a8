import StellarCore
import StellarOrchestrator
import StellarState

/// Passes the orchestrator's requests for backups to the ``BackupCoordinator``.
struct BackupsBeforeDeploys: AppBackups {
    /// Weak, because the coordinator holds the orchestrator.
    weak var coordinator: BackupCoordinator?

    func backUp(_ app: String, only volumes: [VolumeID]?, note: (String) -> Void) async throws -> String {
        guard let coordinator else { throw CancellationError() }
        // The user who deploys gets no access to the backup, so the deploy role is enough.
        return try await coordinator.backUp(
            app: app,
            only: volumes,
            by: .daemon,
            isBeforeDeploy: true,
            report: { _ in },
            onWait: { note("\(BackupCoordinator.waitingForDeletion).") }
        ).id
    }
}

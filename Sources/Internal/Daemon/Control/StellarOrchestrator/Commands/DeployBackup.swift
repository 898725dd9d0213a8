import Logging
package import StellarCore
import StellarPlanning
import StellarState
import StellarSystem
import Synchronization

/// Makes the backups before deploys. `BackupsBeforeDeploys`, in `StellarBackup`, implements this.
package protocol AppBackups: Sendable {
    /// Backs up an app, and returns the backup's id.
    ///
    /// - Parameters:
    ///   - volumes: the only volumes to save; nil for the whole app.
    ///   - note: tells the user about a delay.
    func backUp(_ app: String, only volumes: [VolumeID]?, note: (String) -> Void) async throws -> String
}

extension AppSnapshot {
    /// The rule for the backup before a deploy; nil if the deploy makes no backup in any case.
    ///
    /// - Parameter choice: true for `--backup`, and false for `--no-backup`.
    func backupRule(choice: Bool?, by requester: Requester) throws -> DeployBackup.Rule? {
        guard choice != false else { return nil }
        guard let settings = backupSettings else {
            guard choice == true else { return nil }
            throw AppError(
                .failedPrecondition,
                "--backup needs a backup location; run: \(Remedy("backups", "setup", "URL"))"
            )
        }
        // Without the schedule, nothing deletes old backups.
        if choice == true, settings.isOff, !requester.isAdmin {
            throw AppError(
                .failedPrecondition,
                "--backup needs the admin role while backups are off; an admin can turn them on with: \(Remedy("backups", "setup", "URL"))"
            )
        }
        guard choice == true || !settings.isOff && !settings.isRehearsal else { return nil }
        return DeployBackup.Rule(
            isRequested: choice == true,
            volumes: catalog.claims.filter(\.hasData).map(\.volume),
            removedImages: removedImages
        )
    }
}

extension OrchestratorContext {
    /// Makes the backup before a deploy, and returns its id.
    ///
    /// - Parameter running: the app before the deploy; nil if only its volumes exist.
    /// - Throws: an ``AppError`` whose message is a clause that `requester` may read.
    func make(
        _ backup: DeployBackup,
        of app: String,
        running: DesiredApp?,
        for requester: Requester,
        _ progress: CommandProgressHandler
    ) async throws -> String {
        func note(_ text: String) { progress(.note(text)) }
        let subject: String = backup.volumes?.map(\.description).joined(separator: ", ") ?? app
        note("Backing up \(subject) first, \(backup.reason).")
        do {
            guard let backups = self.backups.withLock({ $0 }) else {
                throw AppError(.unavailable, "the node is starting")
            }
            let id: String = try await backups.backUp(app, only: backup.volumes, note: note)
            let advice: String? = running.map {
                $0.app.backsUpAllData
                    ? " To undo this deploy with its data: \(Remedy("rollback", app, "--with-data"))"
                    : " To see which data it leaves out: \(Remedy("backups", "list", id))"
            }
            note("Made backup \(id).\(advice ?? "")")
            return id
        } catch  where !Task.isCancelled {
            let cause: String = StellarError(of: error).message
            logger.warning("the backup before a deploy failed", metadata: ["app": "\(app)", "reason": "\(cause)"])
            // The cause can name the storage's address and user.
            let details: String =
                requester.isAdmin ? ": \(cause)" : " (an admin can see why with: \(Remedy("backups", "run", app)))"
            throw AppError(.failedPrecondition, "its backup failed\(details)")
        }
    }

    /// Connects the backup module, which is created after the orchestrator because it uses it.
    package func connect(_ backups: any AppBackups) { self.backups.withLock { $0 = backups } }
}

extension DeployBackup {
    /// Decides what a failure of this backup means for the deploy.
    ///
    /// - Parameter problem: the message of the error from `OrchestratorContext.make`.
    /// - Returns: the reason why the deploy ends; nil if it goes on, in which case the user has been warned.
    func ending(of app: String, after problem: String, _ progress: CommandProgressHandler) -> String? {
        guard !isRequired else {
            return "\(app) was not changed, because \(problem). To deploy without one, add --no-backup"
        }
        progress(.warning("\(app) is deployed without a way back to its data, because \(problem)"))
        return nil
    }
}

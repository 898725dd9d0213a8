import Logging
package import StellarCore
import StellarState
import StellarSystem
import Synchronization

extension OrchestratorContext {
    /// The rule for the backup before a deploy; nil if the deploy makes no backup in any case.
    ///
    /// - Parameter choice: true for `--backup`, and false for `--no-backup`.
    func backupRule(for app: String, choice: Bool?, by requester: Requester) throws -> DeployBackup.Rule? {
        guard choice != false else { return nil }
        guard let settings = store.backupSettings else {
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
            volumes: cache.volumeCatalog(of: app).claims.filter(\.hasData).map(\.volume),
            removedImages: store.get(app, from: Tables.imageUpdates)?.removed.map { Set($0.values) }
        )
    }

    /// Makes the backup before a deploy, and returns its id.
    ///
    /// - Parameter running: the app before the deploy; nil if only its volumes exist.
    /// - Throws: an ``AppError`` whose message is a clause that `requester` may read.
    func make(
        _ backup: DeployBackup,
        of app: String,
        running: DesiredApp?,
        for requester: Requester,
        _ progress: ProgressHandler
    ) async throws -> String {
        func note(_ text: String) { progress(SlotProgress(.note(text), app: app)) }
        let subject: String = backup.volumes?.map(\.description).joined(separator: ", ") ?? app
        note("Backing up \(subject) first, \(backup.reason).")
        do {
            guard let backUp = appBackup.withLock({ $0 }) else { throw AppError(.unavailable, "the node is starting") }
            let id: String = try await backUp((app, backup.volumes), note)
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

    /// Backs up an app, or only some of its volumes, and returns the backup's id. `note` tells the user about a delay.
    package typealias AppBackup =
        @Sendable (_ scope: (app: String, volumes: [VolumeID]?), _ note: (String) -> Void) async throws -> String

    /// Sets the function that backs up an app. The backup module depends on this one.
    package func backUpApps(with body: @escaping AppBackup) {
        appBackup.withLock { $0 = body }
    }
}

extension DeployBackup {
    /// Decides what a failure of this backup means for the deploy.
    ///
    /// - Parameter problem: the message of the error from `OrchestratorContext.make`.
    /// - Returns: the reason why the deploy ends; nil if it goes on, in which case the user has been warned.
    func ending(of app: String, after problem: String, _ progress: ProgressHandler) -> String? {
        guard !isRequired else {
            return "\(app) was not changed, because \(problem). To deploy without one, add --no-backup"
        }
        progress(
            SlotProgress(.warning("\(app) is deployed without a way back to its data, because \(problem)"), app: app)
        )
        return nil
    }
}

import StellarCore
import StellarState
import Synchronization

extension DesiredApp {
    /// The services that get a pulled image which has not run on their data yet, and so may migrate it.
    func upgradedServices(since previous: DesiredApp) -> [String] {
        let (old, new) = (previous.pinned, pinned)
        let existing = previous.volumes.claims.filter(\.hasData).map(\.volume)
        let upgraded = existing.flatMap { volume in
            new.services(using: volume).filter { service in
                service.isPulled && service.backup != .disabled
                    && service.volumes.contains { $0.name == volume.name && !$0.readOnly }
                    && !old.services(using: volume).contains(where: service.hasImage)
            }
        }
        return Set(upgraded.map(\.name)).sorted()
    }
}

extension OrchestratorContext {
    /// Why a deploy must back up the app first; nil if it need not.
    ///
    /// - Parameter choice: true for `--backup`, and false for `--no-backup`.
    func reasonToBackUp(_ previous: DesiredApp?, before next: DesiredApp, choice: Bool?) throws -> String? {
        guard choice != false else { return nil }
        guard let settings = store.backupSettings else {
            guard choice == true else { return nil }
            throw AppError(.failedPrecondition, "--backup needs a backup location; run: sctl backups setup URL")
        }
        guard let previous else { return nil }
        if choice == true { return "as requested" }
        // An unfinished deploy may have migrated the data, so the backup from before it is the one to go back to.
        guard !settings.isOff, !settings.isRehearsal, !previous.canRollBack || previous.deployBackup == nil,
            let service = next.upgradedServices(since: previous).first
        else { return nil }
        return "because \(next.app.name).\(service) gets a new image"
    }

    /// Backs up an app that is about to be deployed, and returns the backup's id.
    func backUp(_ app: String, reason: String, _ progress: ProgressHandler) async throws -> String {
        progress(SlotProgress(.note("Backing up \(app) first, \(reason)."), app: app))
        do {
            guard let backUp = appBackup.withLock({ $0 }) else { throw AppError(.unavailable, "the node is starting") }
            // The user gets no access to the backup, so the deploy role is enough.
            let id = try await Requester.$current.withValue(Requester()) { try await backUp(app) }
            let note = "Made backup \(id). To go back to it with the old version: sctl rollback \(app) --with-data"
            progress(SlotProgress(.note(note), app: app))
            return id
        } catch  where !Task.isCancelled {
            // The cause can name the storage's address and user.
            let cause =
                Requester.current.isAdmin
                ? ": \(StellarError(of: error).message)" : " (an admin can see why with: sctl backups run \(app))"
            throw AppError(
                .failedPrecondition,
                "\(app) was not changed, because its backup failed\(cause). "
                    + "To deploy without one, add --no-backup"
            )
        }
    }

    /// Sets the function that backs up an app and returns the backup's id. The backup module depends on this one.
    package func backUpApps(with body: @escaping @Sendable (String) async throws -> String) {
        appBackup.withLock { $0 = body }
    }
}

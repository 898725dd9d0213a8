import StellarCore
import StellarState
import Synchronization

extension DesiredApp {
    /// The services that get a pulled image which has not run on their data yet, and so may migrate it.
    ///
    /// - Parameter hasRun: whether the image of a service has run on a volume.
    fileprivate func upgradedServices(on existing: [VolumeID], hasRun: (Service, VolumeID) -> Bool) -> [String] {
        let pinned = pinned
        let upgraded = existing.flatMap { volume in
            pinned.services(using: volume).filter { service in
                service.isPulled && service.backsUp(volume) && !hasRun(service, volume)
                    && service.volumes.contains { $0.name == volume.name && !$0.readOnly }
            }
        }
        return Set(upgraded.map(\.name)).sorted()
    }

    /// Tells the user what a backup of this state is good for.
    func advice(about backup: String) -> String {
        app.backsUpAllData
            ? "To undo this deploy with its data: \(Remedy("rollback", name, "--with-data"))"
            : "To see which data it leaves out: \(Remedy("backups", "list", backup))"
    }
}

extension OrchestratorContext {
    /// Why a deploy must back up the app first; nil if it need not.
    ///
    /// - Parameter choice: true for `--backup`, and false for `--no-backup`.
    func reasonToBackUp(
        _ previous: DesiredApp?,
        before next: DesiredApp,
        choice: Bool?,
        by requester: Requester
    ) throws -> String? {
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
        let name = next.app.name
        let existing = cache.volumeCatalog(of: name).claims.filter(\.hasData).map(\.volume)
        if choice == true { return previous == nil && existing.isEmpty ? nil : "as requested" }
        guard !settings.isOff, !settings.isRehearsal else { return nil }
        let old = previous?.pinned
        let upgraded = next.upgradedServices(on: existing) { service, volume in
            if let old {
                // A volume that was renamed has no users in the old version.
                let users = old.services(using: volume).nonEmpty ?? old.services.filter { $0.name == service.name }
                return users.contains(where: service.hasImage)
            }
            // The app is new, or was removed and has left its volumes.
            let digests = store.get(name, from: Tables.imageUpdates)?.removed
            return digests?.values.contains { $0 == ImageReference(service.image)?.digest } ?? true
        }
        return upgraded.first.map { "because \(name).\($0) gets a new image" }
    }

    /// Backs up an app that is about to be deployed, and returns the backup's id.
    func backUp(
        _ app: String,
        reason: String,
        for requester: Requester,
        _ progress: ProgressHandler
    ) async throws -> String {
        progress(SlotProgress(.note("Backing up \(app) first, \(reason)."), app: app))
        do {
            guard let backUp = appBackup.withLock({ $0 }) else { throw AppError(.unavailable, "the node is starting") }
            return try await backUp(app) { progress(SlotProgress(.note($0), app: app)) }
        } catch  where !Task.isCancelled {
            // The cause can name the storage's address and user.
            let cause =
                requester.isAdmin
                ? ": \(StellarError(of: error).message)"
                : " (an admin can see why with: \(Remedy("backups", "run", app)))"
            throw AppError(
                .failedPrecondition,
                "\(app) was not changed, because its backup failed\(cause). "
                    + "To deploy without one, add --no-backup"
            )
        }
    }

    /// Backs up an app and returns the backup's id. `note` tells the user about a delay.
    package typealias AppBackup = @Sendable (_ app: String, _ note: (String) -> Void) async throws -> String

    /// Sets the function that backs up an app. The backup module depends on this one.
    package func backUpApps(with body: @escaping AppBackup) {
        appBackup.withLock { $0 = body }
    }
}

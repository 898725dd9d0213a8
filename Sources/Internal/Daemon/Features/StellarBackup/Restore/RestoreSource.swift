package import StellarAPI
import StellarCore
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

// A restore only reads the location of its session, which need not be the cluster's own. The backup of the state that it
// replaces always goes to the cluster's own location.

extension BackupContext {
    /// Throws if a node would ignore the location that a restore names, and use the cluster's own.
    package func checkNodesCanRestore(_ request: BackupRestoreRequest) async throws {
        guard request.hasSource else { return }
        let members: [NodeView] = cluster.store.members(given: await cluster.nodes())
        guard let objection = FeatureLevel.objection(to: "this restore uses --from", needing: 2, among: members) else {
            return
        }
        throw StellarError(.failedPrecondition, objection)
    }

    /// A session at the location that a restore reads.
    func session(
        reading request: BackupRestoreRequest,
        for requester: Requester,
        report: @escaping BackupReporter
    ) throws -> BackupSession {
        guard request.hasSource else { return try session(at: settings().location, for: requester, report: report) }
        let other: BackupSession = try session(at: BackupLocation(request.source), for: requester, report: report)
        report(.with { $0.source = request.source.url })
        return other
    }
}

extension BackupSession {
    /// This operation, at the location that the cluster backs up to.
    func atOwnLocation() throws -> BackupSession {
        var own: BackupSession = self
        let location: BackupLocation = try context.settings().location
        if location != repository.location { own.repository = try context.host.repository(at: location) }
        return own
    }

    /// Throws if `id` is the id of a backup that the cluster's location lacks, and the cluster has had another location.
    func checkNotLeftBehind(_ id: String, in catalog: BackupCatalog) throws {
        guard let settings = context.cluster.store.backupSettings, settings.location == repository.location,
            let formerURL = settings.formerURL, (try? catalog.candidates(at: id, for: nil)) == nil
        else { return }
        throw StellarError(
            .notFound,
            "there is no backup \(quoted(id)) at \(settings.location.url) (see: \(Remedy("backups", "list"))). Earlier "
                + "backups are at \(formerURL). To read one without writing there, supply that location's password and "
                + "credentials, and run: \(Remedy("backups", "restore", "NAME", "--at", id, "--from", formerURL))"
        )
    }

    /// The warning for a backup that a removed node may have changed; nil for any other.
    func warningAboutRotation(for backup: BackupCatalog.Backup) -> String? {
        let exposed: ExposedBackups? = context.cluster.store.backupSettings?.exposure(now: context.clock.unixSeconds)
        guard exposed?.passwords.contains(repository.location.password) == true else { return nil }
        return "backup \(backup.id) has a password from before the key rotation. If a node was stolen, its holder may "
            + "have changed the backup, and knows its secrets"
    }
}

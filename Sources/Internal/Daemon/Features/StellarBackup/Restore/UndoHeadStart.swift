import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// The part of an ``UndoBackup`` that is made during a node's download: the list of backups, and that node's volumes.
///
/// It stores no manifest, so a failed download adds no backup. The ``UndoBackup`` repeats whatever fails here.
struct UndoHeadStart: Sendable {
    /// In seconds. A backup is ordered after those in the catalog, so it must not miss those of a long download.
    private static let catalogLifetime: Int64 = 300
    /// In seconds. Well below the age at which a snapshot without a manifest expires; see ``BackupCatalog``.
    private static let snapshotLifetime: Int64 = 86_400

    let node: String
    private let session: BackupSession
    private let task: DownloadAndSave
    /// nil if it could not be read, or is too old.
    private(set) var catalog: BackupCatalog?
    private(set) var volumes: DownloadAndSave.Output = .notSaved

    /// The id of the backup.
    var backup: String { task.save.backup }
    var location: BackupLocation { session.repository.location }

    /// Chooses a node that has volumes to save; nil if none can save them during its download.
    init?(of restore: AppRestore, onOneOf downloading: Set<String>) async {
        let context: BackupContext = restore.session.context
        // A task has only one location, so this excludes a restore from another one.
        guard case .save(let contents) = restore.undo, let settings = try? context.settings(),
            settings.location == restore.session.repository.location, !settings.predatesRotation,
            let node = downloading.intersection(contents.volumes.keys).max(),
            let download = restore.plan.parts[node], let volumes = contents.volumes[node]
        else { return nil }
        let views: [NodeView] = await context.cluster.nodes().filter { $0.id == node }
        guard
            FeatureLevel.objection(to: DownloadAndSave.kind, needing: DownloadAndSave.featureLevel, among: views) == nil
        else { return nil }
        let id: String = restore.current?.restore?.undoBackup ?? context.newBackupID()
        self.node = node
        session = restore.session
        task = DownloadAndSave(
            download: download,
            save: SaveVolumes(backup: id, volumes: volumes, excluded: contents.excluded)
        )
    }

    /// Throws if the download fails.
    mutating func downloadAndSave() async throws {
        let session: BackupSession = session
        let start: Int64 = session.context.clock.unixSeconds
        async let listed: BackupCatalog? = try? session.catalog()
        let output: DownloadAndSave.Output = try await session.perform(task, on: node)
        let age: Int64 = session.context.clock.unixSeconds - start
        if age < Self.snapshotLifetime { volumes = output }
        if age < Self.catalogLifetime { catalog = await listed }
    }
}

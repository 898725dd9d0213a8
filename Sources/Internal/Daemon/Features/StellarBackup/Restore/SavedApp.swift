import StellarCore
import StellarPlanning
import StellarState
import StellarStore

/// The parts of a backup that belong to one app.
struct SavedApp: Sendable {
    /// nil if the app had been removed.
    var desired: DesiredApp?
    var volumes: [SavedVolume] = []
    var dumps: [SavedDump] = []
    /// The host paths that a restore can fill.
    var hostPaths: [String] = []
    /// The one-off services that had run to completion.
    var finished: Set<String> = []
    var files: [Table<NestedKey<String>, StoredFile>.Row] = []
    var history: [Table<NestedKey<String>, Revision>.Row] = []
    var secretValues: [Table<NestedKey<String>, SecretValue>.Row] = []
    var secretVersions: [String: String] = [:]
    var secretSalt: String?

    /// The records that the store lacks. Adding them has no effect on a running app.
    func missingRecords(as name: String, withHistory: Bool, in store: any StoreBackend) -> [StoreChange] {
        var changes = files.map { Tables.files.put($0.value, at: NestedKey(name, $0.key.child)) }
        changes += secretValues.map { Tables.secretValues.put($0.value, at: NestedKey(name, $0.key.child)) }
        changes += currentSecrets(as: name)
        if let secretSalt { changes.append(Tables.secretSalts.put(secretSalt, at: name)) }
        if withHistory { changes += history.map { Tables.history.put($0.value, at: $0.key) } }
        return changes.filter { store.entry($0.key.bucket, $0.key.key)?.value == nil }
    }

    /// The writes that give each secret the value that it had.
    func currentSecrets(as name: String) -> [StoreChange] {
        secretVersions.sorted(by: <).map { Tables.secrets.put($0.value, at: NestedKey(name, $0.key)) }
    }
}

extension SavedApp {
    init(_ app: String, in manifest: BackupManifest) throws {
        let entries = manifest.state.entries
        func rows<Value>(_ table: Table<NestedKey<String>, Value>) -> [Table<NestedKey<String>, Value>.Row] {
            entries.filter { table.key(of: $0)?.parent == app }.compactMap(table.row)
        }
        func entry<Key, Value>(_ key: Key, in table: Table<Key, Value>) -> StoreEntry? {
            let key = table.storeKey(key)
            return entries.first { $0.key == key }
        }
        desired = try manifest.state.records(of: app)?.merged()
        guard desired?.restore == nil else {
            throw StellarError(
                .failedPrecondition,
                "this backup was made during a restore of \(app); choose an earlier one (see: \(Remedy("backups", "list")))"
            )
        }
        volumes = manifest.volumes.filter { $0.status.volume.app == app }
        dumps = (manifest.dumps + manifest.spareDumps).filter { $0.replica.app == app }
        hostPaths = desired.map(manifest.savedHostMounts) ?? []
        finished =
            desired?.finishedServices {
                entry(NestedKey($1, $0), in: Tables.replicas).flatMap(Tables.replicas.row)?.value
            } ?? []
        files = rows(Tables.files)
        history = rows(Tables.history)
        secretValues = rows(Tables.secretValues)
        for row in rows(Tables.secrets) { secretVersions[row.key.child] = row.value }
        // The table catches up with the versions in use only at the app's next command.
        secretVersions.merge(desired?.app.secretVersions ?? [:]) { _, pinned in pinned }
        secretSalt = entry(app, in: Tables.secretSalts).flatMap(Tables.secretSalts.row)?.value
    }
}

extension DesiredApp {
    /// The one-off services whose replicas have all exited with status 0.
    func finishedServices(status: (ContainerID, _ node: String) -> ReplicaStatus?) -> Set<String> {
        let finished = Dictionary(grouping: assignment.entries, by: \.slot.service).filter { name, replicas in
            guard let service = app.service(named: name), service.job == nil, service.restart.condition != .always
            else { return false }
            return replicas.allSatisfy { status($0.slot, $0.node)?.hasCompleted == true }
        }
        return Set(finished.keys)
    }
}

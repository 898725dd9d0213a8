import StellarCore
import StellarOrchestrator
import StellarState
import StellarStore

extension CommandLedger {
    /// The acknowledged `scale`, `stop` and `start` commands of an app that were lost, although nothing has replaced them.
    func lostOverrides(of records: AppRecords, in store: ReplicatedStore) -> [Command] {
        commands.filter { $0.app == records.app && $0.isOverride && !$0.isGone && !$0.holds(in: records, store: store) }
    }
}

extension CommandLedger.Command {
    /// An override outlasts every earlier deploy, also one that it missed.
    fileprivate func holds(in records: AppRecords, store: ReplicatedStore) -> Bool {
        guard let version, AppVersion.Write(records.revision) < version, let desired = try? records.merged(),
            desired.createdAt == appCreatedAt
        else { return true }
        return entries.compactMap(Tables.overrides.row).allSatisfy { row in
            guard store.entry(row.key, in: Tables.overrides) == row.entry else { return store.holds(row.entry) }
            guard let name = row.value.override.change.service, desired.app.service(named: name)?.isGlobal == false
            else { return true }
            return switch row.value.override.change {
            case .scale(_, let replicas): desired.wantedReplicas(of: name) == replicas
            case .stop: desired.placedReplicas(of: name).isEmpty
            case .start: !desired.override(of: name).isStopped
            case .remove, .secret: true
            }
        }
    }
}

extension ReplicatedStore {
    /// Whether the store has this entry, or a later value for its key.
    func holds(_ entry: StoreEntry) -> Bool {
        value(entry.key.bucket, entry.key.key).map { AppVersion.Write($0) >= AppVersion.Write(entry) } ?? false
    }
}

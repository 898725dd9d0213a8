import StellarCore
import StellarOrchestrator
import StellarPlanning
import StellarState
import StellarStore

extension CommandLedger {
    /// The acknowledged `scale`, `stop` and `start` commands of an app that were lost, although nothing has replaced them.
    func lostOverrides(of records: AppRecords, in store: ReplicatedStore) -> [Command] {
        let all = commands.filter { $0.app == records.app }
        let deploy = all.first { !$0.isOverride && $0.version == AppVersion.Write(records.revision) }
        return all.filter { $0.isOverride && !$0.isGone && !$0.holds(in: records, after: deploy, store: store) }
    }
}

extension CommandLedger.Command {
    /// An override outlasts every earlier deploy, also one that it missed.
    ///
    /// - Parameter deploy: The command that wrote the revision, if it was acknowledged.
    fileprivate func holds(in records: AppRecords, after deploy: Self?, store: ReplicatedStore) -> Bool {
        guard let version, AppVersion.Write(records.revision) < version, let desired = try? records.merged(),
            desired.createdAt == appCreatedAt
        else { return true }
        return entries.compactMap(Tables.overrides.row).allSatisfy { row in
            guard store.entry(row.key, in: Tables.overrides) == row.entry else { return store.holds(row.entry) }
            guard let name = row.value.override.change.service, desired.app.service(named: name)?.isGlobal == false
            else { return true }
            // Commands that overlap in time may count in either order, whichever was written last.
            if time < deploy?.endTime ?? 0, row.value.override.stamp < records.revision.stamp { return true }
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

import StellarCore
import StellarOrchestrator
import StellarState
import StellarStore

extension CommandLedger {
    /// The acknowledged amendments of an app that were lost, although nothing that may override them has happened.
    func lostAmendments(of records: AppRecords, in store: ReplicatedStore) -> [Command] {
        commands.filter { command in
            command.app == records.app && command.isAmendment && !command.isGone
                && !(command.stateHolds(in: records, store: store) && command.choicesHold(in: records, store: store))
        }
    }
}

extension CommandLedger.Command {
    /// While the revision that it built on is current, an amendment stays stored, and applies unless another state outranks it.
    fileprivate func stateHolds(in records: AppRecords, store: ReplicatedStore) -> Bool {
        guard let entry = entries.first, let key = Tables.amendments.key(of: entry),
            key.revision == AppVersion.Write(records.revision)
        else { return true }
        guard store.holds(entry) else { return false }
        if records.version.command >= AppVersion.Write(entry) { return true }
        // Only the outcome of its rollout puts the revision itself first, and never before a change of version.
        return switch kind {
        case .rollback, .rollout(.undo), .rollout(.resume): records.amendment != nil
        default: records.amendment != nil || records.status != nil
        }
    }

    /// A choice also outlasts a deploy that it missed.
    fileprivate func choicesHold(in records: AppRecords, store: ReplicatedStore) -> Bool {
        guard let version, AppVersion.Write(records.revision) < version, let desired = try? records.merged(),
            desired.createdAt == appCreatedAt
        else { return true }
        return entries.compactMap(Tables.choices.row).allSatisfy { choice in
            guard store.entry(choice.key, in: Tables.choices) == choice.entry else { return store.holds(choice.entry) }
            // A rollback can bring back a service with its old count.
            guard case .scale(let service, let replicas) = kind, case .scale = choice.value.change,
                choice.value.stamp > records.revision.stamp, records.version.command <= version,
                desired.rollbackReason.isEmpty, desired.app.service(named: service)?.isGlobal == false
            else { return true }
            return desired.wantedReplicas(of: service) == replicas
        }
    }
}

extension ReplicatedStore {
    /// Whether the store has this entry, or a later value for its key.
    func holds(_ entry: StoreEntry) -> Bool {
        value(entry.key.bucket, entry.key.key).map { AppVersion.Write($0) >= AppVersion.Write(entry) } ?? false
    }
}

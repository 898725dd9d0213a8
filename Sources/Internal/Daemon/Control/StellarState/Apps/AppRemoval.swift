package import StellarCore
package import StellarPlanning
package import StellarStore

/// Records that an app was deleted, until it is certain that no concurrent deploy has kept the app.
///
/// A deletion writes one record without a ``revision``, which raises the alert if the deletion is lost. It also writes one for
/// each entry that it takes out of the app's history.
package struct AppRemoval: StoredValue {
    package typealias Row = Table<NestedKey<String>, AppRemoval>.Row

    // These two tell the app from an earlier or later one of the same name.
    private var createdAt: Int64
    private var recreatedAfter: StoreStamp?
    private var revision: Revision?

    /// The writes that record the deletion of an app.
    ///
    /// - Parameter stamp: tells this deletion from the node's earlier ones.
    package static func record(_ desired: DesiredApp, at stamp: StoreStamp, in store: any StoreBackend) -> [StoreChange]
    {
        let name = desired.app.name
        let revisions: [Revision?] = [nil] + AppHistory(of: name, in: store).revisions
        return revisions.enumerated().map { index, revision in
            Tables.removals.put(
                AppRemoval(createdAt: desired.createdAt, recreatedAfter: desired.recreatedAfter, revision: revision),
                at: NestedKey(name, "\(stamp.rawValue)/\(index)/\(store.node)")
            )
        }
    }

    /// The last spec of a deleted app that did not fail; nil once all nodes have the deletion.
    package static func lastSpec(of app: String, in store: any StoreBackend) -> App? {
        let revisions: [Revision] = store.rows(in: Tables.removals, under: app).compactMap(\.value.revision)
        return revisions.filter(\.failure.isEmpty).max { ($0.time, $0.number) < ($1.time, $1.number) }?.release.app
    }

    /// One record for each deletion that the app has survived, until its next deploy or rollback.
    package static func lost(in desired: DesiredApp, store: any StoreBackend) -> [Row] {
        overridden(by: desired, in: store).filter { $0.value.revision == nil }
    }

    /// All records of the deletions that the app has survived.
    package static func overridden(by desired: DesiredApp, in store: any StoreBackend) -> [Row] {
        guard let revision = store.entry(desired.app.name, in: Tables.apps) else { return [] }
        return store.rows(in: Tables.removals, under: desired.app.name).filter {
            // A record can arrive before the app's tombstone.
            $0.stamp < revision.stamp && $0.value.createdAt == desired.createdAt
                && $0.value.recreatedAfter == desired.recreatedAfter
        }
    }

    /// The writes that move the entries of overridden records back into the app's history.
    package static func restoreHistory(
        from rows: [Row],
        of desired: DesiredApp,
        in store: any StoreBackend
    ) -> [StoreChange] {
        AppHistory(of: desired.app.name, in: store).restore(rows.compactMap(\.value.revision), leadingTo: desired)
            + rows.filter { $0.value.revision != nil }.map { Tables.removals.delete($0.key) }
    }
}

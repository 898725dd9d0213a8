package import StellarPlanning
package import StellarStore

extension StoreBackend {
    /// The stored entries that determine the images of ``liveReleases(of:)``.
    package func releaseEntries(of app: String) -> [StoreEntry] {
        [Tables.apps, Tables.confirmed].compactMap { entry(app, in: $0) }
            + entries(in: Tables.rollouts, prefix: app + "/")
            + entries(in: Tables.history, under: app)
    }

    /// The releases that an app runs or can return to; nil if one of its records cannot be decoded.
    ///
    /// Files, images, secrets and seeds are kept while one of these needs them. That includes the releases in records that
    /// are not in effect, because such a record can still win a conflict.
    package func liveReleases(of app: String) -> [Release]? {
        var releases: [Release]? = []
        func add<Key, Value>(_ entries: [StoreEntry], of table: Table<Key, Value>, _ found: (Value) -> [Release]) {
            for key in entries.compactMap(table.key) {
                guard let value = get(key, from: table) else { return releases = nil }
                releases? += found(value)
            }
        }
        for table in [Tables.apps, Tables.confirmed] {
            add([entry(app, in: table)].compactMap { $0?.value == nil ? nil : $0 }, of: table, \.releases)
        }
        add(entries(in: Tables.rollouts, prefix: app + "/"), of: Tables.rollouts, \.releases)
        add(entries(in: Tables.history, under: app), of: Tables.history) { [$0.release] }
        // An override can pin a secret that none of the records has.
        return releases.map { $0 + ((try? records(of: app)?.merged())?.releases ?? []) }
    }
}

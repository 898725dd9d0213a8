import StellarCore
package import StellarPlanning
package import StellarStore

extension VolumeClaim {
    /// The key in ``Tables/volumeClaims``.
    var key: NestedKey<String> { NestedKey("\(volume)", keySuffix) }

    package var write: StoreChange { Tables.volumeClaims.put(self, at: key) }
}

extension VolumeCatalog {
    fileprivate static let decoded = DecodingCache<VolumeCatalog>()
}

extension StoreBackend {
    /// The volume claims in this node's copy of the store, for one app or (if nil) all apps. Prefer
    /// ``LiveAppCache/volumeCatalog(of:)``, which also includes the claims embedded in app records.
    package func volumeCatalog(of app: String?) -> VolumeCatalog {
        let claims = entries(in: Tables.volumeClaims, prefix: app.map { $0 + "." } ?? "")
        return VolumeCatalog.decoded.value(for: claims) {
            VolumeCatalog(claims.compactMap { Tables.volumeClaims.row($0)?.value })
        }
    }

    /// The stored entries of an app's current claims.
    package func volumeClaimEntries(of app: String) -> [StoreEntry] {
        volumeCatalog(of: app).claims.compactMap { entry($0.key, in: Tables.volumeClaims) }
    }
}

extension LiveAppCache {
    /// The volume claims of one app, or of all apps. Includes the claims embedded in app records, because an app record can
    /// reach this node before the separate claim records do.
    package func volumeCatalog(of app: String? = nil) -> VolumeCatalog {
        var catalog = store.volumeCatalog(of: app)
        for (name, desired) in current.apps where app ?? name == name { catalog.add(desired.volumes.claims) }
        return catalog
    }
}

package import StellarCore
package import StellarPlanning

/// The tags of one app that name another image in their registry than the one that the app runs.
package struct ImageUpdates: StoredValue {
    package struct Update: Sendable, Hashable, Codable {
        /// The digest that the app had at the time of the lookup. The update is obsolete once that changes.
        var deployed: String
        var newest: String
    }

    /// When all tags were last looked up, in seconds since 1970.
    package var checkedAt: Int64 = 0
    private var updates: [String: Update] = [:]

    /// The digests that the app had when it was removed, by image name.
    package private(set) var removed: [String: String]?

    package init() {}

    package init(removing desired: DesiredApp) { removed = desired.images }

    /// Records the registry's digests, by image name.
    package mutating func record(_ newest: [String: String], for desired: DesiredApp) {
        for (image, digest) in newest {
            updates[image] = desired.images[image].map { Update(deployed: $0, newest: digest) }
        }
        updates = updates.filter { $1.deployed == desired.images[$0] && $1.deployed != $1.newest }
    }

    fileprivate func newest(_ image: String, in desired: DesiredApp) -> String? {
        updates[image].flatMap { $0.deployed == desired.images[image] ? $0.newest : nil }
    }
}

extension StoreBackend {
    /// The services of an app whose tags have moved, each with the digest that its tag names now.
    package func imageUpdates(of desired: DesiredApp) -> [(service: Service, digest: String)] {
        guard let updates = get(desired.app.name, from: Tables.imageUpdates) else { return [] }
        return desired.services.compactMap { service in updates.newest(service.image, in: desired).map { (service, $0) }
        }
    }
}

package import StellarCore
package import StellarStore

/// One entry in an app's history: a deployed spec, with the image digests that it used.
package struct Revision: StoredValue {
    package var app: App
    /// The digest of each image tag in ``app``.
    package var images: [String: String]
    /// The latest command that deployed this revision.
    package var command: String
    /// Why the rollout of this revision was rolled back or abandoned; empty if the rollout did not fail.
    package var failure = ""

    /// Hashes an app's spec and image digests, ignoring replica counts. For internal use only: the hash covers secrets in
    /// the environment, so clients get the keyed hash from ``RevisionIDs`` instead.
    package static func id(of app: App, _ images: [String: String]) -> String {
        var app = app.pinned(to: images)
        for index in app.services.indices { app.services[index].replicas = 1 }
        return String(fingerprint(of: AppFile.node(of: app).text(indented: false)).prefix(8))
    }
}

/// The recent revisions of each app. Deploying a revision again makes it the newest.
package enum AppHistory {
    /// The number of revisions kept for each app.
    package static let limit = 10

    package struct Item: Sendable, Hashable {
        /// The revision id shown to clients, as computed by ``RevisionIDs``.
        package var id: String
        package var revision: Revision
        package var write: AppVersion.Write
    }

    /// The revisions of an app, newest first.
    package static func items(of name: String, in store: any StorePort) -> [Item] {
        let ids = RevisionIDs(store)
        return rows(of: name, in: store).map {
            Item(id: ids.id(for: $0.key.child), revision: $0.value, write: AppVersion.Write($0.entry))
        }
    }

    /// The writes that update the history when a command replaces `previous` with `next`.
    package static func changes(
        to name: String,
        from previous: DesiredApp?,
        to next: DesiredApp?,
        in store: any StorePort
    ) -> [StoreChange] {
        let rows = rows(of: name, in: store)
        guard let next else { return rows.map { Tables.history.delete($0.key) } }
        let key = key(of: next)
        var changes: [StoreChange] = []
        // If this command interrupts a rollout, mark the partly deployed revision as failed, so that no rollback picks it.
        if let previous, let rollout = previous.rollout, previous.rollbackReason.isEmpty, Self.key(of: previous) != key
        {
            changes = mark(
                previous,
                failure: rollout.reason.isEmpty ? "its rollout was not completed" : rollout.reason,
                in: store
            )
        }
        // Skip the new history entry if this revision is already the newest, as after scaling. If that entry is marked as
        // failed, write it again to clear the failure.
        guard rows.first?.key != key || rows.first?.value.failure.isEmpty == false else { return changes }
        let revision = Revision(app: next.app, images: next.images, command: next.commandText)
        let expired = rows.filter { $0.key != key }.dropFirst(limit - 1)
        return changes + [Tables.history.put(revision, at: key)] + expired.map { Tables.history.delete($0.key) }
    }

    /// Returns the store write that sets ``Revision/failure`` in the history entry of `desired`, or no write if nothing
    /// would change. `sctl apps rollback` skips revisions that are marked as failed.
    package static func mark(_ desired: DesiredApp, failure: String, in store: any StorePort) -> [StoreChange] {
        let key = key(of: desired)
        guard var revision = store.get(key, from: Tables.history),
            revision.failure != failure
        else { return [] }
        revision.failure = failure
        return [Tables.history.put(revision, at: key)]
    }

    private static func key(of desired: DesiredApp) -> NestedKey<String> {
        NestedKey(desired.app.name, Revision.id(of: desired.app, desired.images))
    }

    private static func rows(of name: String, in store: any StorePort) -> [Table<NestedKey<String>, Revision>.Row] {
        store.rows(in: Tables.history, under: name).sorted { $0.stamp > $1.stamp }
    }
}

extension Revision {
    /// The differences from an earlier revision, one line for each service: `web: image nginx:1 → nginx:2, process`.
    package func changes(since earlier: Revision) -> [String] {
        let names = Set((app.services + earlier.app.services).map(\.name)).sorted()
        return names.compactMap { name in
            guard let new = app.service(named: name) else { return "\(name): removed" }
            guard let old = earlier.app.service(named: name) else { return "\(name): added" }
            let fields = Self.fields(of: new, since: old)
            if fields.isEmpty, images[new.image] != earlier.images[old.image] {
                return "\(name): image \(Self.short(new.image)) was pushed again"
            }
            return fields.isEmpty ? nil : "\(name): \(fields.joined(separator: ", "))"
        }
    }

    private static func fields(of new: Service, since old: Service) -> [String] {
        new.changedFields(since: old).map { $0 == "image" ? "image \(short(old.image)) → \(short(new.image))" : $0 }
    }

    /// An image name without Docker Hub's default prefix.
    private static func short(_ image: String) -> String {
        ["docker.io/library/", "docker.io/"].first { image.hasPrefix($0) }.map { String(image.dropFirst($0.count)) }
            ?? image
    }
}

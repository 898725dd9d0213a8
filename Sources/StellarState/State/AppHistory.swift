package import StellarCore
package import StellarStore

/// A form that an app had because a command said so.
package struct Revision: Sendable, Hashable {
    /// The id that clients see (``RevisionIDs``). It is the same for the same content.
    package var id: String
    package var app: App
    /// As in ``DesiredApp/images``.
    package var images: [String: String]
    /// The newest command that said so.
    package var command: String
    /// When, in seconds since 1970.
    package var time: Int64
    /// The node that took the command.
    package var origin: String
    /// Why the app went back to the form before; empty where it did not.
    package var failure = ""

    /// A plain hash of the services and their images, without the numbers of replicas. Never show it to a client.
    package static func id(of app: App, _ images: [String: String]) -> String {
        var app = app.pinned(to: images)
        for index in app.services.indices { app.services[index].replicas = 1 }
        return String(fingerprint(of: AppFile.node(of: app).text(indented: false)).prefix(8))
    }
}

/// The forms that apps have had. Each is stored under `APP/ID`, by the command that says so; a form that comes back is the newest.
package enum AppHistory {
    /// Enough to find the last one that worked.
    static let maximumForms = 10

    /// What a command adds to the history of its app, and what it drops.
    package static func changes(_ name: String, _ desired: DesiredApp?, _ store: any StorePort) -> [StoreChange] {
        let entries = Self.entries(name, store)
        guard let desired else { return entries.map { StoreChange($0.key, nil) } }
        let key = StoreKey(StoreBucket.history, "\(name)/\(Revision.id(of: desired.app, desired.images))")
        // A scale, or a part that is deleted, makes no new form. One that failed before may work now.
        let newest = entries.first.flatMap { entry in entry.value.flatMap { try? DesiredApp(encoded: $0) } }
        guard entries.first?.key != key || newest?.rollbackReason.isEmpty == false else { return [] }
        var form = DesiredApp(app: desired.app, assignment: Assignment(), createdAt: desired.createdAt)
        (form.command, form.requester, form.images) = (desired.command, desired.requester, desired.images)
        let old = entries.filter { $0.key != key }.dropFirst(maximumForms - 1)
        return [StoreChange(key, form.encoded)] + old.map { StoreChange($0.key, nil) }
    }

    /// Notes that an app goes back to the form before, so that nobody returns to this one by accident.
    package static func failed(_ desired: DesiredApp, _ reason: String, _ store: any StorePort) -> [StoreChange] {
        let name = desired.app.name
        let key = StoreKey(StoreBucket.history, "\(name)/\(Revision.id(of: desired.app, desired.images))")
        guard let value = store.value(key.bucket, key.key)?.value, var form = try? DesiredApp(encoded: value) else {
            return []
        }
        form.rollbackReason = reason
        return [StoreChange(key, form.encoded)]
    }

    /// The same where a command takes the place of a form that not all replicas have: it never ran as a whole.
    package static func abandoned(
        _ previous: DesiredApp?,
        for next: DesiredApp?,
        _ store: any StorePort
    ) -> [StoreChange] {
        guard let previous, let next, let rollout = previous.rollout, previous.rollbackReason.isEmpty,
            Revision.id(of: previous.app, previous.images) != Revision.id(of: next.app, next.images)
        else { return [] }
        return failed(previous, rollout.reason.isEmpty ? "its rollout was not completed" : rollout.reason, store)
    }

    private static func entries(_ name: String, _ store: any StorePort) -> [StoreEntry] {
        store.entries(StoreBucket.history, prefix: name + "/").sorted { $0.stamp > $1.stamp }
    }

    /// The forms of an app, the newest first.
    package static func forms(of name: String, _ store: any StorePort) -> [Revision] {
        let ids = RevisionIDs(store)
        return entries(name, store).compactMap { entry in
            guard let desired = entry.value.flatMap({ try? DesiredApp(encoded: $0) }) else { return nil }
            return Revision(
                id: ids.id(for: String(entry.key.key.dropFirst(name.utf8.count + 1))),
                app: desired.app,
                images: desired.images,
                command: desired.commandText,
                time: AppVersion(entry).time,
                origin: entry.origin,
                failure: desired.rollbackReason
            )
        }
    }
}

extension Revision {
    /// What differs from an earlier form, a line for each service: `web: image nginx:1 → nginx:2, process`.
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
        let (new, old) = (members(of: new), members(of: old))
        return Set(new.keys).union(old.keys).sorted().compactMap { field in
            guard new[field] != old[field] else { return nil }
            guard field == "image", case .string(let now)? = new[field], case .string(let before)? = old[field] else {
                return field
            }
            return "image \(short(before)) → \(short(now))"
        }
    }

    private static func members(of service: Service) -> [String: JSONNode.Value] {
        guard case .object(let members) = AppFile.node(of: service).value else { return [:] }
        return Dictionary(members.map { ($0.name, $0.node.value) }) { first, _ in first }
    }

    /// An image as people write it.
    private static func short(_ image: String) -> String {
        ["docker.io/library/", "docker.io/"].first { image.hasPrefix($0) }.map { String(image.dropFirst($0.count)) }
            ?? image
    }
}

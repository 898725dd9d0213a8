package import StellarCore

/// A rolling update in progress: the replicas that still run an older revision.
package struct Rollout: Sendable, Hashable, Codable {
    package enum State: String, Sendable, Hashable, Codable {
        case running
        /// The rollout is waiting for the user to run `sctl apps rollout resume` or `sctl apps rollout undo`.
        case paused
    }

    /// An older revision, and the replicas that still run it.
    package struct OldRevision: Sendable, Hashable, Codable {
        package var app: App
        /// The digest of each image tag in ``app``.
        package var images: [String: String]
        package var slots: Set<ContainerID>

        package init(app: App, images: [String: String], slots: Set<ContainerID> = []) {
            self.app = app
            self.images = images
            self.slots = slots
        }
    }

    /// The revisions being replaced; never empty. A rollback returns to the first one, even if no replica runs it any more.
    package var former: [OldRevision]
    package var state = State.running
    /// Why the rollout is paused; empty if the user paused it.
    package var reason = ""

    package init(former: [OldRevision]) { self.former = former }

    /// The replicas that have not been updated yet.
    package var slots: Set<ContainerID> { former.reduce(into: []) { $0.formUnion($1.slots) } }

    /// The spec of each replica that has not been updated yet.
    package var services: [ContainerID: Service] {
        var services: [ContainerID: Service] = [:]
        for revision in former where !revision.slots.isEmpty {
            let pinned = revision.app.pinned(to: revision.images)
            for slot in revision.slots { services[slot] = pinned.service(named: slot.service) }
        }
        return services
    }

    package mutating func set(_ state: State, because reason: String) {
        self.state = state
        self.reason = reason
    }

    /// Whether a service has replicas left to update.
    package func isChanging(_ service: String) -> Bool {
        former.contains { $0.slots.contains { $0.service == service } }
    }

    /// Removes replicas from the old revisions, because the rollout has updated or deleted them.
    package mutating func release(_ slots: some Sequence<ContainerID>) {
        for index in former.indices { former[index].slots.subtract(slots) }
    }
}

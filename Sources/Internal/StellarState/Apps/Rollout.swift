package import StellarCore

/// A deploy in progress: the replicas that still run an older revision, and the services that must wait before they change.
package struct Rollout: Sendable, Hashable, Codable {
    package enum State: String, Sendable, Hashable, Codable {
        case running
        /// The rollout is waiting for the user to run `sctl apps rollout resume` or `sctl rollback`, or for
        /// the nodes of its ``Rollout/absentServices``.
        case paused
    }

    /// An older revision, and the replicas that still run it.
    package struct OldRevision: Sendable, Hashable, Codable {
        package var app: App
        /// The digest of each image tag in ``app``.
        package var images: [String: String]
        package var slots: Set<ContainerID>
        /// The revision's ``DesiredApp/scaled`` and ``DesiredApp/declaredReplicas``, which a rollback brings back.
        package var scaled: Set<String>?
        package var declaredReplicas: [String: Int]?
        /// The revision's ``DesiredApp/stopped``.
        package var stopped: [String: Int]?

        package init(app: App, images: [String: String], slots: Set<ContainerID> = []) {
            self.app = app
            self.images = images
            self.slots = slots
        }
    }

    /// The progress of a service that is waiting for its dependencies or its ``Service/deployRuns``. Until the stage ends, none
    /// of the service's replicas start or change.
    package struct Stage: Sendable, Hashable, Codable {
        /// Whether the service has no replicas yet.
        package var isNew: Bool
        /// The indexes of the service's ``Service/deployRuns`` that have not succeeded yet.
        package var steps: [Int]
        /// The request to run the first of ``steps``; nil while the service waits for its dependencies.
        package var run: Run?

        package init(isNew: Bool, steps: [Int]) {
            self.isNew = isNew
            self.steps = steps
        }
    }

    /// Asks a node for a ``JobRun``.
    package struct Run: Sendable, Hashable, Codable {
        /// Identifies the request, so that it runs only once even if another node takes over the rollout.
        package var id: String
        /// The replica whose volumes the run mounts.
        package var replica: ContainerID
        package var node: String

        package init(id: String, replica: ContainerID, node: String) {
            self.id = id
            self.replica = replica
            self.node = node
        }
    }

    /// What to do if an automatic rollback fails.
    package indirect enum Fallback: Sendable, Hashable, Codable {
        /// Go back to the failed deploy, which is paused in this state. Its ``Rollout/migrated`` services were working.
        case failedDeploy(DesiredApp)
    }

    /// The services that are waiting, by name.
    package var stages: [String: Stage] = [:]
    /// The revisions being replaced; never empty. A rollback returns to the first one, even if no replica runs it any more. In a
    /// first deploy, that revision has no services.
    package var former: [OldRevision]
    package var state = State.running
    /// Why the rollout is paused; empty if the user paused it.
    package var reason = ""
    /// The changed services that have no replica on a reachable node. The rollout is paused, and resumes by itself when one has.
    package var absentServices: Set<String> = []
    /// Whether the services, networks and aliases that only ``former`` has are gone. The rollout can still roll back.
    package var isRetired = false
    /// The services with the restart policy `on-failure` that ran steadily before the deploy; nil if there are none. A new
    /// version of one fails if it exits, even with status 0.
    package var longRunning: Set<String>?
    /// The services whose new images may have migrated the app's data, so that this deploy, or an unfinished one before it,
    /// was not rolled back; nil if there are none.
    package var migrated: Set<String>?
    /// Set during an automatic rollback that downgrades a working service.
    package var fallback: Fallback?
    /// True if the rollout is paused because its rollback has failed and was undone; otherwise nil.
    package var hasFallenBack: Bool?

    package init(former: [OldRevision]) { self.former = former }

    /// Whether there is no earlier revision to roll back to.
    package var isFirstDeploy: Bool { former.first?.app.services.isEmpty ?? true }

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
        absentServices = []
        hasFallenBack = nil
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

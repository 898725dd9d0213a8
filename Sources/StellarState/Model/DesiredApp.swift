package import StellarCore

/// What should run: an app and which node runs which of its slots. Stored as one value, so that the two never disagree.
package struct DesiredApp: Sendable, Hashable {
    package var app: App
    /// Slot to node id. A slot that was deleted by itself is missing here although the app's replicas would name it.
    package var assignment: Assignment
    /// Seconds since 1970.
    package var createdAt: Int64
    /// What was asked for, in words, by the command that wrote it: `create`, `scale demo.web to 3`.
    package var command = ""
    /// Who asked for it (``Requester``).
    package var requester = ""
    /// Whether ``app`` was last deployed without the role admin. Such an app gets no volume that is marked for admins.
    package var isRestricted = false
    /// The digest of each image that ``app`` names without one, so that all nodes run the same. A record of before has none.
    package var images: [String: String] = [:]
    /// The images of the app, with digest, that declare volumes: such a service is replaced where it is, so that it keeps its data.
    package var imagesWithVolumes: Set<String> = []

    /// The services that people stopped, with the replicas that they had.
    package var stopped: [String: Int] = [:]

    /// The services that people scaled: an app file without a number of replicas leaves them so.
    package var scaled: Set<String> = []

    /// Replicas on their way to other nodes.
    package var moves: [ContainerID: Move] = [:]

    /// Set while replicas change to ``app`` in turns.
    package var rollout: Rollout?
    /// Why ``app`` is not what the newest command said, but the form from before; empty where it is.
    package var rollbackReason = ""

    package init(
        app: App,
        assignment: Assignment,
        createdAt: Int64,
        command: String = "",
        requester: String = "",
        isRestricted: Bool = false,
        images: [String: String] = [:],
        imagesWithVolumes: Set<String> = [],
        stopped: [String: Int] = [:],
        scaled: Set<String> = [],
        moves: [ContainerID: Move] = [:],
        rollout: Rollout? = nil,
        rollbackReason: String = ""
    ) {
        self.app = app
        self.assignment = assignment
        self.createdAt = createdAt
        self.command = command
        self.requester = requester
        self.isRestricted = isRestricted
        self.images = images
        self.imagesWithVolumes = imagesWithVolumes
        self.stopped = stopped
        self.scaled = scaled
        self.moves = moves
        self.rollout = rollout
        self.rollbackReason = rollbackReason
    }

    /// The command for people: `create by alice`.
    package var commandText: String { requester.isEmpty ? command : "\(command) by \(requester)" }

    /// ``app`` as the nodes run it: its images have their digests.
    package var pinned: App { app.pinned(to: images) }

    /// The app with the nodes of its replicas, each as it is to run now.
    package var placed: PlacedApp {
        var placed = PlacedApp(pinned, on: assignment)
        placed.former = rollout?.services ?? [:]
        return placed
    }

    /// The slots that a node should run, by id.
    package func slots(on node: String) -> [Slot] {
        let ids = ids(on: node)
        guard !ids.isEmpty else { return [] }
        let placed = placed
        return ids.compactMap { id in placed.service(of: id).map { Slot(id: id, service: $0) } }
    }

    /// The forms of those replicas of a service that a rollout has not changed yet, by their numbers.
    func formerForms(of service: String) -> [Int: Service] {
        (rollout?.services ?? [:]).reduce(into: [:]) { if $1.key.service == service { $0[$1.key.replica] = $1.value } }
    }

    /// The app as it is to be, and the forms that a rollout may go back to.
    package var forms: [App] { [app] + (rollout?.former.map(\.app) ?? []) }

    /// How many replicas people want of a service, also while they have stopped it.
    package func wantedReplicas(of service: String) -> Int? {
        stopped[service] ?? app.service(named: service)?.replicas
    }

    /// The services whose image has no digest yet, as they had no replicas so far.
    package var servicesWithoutDigest: [Service] { app.services.filter { images[$0.image] == nil } }

    /// Adds the digests of further images. Known ones stay: other services may run them.
    package mutating func addImages(_ digests: [String: String]) { images.merge(digests) { known, _ in known } }

    /// A person gave a service its number of replicas, which also takes the place of the number from before a stop.
    package mutating func markScaled(_ service: String) {
        scaled.insert(service)
        if app.service(named: service)?.replicas != 0 { stopped[service] = nil }
    }

    package mutating func setReplicas(of service: String, to replicas: Int) {
        app.setReplicas(of: service, to: replicas)
        // So that a rollback does not undo it.
        for index in (rollout?.former ?? []).indices {
            rollout?.former[index].app.setReplicas(of: service, to: replicas)
        }
    }

    /// The services that the app has: one whose replicas were all deleted is not among them, one that was scaled to 0 is.
    package var services: [Service] {
        let placed = Set(assignment.entries.map(\.slot.service))
        return app.services.filter { $0.replicas == 0 || placed.contains($0.name) }
    }

    /// The services with 0 replicas that are selected.
    package func stopped(_ selection: Selection) -> [Service] {
        app.services.filter { service in
            service.replicas == 0 && selection.replica == nil && (selection.service ?? service.name) == service.name
        }
    }
}

package import StellarCore
package import StellarStore

/// The desired state of one app: its spec, the node of each replica, and its rollout. It is merged from ``AppRecords``.
package struct DesiredApp: StoredValue {
    package var app: App
    /// The node of each replica. A replica that the user deleted individually has no entry.
    package var assignment: Assignment
    /// The group of nodes that the app stays in; see ``NodeGroups``. nil if the app predates groups, and may use every node.
    package var group: String?
    /// When the app was created, in seconds since 1970.
    package var createdAt: Int64
    /// The stamp of the tombstone that the app replaced when it was created, if there was one.
    package var recreatedAfter: StoreStamp?
    /// The latest command, for display only: `create`, `scale demo.web to 3`.
    package var command = ""
    /// The user who issued the latest command; see ``Requester/name``.
    package var requester = ""
    /// Whether ``app`` was deployed by a user without the admin role. If so, the app cannot use volumes marked as
    /// admin-only.
    package var isRestricted = false
    /// The digest of each image tag in ``app``, so that all nodes run the same image.
    package var images: [String: String]
    /// The paths that each pinned image declares as volumes. An image is missing here until a node has pulled it.
    package var imageVolumes: [String: [String]] = [:]
    /// The nodes' platforms on which each pinned image can run. An image is missing here until a node has pulled it.
    package var imagePlatforms: [String: [String]]?
    /// The claims of the app's volumes, including volumes that no service mounts any more.
    package var volumes = VolumeCatalog()
    /// The replica count that each stopped service had before `sctl apps stop`.
    package var stopped: [String: Int] = [:]
    /// The services whose replica count was set with `sctl apps scale`. A deploy keeps that count, unless it changes
    /// ``declaredReplicas``.
    package var scaled: Set<String> = []
    /// The replica counts that the app file states; nil if version 0.4.0 wrote this state.
    package var declaredReplicas: [String: Int]?
    /// The ``AppChoice/stamp`` of each choice that this state already includes, by subject.
    package var choices: [String: StoreStamp]?
    /// The services that have ``unplacedReplicas``; nil if there are none.
    package var underplaced: Set<String>?
    /// The history entries that were known to the commands that led to this state, oldest first.
    package var lineage: [String]?
    /// When each scheduled job got its schedule, in seconds since 1970.
    package var scheduledSince: [String: Int64] = [:]
    /// The replicas that are moving to another node.
    package var moves: [ContainerID: Move] = [:]
    /// For each replica, the latest placement record already included in this state. The merge ignores that record and older
    /// ones.
    package var placementVersions: [ContainerID: AppVersion.Write] = [:]
    /// The progress of the rolling update to ``app``; nil if no update is in progress.
    package var rollout: Rollout?
    /// Why the latest deploy was rolled back, in which case ``app`` is the previous revision; empty if there was no
    /// rollback.
    package var rollbackReason = ""
    /// The replica whose failure paused or rolled back the latest deploy. For a step, it is a run of its service.
    package var failedReplica: ContainerID?
    /// The URLs and published ports that did not work before the latest deploy. They do not count against it.
    package var failingRoutes: Set<String> = []
    /// Whether the latest command was `sctl rollback`, for which a rollback counts as success.
    package var isRollbackRequested = false
    /// The app's latest confirmed-state record at the time of the latest command. If ``AppRecords`` finds a newer one, a
    /// rollback returns to that state instead.
    package var confirmed: AppVersion.Write?
    /// The highest ``Revision/number`` so far. A node can receive this state before the history entries.
    package var latestRevision = 0
    /// The restore that is in progress or was interrupted.
    package var restore: RestoreHold?
    /// The id of the backup that was made before the last deploy; nil if none was.
    package var deployBackup: String?
    /// Whether published ports open only where their services may run. nil if version 0.4.0 made the last deploy: the
    /// ports then stay open on the nodes that ran that version, until the next deploy.
    package var scopesPorts: Bool?

    package init(app: App, assignment: Assignment, createdAt: Int64, images: [String: String] = [:]) {
        self.app = app
        self.assignment = assignment
        self.createdAt = createdAt
        self.images = images
    }

    /// The latest command and its user: `deploy by alice`.
    package var commandText: String { requester.isEmpty ? command : "\(command) by \(requester)" }

    /// Whether the latest command has fully taken effect: no rollout is in progress, and there was no unrequested rollback.
    package var hasSucceeded: Bool { rollout == nil && (rollbackReason.isEmpty || isRollbackRequested) }

    /// Whether a deploy is unfinished, and has an earlier revision to return to.
    package var canRollBack: Bool { rollbackReason.isEmpty && rollout?.isFirstDeploy == false }

    /// Whether the rollout has a state to return to, so that it is worth testing its new replicas thoroughly.
    package var isReversible: Bool { canRollBack || rollout?.fallback != nil }

    /// `slot` with the deploy's new spec if its container has that already, and has data; otherwise `slot` itself.
    ///
    /// Each side of a network partition can drive a rollout, and the status that wins may be the one that got less far.
    package func keepingUpgrade(of slot: Slot, status: @autoclosure () -> ReplicaStatus?) -> Slot {
        guard canRollBack, slot.service.hasDataOnNodes,
            let new = app.service(named: slot.id.service)?.pinned(to: images),
            !new.hasCode(of: slot.service), status()?.specification == SpecificationHash(of: new)
        else { return slot }
        return Slot(id: slot.id, service: new)
    }

    /// The image that a rollback would run in place of a service's; nil if that is the same image, or there is none.
    ///
    /// - Parameter service: a service whose image name has a digest.
    package func downgrade(of service: Service) -> String? {
        predecessor(of: service).flatMap { $0.hasImage(of: service) ? nil : $0.image }
    }

    /// Whether a rollback would change a service's image or mounted files. Its image name must have a digest.
    package func hasNewCode(_ service: Service) -> Bool { predecessor(of: service)?.hasCode(of: service) == false }

    private func predecessor(of service: Service) -> Service? {
        guard canRollBack, let target = rollout?.former.first else { return nil }
        let old =
            target.app.service(named: service.name)
            ?? target.app.services.first { app.service(named: $0.name) == nil && $0.sharesFolders(with: service) }
        return old?.pinned(to: target.images)
    }

    /// ``app`` with a digest in each image name.
    package var pinned: App { app.pinned(to: images) }

    /// The node and the current spec of each replica, except those that a rollout or restore has not let start yet.
    package var placed: PlacedApp {
        var placed = PlacedApp(pinned, on: assignment)
        if rollout?.stages.isEmpty == false || restore != nil {
            for (id, _) in assignment.entries where isHeld(id) { placed.assignment[id] = nil }
        }
        placed.former = rollout?.services ?? [:]
        return placed
    }

    /// Whether a replica has a node, but must wait for its dependencies, its `pre_start` steps or a restore.
    package func isHeld(_ id: ContainerID) -> Bool {
        rollout?.stages[id.service]?.isNew == true || isRestoring(id.service)
    }

    /// Whether a service waits for a restore of its data.
    package func isRestoring(_ service: String) -> Bool { restore?.services.contains(service) == true }

    /// The replicas that a node should run, sorted by id. Jobs are left out, because only their runs have containers.
    package func slots(on node: String) -> [Slot] {
        let ids = ids(on: node).filter { !isHeld($0) }
        guard !ids.isEmpty else { return [] }
        let placed = placed
        return ids.compactMap { id in placed.service(of: id).map { Slot(id: id, service: $0) } }.filter {
            $0.service.job == nil
        }
    }

    /// The specs of a service's replicas that the rollout has not updated yet, by replica number.
    func oldSpecs(of service: String) -> [Int: Service] {
        (rollout?.services ?? [:]).reduce(into: [:]) { if $1.key.service == service { $0[$1.key.replica] = $1.value } }
    }

    /// ``app``, and the older specs that are still running or that a rollback would return to.
    package var specs: [App] { [app] + (rollout?.former.map(\.app) ?? []) }

    /// A service's replica count. For a stopped service, this is the count that `start` restores.
    package func wantedReplicas(of service: String) -> Int? {
        stopped[service] ?? app.service(named: service)?.replicas
    }

    /// Adds image digests by image name. An image that already has a digest keeps it, because other services may be running
    /// it.
    package mutating func addImages(_ digests: [String: String]) { images.merge(digests) { known, _ in known } }

    /// Sets a service's replica count in the current spec and in the rollout's old revisions, so that a rollback keeps the
    /// count.
    package mutating func setReplicas(of service: String, to replicas: Int) {
        app.setReplicas(of: service, to: replicas)
        for index in (rollout?.former ?? []).indices {
            rollout?.former[index].app.setReplicas(of: service, to: replicas)
        }
    }

    /// Sets the replica count of each global service to the number of nodes that it is placed on.
    package mutating func countGlobalReplicas() {
        for service in app.services where service.isGlobal {
            app.setReplicas(of: service.name, to: assignment.entries.count { $0.slot.service == service.name })
        }
    }

    /// The app's services. This includes services scaled to 0, but not those whose replicas were all deleted.
    package var services: [Service] {
        let placed = Set(assignment.entries.map(\.slot.service)).union(underplaced ?? [])
        return app.services.filter { $0.replicas == 0 || placed.contains($0.name) }
    }

    /// The services that ``app`` no longer has, but that keep running until its rollout has succeeded.
    package var removedServices: [Service] {
        let removed = (rollout?.services ?? [:]).filter { app.service(named: $0.key.service) == nil }.sorted {
            $0.key < $1.key
        }
        var seen: Set<String> = []
        return removed.map(\.value).filter { seen.insert($0.name).inserted }
    }

    /// The command that starts a service that has 0 replicas.
    package func commandToStart(_ service: String) -> String {
        let name = "\(app.name).\(service)"
        return stopped[service, default: 0] > 0 ? "sctl start \(name)" : "sctl scale \(name) 1"
    }

    /// The selected services that have 0 replicas.
    package func stopped(_ selection: Selection) -> [Service] {
        app.services.filter { service in
            service.replicas == 0 && selection.replica == nil && (selection.service ?? service.name) == service.name
        }
    }
}

extension Service {
    fileprivate func pinned(to images: [String: String]) -> Service {
        guard let digest = images[image], let reference = ImageReference(image) else { return self }
        var service = self
        service.image = reference.pinned(to: digest).description
        return service
    }

    /// Whether two services with pinned images run the same one, under whatever names.
    package func hasImage(of other: Service) -> Bool {
        ImageReference(image)?.digest ?? image == ImageReference(other.image)?.digest ?? other.image
    }

    /// Whether two services also mount the same files of their project, which may be its source code.
    fileprivate func hasCode(of other: Service) -> Bool {
        hasImage(of: other) && files == other.files
            && mounts.compactMap(\.contentImage) == other.mounts.compactMap(\.contentImage)
            && volumes.compactMap(\.seed.nonEmpty) == other.volumes.compactMap(\.seed.nonEmpty)
    }

    package func writtenVolumes(of replica: ContainerID) -> [VolumeID] {
        volumes.filter { !$0.readOnly }.map { $0.id(for: replica) }
    }

    /// Whether the image comes from a registry, as opposed to being built or pushed by the user.
    package var isPulled: Bool { ImageReference(image)?.isPushed == false }
}

extension App {
    package mutating func setReplicas(of service: String, to replicas: Int) {
        for index in services.indices where services[index].name == service { services[index].replicas = replicas }
    }

    /// The app with a digest in each image name.
    ///
    /// - Parameter images: digests by image name.
    package func pinned(to images: [String: String]) -> App {
        var app = self
        app.services = services.map { $0.pinned(to: images) }
        return app
    }
}

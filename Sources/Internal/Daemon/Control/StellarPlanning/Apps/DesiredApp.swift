package import StellarCore

package import struct StellarStore.StoreStamp

/// The desired state of one app: its release, the overrides, the node of each replica, and its rollout. It is merged from
/// ``AppRecords``.
package struct DesiredApp: StoredValue {
    package var release: Release
    /// The latest override of each ``Override/Change/subject`` that ``assignment`` takes into account.
    @OmittedIfEmpty package var overrides: [String: Override] = [:]
    /// The move to ``release``; nil if that is over.
    package var rollout: Rollout?
    /// How the latest deploy, rollback or restore has ended; nil unless it failed.
    package var lastFailure: DeployFailure?
    /// The node of each replica.
    package var assignment: Assignment
    /// The group of nodes that the app stays in; see ``NodeGroups``.
    package var group = NodeGroups.main
    /// When the app was created, in seconds since 1970.
    package var createdAt: Int64
    /// The stamp of the last record of a deleted app with the same name, if there was one when this app was created.
    package var recreatedAfter: StoreStamp?
    /// The latest command that was not an override, for display only: `deploy`, `rollback to 3`.
    package var command = ""
    /// The user who issued the latest command; see ``Requester/name``.
    package var requester = ""
    /// Whether ``app`` was deployed by a user without the admin role. If so, the app cannot use volumes marked as
    /// admin-only.
    package var isRestricted = false
    /// The paths that each pinned image declares as volumes. An image is missing here until a node has pulled it.
    package var imageVolumes: [String: [String]] = [:]
    /// The nodes' platforms on which each pinned image can run. An image is missing here until a node has pulled it.
    @OmittedIfEmpty package var imagePlatforms: [String: [String]] = [:]
    /// The claims of the app's volumes, including volumes that no service mounts any more.
    package var volumes = VolumeCatalog()
    /// The history entries that were known to the commands that led to this state, oldest first.
    @OmittedIfEmpty package var lineage: [String] = []
    /// When each scheduled job got its schedule, in seconds since 1970.
    package var scheduledSince: [String: Int64] = [:]
    /// The replicas that are moving to another node.
    package var moves: [ContainerID: Move] = [:]
    /// For each replica, the latest placement record already included in this state. The merge ignores that record and older
    /// ones.
    package var placementVersions: [ContainerID: AppVersion.Write] = [:]
    /// The app's latest confirmed-state record at the time of the latest command. If ``AppRecords`` finds a newer one, a
    /// rollback returns to that state instead.
    package var confirmed: AppVersion.Write?
    /// The highest ``Release/ID/number`` so far. A node can receive this state before the history entries.
    package var latestRevision = 0
    /// The restore that is in progress or was interrupted.
    package var restore: RestoreHold?
    /// The id of the backup that was made before the last deploy; nil if none was.
    package var deployBackup: String?
    /// The id of the backup that was made before the last restore that has not been undone; nil if none was.
    package var undoBackup: String?
    /// When a command last restricted access to a route that was served already, in milliseconds since 1970.
    package var accessRestrictedAt: Int64?

    package init(app: App, assignment: Assignment, createdAt: Int64, images: [String: String] = [:]) {
        release = Release(app: app, images: images)
        self.assignment = assignment
        self.createdAt = createdAt
    }

    package var name: String { release.app.name }

    /// The release's spec with the overrides applied. Setting it leaves the release's counts of overridden services alone.
    package var app: App {
        get { spec(of: release) }
        set {
            var app = newValue
            for (index, service) in app.services.enumerated() where override(of: service.name) != ServiceOverride() {
                guard let stored = release.app.service(named: service.name) else { continue }
                app.services[index].replicas = stored.replicas
                if override(of: service.name).isRemoved { app.services[index].isGlobal = stored.isGlobal }
            }
            release.app = app
        }
    }

    /// The digest of each image tag in ``app``.
    package var images: [String: String] { release.images }

    /// The latest command and its user: `deploy by alice`.
    package var commandText: String { requester.isEmpty ? command : "\(command) by \(requester)" }

    /// Whether the latest command has fully taken effect.
    package var hasSucceeded: Bool { rollout == nil && lastFailure == nil }

    /// The failure that the app is recovering from or was left in; nil if it runs, or is getting, what the user asked for.
    package var failure: DeployFailure? { rollout.map(\.phase.failure) ?? lastFailure ?? release.stop?.failure }

    /// The release that the unfinished deploy returns to if it is rolled back; nil if there is no such deploy.
    package var rollbackTarget: Release? { rollout?.update == nil ? nil : rollout?.base }

    package var canRollBack: Bool { rollbackTarget != nil }

    /// The release from which services are being upgraded, also while a deploy is stopping.
    package var upgradeBase: Release? { rollout?.phase.failure?.ending == .rolledBack ? nil : rollout?.base }

    /// The spec that the app had before the unfinished command, with a digest in each image name.
    package var baseSpec: App? { rollout?.base.map { spec(of: $0).pinned(to: $0.images) } }

    /// See ``Rollout/failingRoutes``.
    package var failingRoutes: Set<String> { rollout?.failingRoutes ?? [] }

    /// `slot` with the deploy's new spec if its container has that already, and has data; otherwise `slot` itself.
    ///
    /// Each side of a network partition can drive a rollout, and the status that wins may be the one that got less far.
    package func keepingUpgrade(of slot: Slot, status: @autoclosure () -> ReplicaStatus?) -> Slot {
        canRollBack ? slot.keepingUpgrade(to: release, status: status()) : slot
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
        guard let target = upgradeBase else { return nil }
        let old =
            target.app.service(named: service.name)
            ?? target.app.services.first {
                release.app.service(named: $0.name) == nil && $0.sharesFolders(with: service)
            }
        return old?.pinned(to: target.images)
    }

    /// ``app`` with a digest in each image name.
    package var pinned: App { app.pinned(to: images) }

    /// Whether a restore keeps a service from running, because it has not finished or a step has failed.
    package func isSuspended(_ service: String) -> Bool {
        isRestoring(service) || release.heldServices.contains(service)
    }

    /// Whether a service waits for a restore of its data.
    package func isRestoring(_ service: String) -> Bool { restore?.services.contains(service) == true }

    /// The current release, and the older ones that are still running or that a rollback would return to.
    package var releases: [Release] { [release] + (rollout?.former.map(\.release) ?? []) }

    /// The spec of each of the ``releases``, with the overrides applied.
    package var specs: [App] { releases.map(spec) + releases.flatMap(\.upgradedSpecs) }

    /// Adds image digests by image name. An image that already has a digest keeps it, because other services may be running
    /// it.
    package mutating func addImages(_ digests: [String: String]) { release.images.merge(digests) { known, _ in known } }

    /// Sets the replica count of each global service to the number of nodes that it is placed on.
    package mutating func countGlobalReplicas() {
        for service in app.services where service.isGlobal {
            release.app.setReplicas(of: service.name, to: assignment.entries.count { $0.slot.service == service.name })
        }
    }

    /// The app's services, including those without replicas, but not those that an operator has removed.
    package var services: [Service] { app.services.filter { !override(of: $0.name).isRemoved } }

    /// The command that deploys this app from its project.
    package var commandToDeploy: Remedy {
        release.app.site.map { Remedy("deploy", "--site", $0.name) } ?? Remedy("deploy")
    }

    /// The command that starts a service that has 0 replicas.
    package func commandToStart(_ service: String) -> String {
        let isStopped = override(of: service).isStopped && wantedReplicas(of: service) != 0
        return isStopped ? "\(Remedy("start", "\(name).\(service)"))" : "\(Remedy("scale", "\(name).\(service)", "1"))"
    }

    /// The selected services that have 0 replicas.
    package func stopped(_ selection: Selection) -> [Service] {
        services.filter { service in
            service.replicas == 0 && selection.replica == nil && (selection.service ?? service.name) == service.name
        }
    }
}

extension Slot {
    /// The slot with the spec of `release` if its container has that already, and has data; otherwise the slot itself.
    package func keepingUpgrade(to release: Release, status: @autoclosure () -> ReplicaStatus?) -> Slot {
        guard service.hasDataOnNodes, let new = release.app.service(named: id.service)?.pinned(to: release.images),
            !new.hasCode(of: service), status()?.specification == SpecificationHash(of: new)
        else { return self }
        return Slot(id: id, service: new)
    }
}

extension Service {
    func pinned(to images: [String: String]) -> Service {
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
    package func hasCode(of other: Service) -> Bool {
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

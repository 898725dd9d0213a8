package import StellarCore

/// What one replica of an app runs, and where. During and after a rollout, the replicas of a service can differ.
package struct DesiredReplica: Sendable {
    /// How the replica's spec relates to the app's current release.
    package enum Standing: Sendable {
        case current
        /// The replica runs an older release, until the rollout replaces or removes it.
        case outdated
        /// The replica keeps the spec of a deploy that has stopped, because that spec may have migrated its volumes.
        case keptUpgraded
    }

    package let id: ContainerID
    /// nil if the replica has yet to be placed, or is being removed.
    package let node: String?
    /// The release that the replica belongs to.
    package let release: Release
    package let standing: Standing
    /// See ``DesiredApp/isHeld(_:)``. A replica of any standing can be held.
    package let isHeld: Bool
    /// The replica's spec with its image named as in the ``release``, which is usually by a tag.
    package let declared: Service
    /// The digests that apply to ``declared``, by image name.
    fileprivate let images: [String: String]

    /// The replica's spec, with a digest in its image name.
    package var service: Service { declared.pinned(to: images) }

    /// The digest of the replica's image; nil if its tag has not been resolved.
    package var digest: String? { images[declared.image] ?? ImageReference(declared.image)?.digest }

    package var slot: Slot { Slot(id: id, service: service) }
}

extension DesiredApp {
    /// What a replica runs, or would run if it had a node; nil if no release has its service.
    ///
    /// This is the only code that chooses a replica's spec. Its cost does not depend on the number of replicas.
    package func replica(_ id: ContainerID) -> DesiredReplica? {
        func running(_ service: Service?, of release: Release, as standing: DesiredReplica.Standing) -> DesiredReplica?
        {
            // The spec of a stopped deploy has its own digest.
            let upgraded: Service? = release.upgradedReplicas[id]
            guard let declared = upgraded ?? service else { return nil }
            return DesiredReplica(
                id: id,
                node: assignment[id],
                release: release,
                standing: upgraded != nil && standing == .current ? .keptUpgraded : standing,
                isHeld: isHeld(id),
                declared: declared,
                images: upgraded == nil ? release.images : [:]
            )
        }
        if let old = rollout?.former.last(where: { $0.slots.contains(id) })?.release,
            let outdated = running(old.app.service(named: id.service), of: old, as: .outdated)
        {
            return outdated
        }
        let service: Service? = release.app.service(named: id.service).map { overridden($0, in: release) }
        return running(service, of: release, as: .current)
    }

    /// The replicas that have a node, sorted by id.
    package var replicas: [DesiredReplica] { assignment.entries.compactMap { replica($0.slot) } }

    /// The replicas of a service that have a node, sorted by id.
    package func replicas(of service: String) -> [DesiredReplica] { placedReplicas(of: service).compactMap(replica) }

    /// The replicas that a node should run, sorted by id. Jobs are left out, because only their runs have containers.
    package func slots(on node: String) -> [Slot] {
        ids(on: node).compactMap(replica).filter { !$0.isHeld && $0.declared.job == nil }.map(\.slot)
    }

    // MARK: Held replicas

    /// Whether a replica has a node, but must wait for its dependencies, its `pre_start` steps or a restore.
    package func isHeld(_ id: ContainerID) -> Bool {
        rollout?.stages[id.service]?.isNew == true || isSuspended(id.service)
    }

    /// The node of each replica that is not held.
    package var activeAssignment: Assignment {
        guard rollout?.stages.isEmpty == false || restore != nil || !release.heldServices.isEmpty else {
            return assignment
        }
        var active: Assignment = assignment
        for (id, _) in assignment.entries where isHeld(id) { active[id] = nil }
        return active
    }

    /// The services that have a replica that is not held.
    package var activeServices: Set<String> { Set(activeAssignment.nodesByService.keys) }

    // MARK: Replicas that are not current

    /// The outdated and kept replicas of some services, in any order. Those without a node are included.
    func divergentReplicas(where isIncluded: (_ service: String) -> Bool = { _ in true }) -> [DesiredReplica] {
        let ids: Set<ContainerID> = (rollout?.slots ?? []).union(release.upgradedReplicas.keys)
        return ids.filter { isIncluded($0.service) }.compactMap(replica).filter { $0.standing != .current }
    }

    /// The specs of a service's replicas that do not run its current spec, by replica number.
    package func oldSpecs(of service: String) -> [Int: Service] {
        divergentReplicas { $0 == service }.reduce(into: [:]) { $0[$1.id.replica] = $1.service }
    }

    /// The older ``specs`` whose endpoints a replica may still serve.
    package var runningOldSpecs: [App] {
        let running: [Service] = divergentReplicas().map(\.declared) + release.upgradedReplicas.values
        let old: [App] = specs.filter { spec in
            running.contains { spec.service(named: $0.name)?.endpoints == $0.endpoints } && spec != app
        }
        return old + releases.flatMap(\.mixedEndpoints)
    }

    /// The services that ``app`` no longer has, but that keep running until its rollout has ended.
    package var removedServices: [Service] {
        let removed: [DesiredReplica] = divergentReplicas { release.app.service(named: $0) == nil }
            .filter { $0.standing == .outdated }.sorted { $0.id < $1.id }
        return Dictionary(grouping: removed, by: \.id.service).sorted { $0.key < $1.key }.map { _, replicas in
            var service: Service = replicas[0].service
            service.replicas = replicas.count
            return service
        }
    }
}

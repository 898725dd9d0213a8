import StellarCore
import StellarState

// Pure functions that stop, start and scale services without advancing a paused rollout.
extension DesiredApp {
    /// Removes a service's replicas. The old revisions keep listing theirs, so that those start with the same version again.
    mutating func stopWhilePaused(_ service: String) {
        for (id, _) in assignment.entries where id.service == service { assignment[id] = nil }
        guard let paused = rollout, paused.absentServices.contains(service) || needsReplicas(service) else { return }
        // A node that is only cut off may have gone on with the deploy.
        let upgraded = pinned.services.filter { paused.absentServices.contains($0.name) && upgradesOwnData($0) }
        rollout?.migrated = (paused.migrated ?? []).union(upgraded.map(\.name)).nonEmpty
        // The rollout must not resume by itself, because it would succeed without testing the service.
        rollout?.absentServices = []
    }

    /// Gives a service that still has old replicas a new, positive replica count. Old replicas are kept first.
    ///
    /// Added replicas get the old version, unless the new version may have run on their data.
    mutating func scaleWhilePaused(_ name: String, to count: Int, _ input: PlacementInput) throws {
        guard let paused = rollout,
            let index = paused.former.firstIndex(where: { $0.slots.contains { $0.service == name } }),
            let service = paused.former[index].app.service(named: name)
        else { return }
        let old = paused.slots.filter { $0.service == name }
        let existing = old.sorted() + assignment.entries.map(\.slot).filter { $0.service == name && !old.contains($0) }
        let lowest = (0..<count).map { ContainerID(app: app.name, service: name, replica: $0) }
        let candidates = service.hasExclusiveVolume ? lowest : existing + lowest.filter { !existing.contains($0) }
        let kept = candidates.prefix(count)
        let removed = existing.filter { !kept.contains($0) }
        for id in removed { assignment[id] = nil }
        rollout?.release(removed)

        let added = kept.filter { assignment[$0] == nil }
        guard !added.isEmpty else { return }
        guard paused.migrated?.contains(name) != true else {
            throw AppError(
                .failedPrecondition,
                "cannot start old replicas of \(app.name).\(name), because its new version may have migrated the data. "
                    + "To run the new version, use sctl up -d. If the old version can read the data: sctl rollback \(app.name)"
            )
        }
        let numbers = [name: kept.map(\.replica).sorted()]
        let placed = try place(paused.former[index].app.validated(), input, keeping: assignment, replicas: numbers)
        for id in added { assignment[id] = placed[id] }
        if !service.hasDataOnNodes || paused.stages[name] != nil {
            rollout?.former[index].slots.formUnion(added.filter { !old.contains($0) })
        }
    }

    /// Copies a service's entry in ``stopped`` to the rollback target, which outlasts a deploy that starts the service.
    mutating func keepStoppedCountForRollback(of service: String) {
        guard let paused = rollout, paused.state == .paused else { return }
        var counts = paused.former[0].stopped ?? [:]
        counts[service] = stopped[service]
        rollout?.former[0].stopped = counts.nonEmpty
    }

    /// Refuses to resume a rollout that would skip the update or the steps of a stopped service.
    func checkCanResume() throws {
        for name in app.services.map(\.name) where needsReplicas(name) && nodes(of: name).isEmpty {
            throw AppError(
                .failedPrecondition,
                "\(app.name).\(name) is stopped, so the rollout cannot update it. Start it first: \(commandToStart(name))"
            )
        }
    }

    private func needsReplicas(_ service: String) -> Bool {
        rollout?.isChanging(service) == true || rollout?.stages[service]?.steps.isEmpty == false
    }
}

package import StellarCore
package import StellarState
import StellarStore

/// Decides whether a failed deploy may be rolled back without asking.
///
/// Many apps migrate their data when a new version starts, and their old version cannot read the result.
struct RollbackCheck {
    /// A reason not to roll back.
    struct Objection {
        var service: String
        /// A clause for the user.
        var reason: String
        var mayHaveMigrated = true
    }

    let desired: DesiredApp
    /// The service whose replica or step has failed.
    let failed: String
    /// The statuses of the replicas on reachable nodes.
    var statuses: [ContainerID: ReplicaStatus] = [:]
    var unreachable: Set<ContainerID> = []
    /// The ``upgrades`` whose volumes are known to be as the old image left them.
    var unwritten: Set<ContainerID> = []

    /// The replicas, each with the newest spec that it may be running.
    private var replicas: [Slot] {
        let (placed, pinned) = (desired.placed, desired.pinned)
        return placed.assignment.entries.compactMap { id, _ in
            guard let service = placed.service(of: id), service.job == nil else { return nil }
            // A node that is only cut off goes on with the deploy by itself.
            if unreachable.contains(id), service.hasDataOnNodes, let new = pinned.service(named: id.service) {
                return Slot(id: id, service: new)
            }
            return desired.keepingUpgrade(of: Slot(id: id, service: service), status: statuses[id])
        }
    }

    /// The services that are running new code, which a rollback would take away although they have not failed.
    var working: Set<String> {
        let upgraded = replicas.filter {
            $0.service.update.onFailure != .rollback && mayBeWorking($0) && desired.hasNewCode($0.service)
        }
        return Set(upgraded.map(\.id.service)).subtracting([failed])
    }

    /// The replicas of other services that are starting on their data with new code. A rollback could interrupt a migration.
    var starting: [Slot] {
        replicas.filter { replica in
            guard replica.id.service != failed, desired.upgradesOwnData(replica.service), mayBeWorking(replica),
                let status = statuses[replica.id], status.restartsInARow == nil
            else { return false }
            return status.health == .known(.starting) || status.mayStillStart
        }
    }

    /// The replicas that must not be downgraded if they have written to their volumes.
    var upgrades: [Slot] { replicas.filter { desired.mayMigrateOwnData($0.service) } }

    var objections: [Objection] {
        let hasData = desired.app.services.contains(where: \.hasDataOnNodes)
        let culprit = desired.pinned.service(named: failed)
        let updated = Set(desired.updatedReplicas.map(\.id))
        return replicas.filter { $0.service.update.onFailure != .rollback }.compactMap { replica in
            let service = replica.service
            let name = "\(desired.app.name).\(service.name)"
            if desired.mayMigrateOwnData(service), !unwritten.contains(replica.id) {
                return Objection(
                    service: service.name,
                    reason: "the new image of \(name) may have migrated the data in its volume"
                )
            }
            let isBystander = hasData && culprit?.hasImage(of: service) != true && mayBeWorking(replica)
            if isBystander && desired.downgrade(of: service) != nil
                || desired.rollout?.migrated?.contains(service.name) == true && desired.hasNewCode(service)
            {
                return Objection(
                    service: service.name,
                    reason: "the new version of \(name) has started, and may have migrated the app's data"
                )
            }
            guard service.update.onFailure == .pause, updated.contains(replica.id),
                desired.changesContainers(of: service.name)
            else { return nil }
            return Objection(
                service: service.name,
                reason: "the failure action of \(name) is pause",
                mayHaveMigrated: false
            )
        }
    }

    /// A replica that has not passed its health check yet counts too, because it may be in the middle of a migration.
    private func mayBeWorking(_ replica: Slot) -> Bool {
        guard let status = statuses[replica.id] else { return unreachable.contains(replica.id) }
        return status.describes(SpecificationHash(of: replica.service)) && status.state == .known(.running)
    }
}

extension RollbackCheck {
    /// Collects the statuses, and asks the nodes whether the upgraded replicas have written. No answer counts as yes.
    init(of desired: DesiredApp, failed: String, context: OrchestratorContext) async {
        self.init(desired: desired, failed: failed)
        await updateStatuses(context: context)
        for replica in upgrades where replica.service.writableFolders.isEmpty {
            let volumes = Set(replica.service.writtenVolumes(of: replica.id)).sorted()
            guard let node = desired.assignment[replica.id], let old = desired.downgrade(of: replica.service),
                (try? await VolumeCommands(context: context).perform(.findWrites, volumes, on: node, { _ in })) != nil
            else { continue }
            let records = volumes.compactMap {
                context.store.get(NestedKey(node, $0), from: Tables.volumes)?.upgrades?[old]
            }
            if records.allSatisfy({ $0.hasWritten == false }) { unwritten.insert(replica.id) }
        }
    }

    /// Reads the statuses again, without searching the volumes for writes.
    mutating func updateStatuses(context: OrchestratorContext) async {
        let available = await context.nodes().availableIDs
        statuses = [:]
        unreachable = []
        for (id, node) in desired.assignment.entries {
            if available.contains(node) {
                statuses[id] = context.store.status(of: id, on: node)
            } else {
                unreachable.insert(id)
            }
        }
    }
}

extension DesiredApp {
    /// This rollback, with the state to return to if it fails; nil if the store has no room for both.
    ///
    /// - Parameter working: see ``RollbackCheck/working``.
    func fallingBack(to paused: DesiredApp, working: Set<String>) -> DesiredApp? {
        guard !working.isEmpty else { return self }
        var (rollback, paused) = (self, paused)
        paused.rollout?.migrated = working
        rollback.rollout?.fallback = .failedDeploy(paused)
        return rollback.encoded.count < StoreLimits.value / 4 * 3 ? rollback : nil
    }

    /// The state after this rollback has failed in `service`; nil unless the new version served its clients better.
    func fallback(afterFailureOf service: String, because reason: String) -> DesiredApp? {
        guard case .failedDeploy(var paused) = rollout?.fallback else { return nil }
        let culprit = paused.failedReplica.flatMap { paused.app.service(named: $0.service) }
        guard paused.rollout?.migrated?.contains(service) == true || culprit?.readinessPort == nil else { return nil }
        // A replica may have left a failed node meanwhile.
        for (id, node) in assignment.entries
        where placementVersions[id] != paused.placementVersions[id] && paused.assignment[id] != nil {
            paused.assignment[id] = node
            paused.moves[id] = moves[id]
        }
        paused.placementVersions = placementVersions
        paused.rollout?.hasFallenBack = true
        paused.rollout?.reason +=
            ". The previous version no longer works (\(reason)), so Stellar went back to the new one"
        return paused
    }

    /// Whether a service gets new code, and has data of its own that is not declared safe to downgrade.
    package func upgradesOwnData(_ service: Service) -> Bool {
        (service.volumes.contains { !$0.readOnly } || !service.writableFolders.isEmpty)
            && service.update.onFailure != .rollback && hasNewCode(service)
    }

    /// Whether writes to a service's volumes count as a migration. Those of the user's own builds do not.
    fileprivate func mayMigrateOwnData(_ service: Service) -> Bool {
        // The old version is still using the same volumes, and its writes cannot be told from those of the new one.
        let isBesideOldVersion = service.startsFirst && rollout?.isChanging(service.name) == true
        return service.isPulled && downgrade(of: service) != nil && !isBesideOldVersion && upgradesOwnData(service)
    }
}

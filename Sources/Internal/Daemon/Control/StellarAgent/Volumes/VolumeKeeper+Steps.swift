import StellarCore
import StellarPlanning
import StellarState

// Keeps the `StepLog` of each primary. A step is recorded only in the data that was in place when it ran.
extension VolumeKeeper {
    func record(_ step: StepLog.Step, in volumes: [VolumeID], _ local: inout LocalVolumes) async throws {
        for var status in volumes.compactMap(local.primary) where status.steps?.contains(step) == false {
            status.steps?.add([step])
            try await write(status, &local)
        }
    }

    /// Records the seeds that a container has just started with. If that fails, the next deploy starts it again.
    func recordSeeds(of service: Service, in volumes: [VolumeID], _ local: inout LocalVolumes) async {
        for volume in volumes {
            guard let seed = service.seed(in: volume), (try? await disk.has(seed: seed, in: volume)) == true else {
                continue
            }
            try? await record(StepLog.Step(seed: seed), in: [volume], &local)
        }
    }

    /// Records in each primary whether it fits the app's release.
    func recordUse(by app: String, _ local: inout LocalVolumes) async throws {
        guard store.hasSynced, let desired = cache.current.apps[app] else { return }
        for status in local.statuses.keys.sorted().compactMap(local.primary) {
            var next: VolumeStatus = desired.inspecting(status)
            // This node may not know yet which steps ran before a new volume was created.
            if desired.rollout != nil { next.steps = status.steps }
            for (replica, specification) in completedReplicas(of: app)
            where desired.replica(replica)?.declared.volumeIDs(of: replica).contains(status.volume) == true {
                next.steps?.setCompletion(of: replica.service, to: specification, in: status.claim)
            }
            if next != status { try await write(next, &local) }
        }
    }

    /// Records that a service is about to run again.
    func forgetCompletion(of service: Service, in volume: VolumeID, _ local: inout LocalVolumes) async throws {
        guard let status = local.primary(volume) else { return }
        var next: VolumeStatus = status
        next.steps?.setCompletion(of: service.name, to: nil, in: status.claim)
        if next != status { try await write(next, &local) }
    }

    /// Whether a replica had completed on the data of all its volumes before that data came here.
    func hasCompleted(_ slot: Slot) async throws -> Bool {
        guard let volumes = slot.service.volumeIDs(of: slot.id).nonEmpty else { return false }
        let specification: SpecificationHash = SpecificationHash(of: slot.service)
        let done: [VolumeStatus] = try await disk.volumes(of: slot.id.app).filter {
            $0.steps?.hasCompleted(slot.id.service, as: specification, before: $0.claim) == true
        }
        return Set(done.map(\.volume)).isSuperset(of: volumes)
    }
}

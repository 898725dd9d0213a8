package import StellarCore
package import StellarPlanning
package import StellarState
import StellarSystem

extension VolumeKeeper {
    /// Runs `body` if this node has the volume's primary, and keeps it from being moved or replaced meanwhile.
    package func withPrimary(
        _ volume: VolumeID,
        by requester: Requester,
        _ body: @Sendable () async throws -> Void
    ) async throws {
        try await operations.withLock(volume.app) {
            _ = try await primaries([volume], by: requester)
            try await body()
        }
    }

    /// Changes the volume's stored seeds, while no merge runs.
    ///
    /// - Parameter body: gets the seeds that the app's live releases name.
    package func changingSeeds(of volume: VolumeID, _ body: @Sendable (Set<String>) async throws -> Void) async throws {
        try await changing(volume.app) { local in
            guard let specs = store.liveReleases(of: volume.app)?.map(\.app) else {
                throw StellarError(.failedPrecondition, "cannot decode the stored records of \(volume.app)")
            }
            try await body(Set(specs.compactMap { $0.seededVolumes[volume]?.seed }))
            try await recordUntrackedFiles(in: volume, &local)
            // After a reset, the current revision has been waiting for this seed.
            try await applySeed(to: volume, local)
        }
    }

    /// Adds a seed that has waited in the cluster. A container of the new version merges it later, as it does any other.
    func add(_ seed: StoredSeed, _ local: inout LocalVolumes) async throws {
        let volume: VolumeID = seed.volume
        try await createIfNew(volume, &local)
        if !local.catalog.exists(volume), local.statuses[volume] == nil {
            let status: VolumeStatus = newPrimary(volume, local)
            try await disk.install(.empty, as: status, displaced: .none)
            local.update(status)
        }
        try await checkPrimaries([volume], local, by: .daemon)
        guard try await !disk.has(seed: seed.digest, in: volume) else { return }
        try await disk.add(seed)
        try await recordUntrackedFiles(in: volume, &local)
    }

    private func recordUntrackedFiles(in volume: VolumeID, _ local: inout LocalVolumes) async throws {
        guard var status = local.primary(volume) else { return }
        status.untracked = try await disk.untrackedFiles(in: volume)
        if status != local.primary(volume) { try await write(status, &local) }
    }

    /// Merges the seed that the app's current revision names into a volume.
    ///
    /// During a deploy or restore, this waits for the first container of the new version. Until then the old one keeps its files.
    ///
    /// - Parameter starting: the service of the container that is about to start.
    func applySeed(to volume: VolumeID, _ local: LocalVolumes, starting: Service? = nil) async throws {
        guard let desired = cache.current.apps[volume.app], let seed = desired.app.seededVolumes[volume]?.seed.nonEmpty,
            let status = local.primary(volume), leaving[volume] == nil, !(desired.isRestricted && status.needsAdmin)
        else { return }
        let isCancelled =
            desired.rollout?.update?.isRollback == true
            && desired.rollbackTarget?.hasSameCode(as: desired.release) == true
        let policy: SeedMergePolicy =
            desired.failure != nil || isCancelled ? .undo : desired.rollout == nil ? .keep : .deploy
        guard
            desired.rollout == nil && desired.restore == nil
                || starting?.volumes.contains(where: { $0.name == volume.name && $0.seed == seed }) == true,
            let skipped = try await disk.apply(seed: seed, to: volume, policy).nonEmpty
        else { return }
        let others = skipped.count > 1 ? " and \(skipped.count - 1) more" : ""
        events.add(
            .volumeKeptFiles,
            of: volume.app,
            "volume \(volume) kept its own version of \(quoted(skipped[0]))\(others)",
            fields: ["volume": "\(volume)"]
        )
    }

    /// Merges the seeds of a replica that is not deployed. A volume that the deployed app mounts keeps its files.
    package func mergeUndeployedSeeds(of slot: Slot) async throws {
        try await changing(slot.id.app) { local in
            let desired: DesiredApp? = cache.current.apps[slot.id.app]
            guard desired?.restore == nil else { return }
            let specs: [App] = desired?.specs ?? []
            for id in slot.service.volumeIDs(of: slot.id)
            where specs.allSatisfy({ $0.services(using: id).isEmpty }) && local.primary(id) != nil {
                if let seed = slot.service.seed(in: id) { _ = try await disk.apply(seed: seed, to: id, .deploy) }
            }
        }
    }

    /// The background work for an app's seeded volumes.
    func updateSeeds(of app: String, _ local: inout LocalVolumes) async throws {
        // A deploy that fails before it replaces a container must get its earlier files back too.
        for volume in local.statuses.keys.sorted() { try await applySeed(to: volume, local) }
        // The later batches of a rollout must not start a second replica on a volume that has data by then.
        guard cache.current.apps[app]?.rollout != nil else { return }
        try await inspect(local.statuses.filter { $1.isUnchanged == true }.keys.sorted(), &local)
    }

    func inspect(_ volumes: [VolumeID], _ local: inout LocalVolumes) async throws {
        for var status in volumes.compactMap(local.primary) {
            status.isUnchanged = try await disk.isUnchanged(status.volume)
            if status != local.primary(status.volume) { try await write(status, &local) }
        }
    }
}

package import StellarCore
import StellarState
import StellarSystem

extension VolumeKeeper {
    /// Runs `body` if this node has the volume's primary, and keeps it from being moved or replaced meanwhile.
    package func withPrimary(_ volume: VolumeID, _ body: @Sendable () async throws -> Void) async throws {
        try await operations.withLock(volume.app) {
            _ = try await primaries([volume])
            try await body()
        }
    }

    /// Changes the volume's stored seeds, while no merge runs.
    ///
    /// - Parameter body: gets the seeds that the app's revisions name.
    package func changingSeeds(of volume: VolumeID, _ body: @Sendable (Set<String>) async throws -> Void) async throws {
        try await changing(volume.app) { local in
            let specs =
                AppHistory(of: volume.app, in: store).revisions.map(\.app)
                + (cache.current.apps[volume.app]?.specs ?? [])
            try await body(Set(specs.compactMap { $0.seededVolumes[volume]?.seed }))
            // After a reset, the current revision has been waiting for this seed.
            try await applySeed(to: volume, local)
        }
    }

    /// Merges the seed that the app's current revision names into a volume.
    func applySeed(to volume: VolumeID, _ local: LocalVolumes) async throws {
        guard let desired = cache.current.apps[volume.app], let seed = desired.app.seededVolumes[volume]?.seed.nonEmpty,
            let status = local.primary(volume), leaving[volume] == nil, !(desired.isRestricted && status.needsAdmin),
            let skipped = try await disk.apply(seed: seed, to: volume).nonEmpty
        else { return }
        let others = skipped.count > 1 ? " and \(skipped.count - 1) more" : ""
        events.add(volume.app, "volume \(volume) kept its own version of \(quoted(skipped[0]))\(others)")
    }

    func inspect(_ volumes: [VolumeID], _ local: inout LocalVolumes) async throws {
        for var status in volumes.compactMap(local.primary) {
            status.isUnchanged = try await disk.isUnchanged(status.volume)
            if status != local.primary(status.volume) { try await write(status, &local) }
        }
    }
}

import StellarCore
package import StellarState

extension VolumeKeeper {
    /// Completes a capture after its first pass. If the volumes have changed, this briefly freezes their containers.
    ///
    /// - Parameter originals: the statuses of the volumes, which belong to one app, from before the capture began.
    /// - Throws: `.resourceExhausted` if the capture needs too long a freeze or too much disk space.
    package func complete(_ capture: any CaptureBackend, of originals: [VolumeStatus]) async throws {
        let volumes = originals.map(\.volume)
        guard let app = volumes.first?.app, try await capture.converge() else { return }
        // The lock keeps new containers from starting.
        try await changing(app) { local in
            try checkUnmoved(originals, in: local)
            let users = try await disk.users(of: volumes)
            guard !users.isEmpty else { return try await capture.complete() }
            let budget = cache.current.apps[app]?.maxFreeze(of: volumes) ?? Service.defaultMaxFreeze
            let time = try await disk.whileFrozen(users, atMost: budget) { try await capture.complete() }
            for var status in volumes.compactMap(local.primary) {
                status.lastFreezeMilliseconds = UInt32(clamping: Int((time ?? budget) / .milliseconds(1)))
                try? await write(status, &local)
            }
            guard time == nil else { return }
            let services = Set(users.map { "\($0.app).\($0.service)" }).sorted().joined(separator: " and ")
            throw StellarError(
                .resourceExhausted,
                "cannot capture volume \(volumes[0]) within a freeze of \(GoDuration.format(budget)), so the service was "
                    + "resumed. Raise \"max_freeze\" for \(services), put the data directory of \(node) on XFS or btrfs, "
                    + "or use the database's own dumps or replication"
            )
        }
    }

    /// Throws `.aborted` if any of these primaries of one app has been moved, replaced or deleted.
    package func checkUnmoved(_ originals: [VolumeStatus]) async throws {
        guard let app = originals.first?.volume.app else { return }
        try await changing(app) { try checkUnmoved(originals, in: $0) }
    }

    private func checkUnmoved(_ originals: [VolumeStatus], in local: LocalVolumes) throws {
        for original in originals where local.primary(original.volume)?.claim != original.claim {
            throw StellarError(
                .aborted,
                "volume \(original.volume) was moved, restored or deleted while \(node) was reading it; try again"
            )
        }
    }
}

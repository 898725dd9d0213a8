package import StellarCore
package import StellarPlanning
import StellarState

/// The host paths in a capture.
package struct CapturedHostPaths: Sendable {
    var app: String
    /// Names them in a message.
    var title: String
    /// Lists the containers that can write to them, including those of other apps.
    var writers: @Sendable () async throws -> [ContainerID]

    package init(app: String, title: String, writers: @escaping @Sendable () async throws -> [ContainerID]) {
        self.app = app
        self.title = title
        self.writers = writers
    }
}

extension VolumeKeeper {
    /// Completes a capture after its first pass. If the volumes have changed, this briefly freezes their containers.
    ///
    /// - Parameter originals: the statuses of the volumes, which belong to one app, from before the capture began.
    /// - Throws: `.resourceExhausted` if the capture needs too long a freeze or too much disk space.
    package func complete(
        _ capture: any CaptureBackend,
        of originals: [VolumeStatus],
        and hostPaths: CapturedHostPaths? = nil
    ) async throws {
        let volumes = originals.map(\.volume)
        guard let app = volumes.first?.app ?? hostPaths?.app, try await capture.converge() else { return }
        // The lock keeps new containers from starting.
        try await changing(app) { local in
            try checkUnmoved(originals, in: local)
            let writers: [ContainerID] = try await hostPaths?.writers() ?? []
            let users: [ContainerID] = Set(try await disk.users(of: volumes) + writers).sorted()
            guard !users.isEmpty else { return try await capture.complete() }
            var limits: [Duration?] = writers.map {
                cache.current.apps[$0.app]?.app.service(named: $0.service)?.maxFreeze
            }
            if !volumes.isEmpty { limits.append(cache.current.apps[app]?.maxFreeze(of: volumes)) }
            let budget: Duration = limits.compactMap(\.self).min() ?? Service.defaultMaxFreeze
            let time = try await disk.whileFrozen(users, atMost: budget) { try await capture.complete() }
            for var status in volumes.compactMap(local.primary) {
                status.lastFreezeMilliseconds = UInt32(clamping: Int((time ?? budget) / .milliseconds(1)))
                try? await write(status, &local)
            }
            guard time == nil else { return }
            let services = Set(users.map { "\($0.app).\($0.service)" }).sorted().joined(separator: " and ")
            let subject: String = hostPaths?.title ?? "volume \(volumes[0])"
            throw StellarError(
                .resourceExhausted,
                "cannot capture \(subject) within a freeze of \(GoDuration.format(budget)), so the service was "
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

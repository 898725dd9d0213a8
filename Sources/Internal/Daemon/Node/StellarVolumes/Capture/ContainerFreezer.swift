import Glibc
package import Logging
package import StellarCore
import StellarRuntime
package import StellarSystem
import Synchronization

/// Freezes containers to complete a capture or to use the disk reserve, and makes sure that they are thawed again.
package final class ContainerFreezer: Sendable {
    private static let retryDelay = Duration.seconds(1)

    /// The marker file of ``freezeAll(atMost:)``. It is not a valid container id.
    private static let markerOfAll = "all"

    private let namespace: String
    /// The directory with a marker file for each container that may be frozen, so that the daemon can thaw it after a
    /// restart if its watchdog was killed too.
    private let directory: String
    private let clock: HostClock
    private let logger: Logger
    /// The time at which each container was last thawed; nil while it is frozen.
    private let thawedAt = Mutex<[ContainerID: ContinuousClock.Instant?]>([:])
    /// The time at which the last freeze of all containers ended, or will end at the latest.
    private let allThawedAt = Mutex<ContinuousClock.Instant?>(nil)
    /// Held from a container's freeze to its thaw.
    private let lock = KeyedLock<ContainerID>()

    package init(namespace: String, directory: String, clock: HostClock, logger: Logger) {
        self.namespace = namespace
        self.directory = directory
        self.clock = clock
        self.logger = logger
    }

    /// Runs a health check. Returns nil if the container was frozen at any time during it, because it could not respond then.
    package func unlessFrozen<Result>(_ id: ContainerID, _ check: () async -> Result) async -> Result? {
        let start = clock.now
        func wasFrozen() -> Bool {
            if let end = allThawedAt.withLock({ $0 }), end >= start { return true }
            return thawedAt.withLock { $0[id].map { $0 ?? start >= start } ?? false }
        }
        guard !wasFrozen() else { return nil }
        let result = await check()
        return wasFrozen() ? nil : result
    }

    /// See `VolumeBackend.whileFrozen(_:atMost:_:)`. Nothing is frozen until every container is locked and has a watchdog.
    func whileFrozen(
        _ containers: [ContainerID],
        in runtime: any VolumeContainers,
        atMost limit: Duration,
        watchdogs: [ContainerID: FreezeWatchdog] = [:],
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws -> Duration? {
        guard let id = containers.first else { return try await freeze(watchdogs, atMost: limit, body) }
        return try await lock.withLock(id) {
            try await runtime.holdingCommands(in: id.description) {
                var watchdogs = watchdogs
                watchdogs[id] = try await runtime.freezeWatchdog(for: id.description)
                let rest = Array(containers.dropFirst())
                let result: Result<Duration?, any Error>
                do {
                    result = .success(
                        try await whileFrozen(rest, in: runtime, atMost: limit, watchdogs: watchdogs, body)
                    )
                } catch {
                    result = .failure(error)
                }
                await watchdogs[id]?.dismiss()
                return try result.get()
            }
        }
    }

    private func freeze(
        _ watchdogs: [ContainerID: FreezeWatchdog],
        atMost limit: Duration,
        _ body: @escaping @Sendable () async throws -> Void
    ) async throws -> Duration? {
        var start = clock.now
        var failure: (any Error)?
        do {
            for id in watchdogs.keys { try await markFrozen(id) }
            start = clock.now
            // A timeout waits for the closure, so a freeze cannot take effect after the thaw.
            try await clock.withTimeout(limit) { [clock, start] in
                for watchdog in watchdogs.values { try await watchdog.freeze(for: start + limit - clock.now) }
                try await body()
                guard watchdogs.values.allSatisfy(\.isFrozen) else {
                    throw StellarError(.aborted, "a container was stopped or resumed during its freeze; try again")
                }
            }
        } catch {
            failure = error
        }
        let isLate = clock.now - start >= limit
        for id in watchdogs.keys where await !Task(operation: { await thaw(id) }).value { thawInBackground(id) }
        if isLate { return nil }
        if let failure { throw failure }
        return min(clock.now - start, limit)
    }

    /// Freezes all containers. This needs neither containerd nor disk space.
    ///
    /// - Returns: The function that thaws them, or nil if no container has run yet.
    package func freezeAll(atMost limit: Duration) async -> (@Sendable () async -> Void)? {
        let parent = ContainerCgroup(namespace: namespace, id: "")
        guard let watchdog = try? await blocking(evenIfCancelled: true, { try FreezeWatchdog(for: parent) }) else {
            return nil
        }
        // The caller's work may succeed without the marker, and even without the freeze.
        try? await createMarker(Self.markerOfAll)
        let deadline = clock.now + limit
        allThawedAt.withLock { $0 = deadline }
        try? await watchdog.freeze(for: limit)
        return { [self] in
            await thawAll()
            allThawedAt.withLock { $0 = min(deadline, clock.now) }
            await watchdog.dismiss()
        }
    }

    /// Returns once the thaw has succeeded, even in a cancelled task.
    private func thawAll() async {
        await shielded { [self] in
            while (try? await ContainerCgroup(namespace: namespace, id: "").thaw()) == nil {
                try? await clock.sleep(for: Self.retryDelay)
            }
        }
        unlink("\(directory)/\(Self.markerOfAll)")
    }

    /// Thaws the containers that an earlier daemon left frozen.
    func recover() throws {
        let markers = try Disk.names(in: directory)
        // A daemon that starts on a full disk has frozen all containers itself, and will thaw them.
        if markers.contains(Self.markerOfAll), allThawedAt.withLock({ $0 == nil }) { Task { await thawAll() } }
        for id in markers.compactMap({ ContainerID($0) }) {
            thawedAt.withLock { $0[id] = .some(nil) }
            thawInBackground(id)
        }
    }

    private func markFrozen(_ id: ContainerID) async throws {
        thawedAt.withLock { $0[id] = .some(nil) }
        try await createMarker(id.description)
    }

    private func createMarker(_ name: String) async throws {
        try await blocking(evenIfCancelled: true) { [directory] in
            mkdir(directory, 0o700)
            let file = open("\(directory)/\(name)", O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
            guard file >= 0 else { throw Disk.failure("create", "\(directory)/\(name)") }
            close(file)
        }
    }

    /// - Returns: false if the container may still be frozen.
    private func thaw(_ id: ContainerID) async -> Bool {
        do {
            try await ContainerCgroup(namespace: namespace, id: id.description).thaw()
        } catch {
            logger.debug(
                "cannot thaw a container",
                metadata: ["id": "\(id)", "reason": "\(StellarError(of: error).message)"]
            )
            return false
        }
        unlink("\(directory)/\(id)")
        // Temporary containers have no health checks, and their ids are never used again.
        thawedAt.withLock { $0[id] = id.isTemporary ? .none : .some(clock.now) }
        return true
    }

    private func thawInBackground(_ id: ContainerID) {
        logger.warning("a container may still be frozen; thawing it", metadata: ["id": "\(id)"])
        Task {
            while await !lock.withUncancelledLock(id, { await thaw(id) }) {
                guard (try? await clock.sleep(for: Self.retryDelay)) != nil else { return }
            }
        }
    }
}

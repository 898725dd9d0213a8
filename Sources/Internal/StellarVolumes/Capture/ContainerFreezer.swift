import Glibc
package import Logging
import StellarCore
package import StellarRuntime
import StellarState
package import StellarSystem
import Synchronization

/// Freezes containers to complete a capture, and makes sure that they are thawed again.
package final class ContainerFreezer: Sendable {
    private static let retryDelay = Duration.seconds(1)

    private let runtime: ContainerRuntime
    /// The directory with a marker file for each container that may be frozen, so that the daemon can thaw it after a
    /// restart if its watchdog was killed too.
    private let directory: String
    private let clock: HostClock
    private let logger: Logger
    /// The time at which each container was last thawed; nil while it is frozen.
    private let thawedAt = Mutex<[ContainerID: ContinuousClock.Instant?]>([:])
    /// Held from a container's freeze to its thaw.
    private let lock = KeyedLock<ContainerID>()

    package init(runtime: ContainerRuntime, directory: String, clock: HostClock, logger: Logger) {
        self.runtime = runtime
        self.directory = directory
        self.clock = clock
        self.logger = logger
    }

    /// Runs a health check. Returns nil if the container was frozen at any time during it, because it could not respond then.
    func unlessFrozen<Result>(_ id: ContainerID, _ check: () async -> Result) async -> Result? {
        let start = clock.now
        func wasFrozen() -> Bool { thawedAt.withLock { $0[id].map { $0 ?? start >= start } ?? false } }
        guard !wasFrozen() else { return nil }
        let result = await check()
        return wasFrozen() ? nil : result
    }

    /// See `VolumeBackend.whileFrozen(_:atMost:_:)`. Nothing is frozen until every container is locked and has a watchdog.
    func whileFrozen(
        _ containers: [ContainerID],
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
                    result = .success(try await whileFrozen(rest, atMost: limit, watchdogs: watchdogs, body))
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

    /// Thaws the containers that an earlier daemon left frozen.
    package func recover() throws {
        for id in try Disk.names(in: directory).compactMap({ ContainerID($0) }) {
            thawedAt.withLock { $0[id] = .some(nil) }
            thawInBackground(id)
        }
    }

    private func markFrozen(_ id: ContainerID) async throws {
        thawedAt.withLock { $0[id] = .some(nil) }
        try await blocking(evenIfCancelled: true) { [directory] in
            mkdir(directory, 0o700)
            let file = open("\(directory)/\(id)", O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
            guard file >= 0 else { throw Disk.failure("create", "\(directory)/\(id)") }
            close(file)
        }
    }

    /// - Returns: false if the container may still be frozen.
    private func thaw(_ id: ContainerID) async -> Bool {
        do {
            try await runtime.thaw(id.description)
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

package import StellarCore

/// Decides whether replicas are ready, so that a rolling update may continue with its next batch or a command may return.
///
/// All updated replicas must be ready, including those of earlier batches. A replica is ready when its health check or readiness
/// check passes and it has run for `min_healthy_time`, or when it has finished its job. A replica that exits in between fails,
/// unless that is part of a worker's normal work, or it may be waiting for a dependency: see ``dependencyGrace``.
package struct RolloutGate: Sendable {
    package typealias Instant = ContinuousClock.Instant

    /// A replica with the new revision.
    package struct Replica: Sendable {
        package var id: ContainerID
        package var node: String
        package var service: Service
        var specification: SpecificationHash
        /// The latest status that the replica's node has reported; nil if there is none yet.
        package var status: ReplicaStatus?
        /// Whether the command must not succeed until the replica has kept working for the default `min_healthy_time`.
        package var isWatched = false
        /// Whether the services that depend on it may go ahead early, so that their watch periods overlap with its own.
        var isHurried = false
        /// Whether it replaces a long-running version, so that an exit with status 0 is a failure too.
        var mustKeepRunning = false
        /// The services that it depends on, directly or not, and that the same deploy has started.
        var startedDependencies: Set<String> = []
        /// Whether it may take until `progress_deadline` to pass its health check. That costs nothing while other replicas
        /// serve, and lets a migration finish.
        var getsWholeDeadline = false
        /// Whether its service is down until it passes a health check that this deploy has changed.
        package var isDownForNewCheck = false
        var isRollingBack = false
    }

    /// The exits of a replica that started before a dependency was known to be ready.
    private struct EarlyStart {
        var dependency: String
        var firstExit: Instant?
        var restarts = 0
        /// It must outlast its longest failed run, or a version that always crashes late would pass.
        var minimumAge = Duration.zero
    }

    /// The process of a replica.
    private struct Run {
        var pid: UInt32
        var restarts: Int
        var firstSeen: Instant
        /// When it first passed its check, or was seen without one.
        var firstHealthy: Instant?
    }

    package enum Verdict: Sendable, Hashable {
        /// The rollout must wait, because the listed replicas are not ready yet.
        case wait([ContainerID])
        case passed
        case failed(ContainerID, String)
    }

    private enum State {
        case ready
        case pending
        case failed(String)
    }

    /// How long a hurried replica without a check must run. A wrong command or setting usually fails within this time.
    private static let hurriedAge = Duration.milliseconds(400)

    /// Many apps exit until their database is up. Such a replica fails only if it still exits this long after its first exit.
    private static let dependencyGrace = Duration.seconds(30)

    private var earlyStarts: [ContainerID: EarlyStart] = [:]
    private var runs: [ContainerID: Run] = [:]
    private var working = 0
    /// Replicas that missed their `progress_deadline` but do not block the rollout, because their service has `on_failure:
    /// continue`.
    private var overdue: Set<ContainerID> = []
    /// When the number of ready replicas last changed. `progress_deadline` counts from here.
    private var lastProgress: Instant
    /// The earliest time at which a pending replica reaches `min_healthy_time`. Each verdict updates
    /// it, so that the driver knows when to check again.
    package private(set) var nextReady: Instant?
    /// The last failure of a replica with `on_failure: continue`.
    package private(set) var ignoredFailure: (id: ContainerID, reason: String)?

    package init(now: Instant) {
        lastProgress = now
    }

    package mutating func verdict(_ replicas: [Replica], now: Instant) -> Verdict {
        var (working, pending) = (0, [Replica]())
        nextReady = nil
        // A replica whose node was away starts over.
        let ids = Set(replicas.map(\.id))
        runs = runs.filter { ids.contains($0.key) }
        earlyStarts = earlyStarts.filter { ids.contains($0.key) }
        for replica in replicas {
            if earlyStarts[replica.id] == nil, let dependency = replica.unprovenDependency(among: replicas) {
                earlyStarts[replica.id] = EarlyStart(dependency: dependency)
            }
            switch state(of: replica, now: now) {
            case .ready: working += 1
            case .pending where overdue.contains(replica.id): working += 1
            case .pending: pending.append(replica)
            case .failed(let reason):
                guard replica.service.update.onFailure == .proceed else { return .failed(replica.id, reason) }
                ignoredFailure = (replica.id, reason)
                working += 1
            }
        }
        // Time in which no replica is pending, such as during a migration, does not count towards the deadline.
        if working != self.working || pending.isEmpty {
            self.working = working
            lastProgress = now
        }
        for replica in pending where now - lastProgress >= replica.service.update.progressDeadline {
            let limit = GoDuration.format(replica.service.update.progressDeadline)
            guard replica.service.update.onFailure != .proceed else {
                overdue.insert(replica.id)
                ignoredFailure = (replica.id, "not ready within \(limit)")
                continue
            }
            let last =
                replica.status.map { ": \($0.state == .known(.running) ? condition(of: replica) : $0.summary)" } ?? ""
            return .failed(replica.id, "not ready within \(limit) (progress_deadline)\(last)")
        }
        return pending.isEmpty ? .passed : .wait(pending.map(\.id))
    }

    /// When the last of these replicas will have been watched for long enough; nil if that is so by `now`.
    package func watchEnd(of replicas: [Replica], now: Instant) -> Instant? {
        let starts = replicas.filter { $0.isWatched && $0.status?.isOver != true }.compactMap {
            runs[$0.id]?.firstHealthy
        }
        return starts.map { $0 + UpdatePolicy.defaultMinHealthyTime }.filter { now < $0 }.max()
    }

    /// When the first of these replicas will have been watched, for each service that has none yet whose watch has ended. A
    /// service that others are waiting for is left out.
    package func firstWatchEnds(of replicas: [Replica], now: Instant) -> [String: Instant] {
        Dictionary(grouping: replicas, by: \.id.service).compactMapValues { (group: [Replica]) -> Instant? in
            let ends: [Instant] = group.compactMap { $0.isHurried ? nil : watchEnd(of: [$0], now: now) }
            return ends.count == group.count ? ends.min() : nil
        }
    }

    /// The progress message of a replica that is not ready. The time is rounded up, so that the message rarely changes.
    package func waitMessage(for replica: Replica, now: Instant) -> String {
        var deadline = lastProgress + replica.service.update.progressDeadline
        if let check = replica.service.healthCheck, let run = runs[replica.id], run.firstHealthy == nil,
            !replica.getsWholeDeadline || replica.status?.newCheck != nil
        {
            deadline = min(deadline, run.firstSeen + check.startPeriod + check.interval * check.retries)
        }
        let left = max((deadline - now).components.seconds, 0)
        let step: Int64 = left > 60 ? 30 : 10
        let time = GoDuration.format(.seconds((left + step - 1) / step * step))
        return "waiting to become ready: \(condition(of: replica)) (timeout in \(time))"
    }

    private func condition(of replica: Replica) -> String {
        guard let status = replica.currentStatus, status.state == .known(.running) else {
            guard let early = earlyStarts[replica.id], early.firstExit != nil else { return "it is not running yet" }
            return "it exited, and is being retried in case \(early.dependency) was not ready yet"
        }
        guard status.isServing, status.newCheck == nil else {
            // Without a check in the spec, the node runs the image's check or tries the port.
            let hasCheck = replica.service.healthCheck != nil
            return status.healthReason ?? (hasCheck ? "its health check has not passed yet" : "it is still starting")
        }
        let age = max(status.minimumAge(for: replica.service), earlyStarts[replica.id]?.minimumAge ?? .zero)
        return "it must stay up for \(GoDuration.format(age))"
    }

    /// Records an exit that is followed by a restart. Returns the failure, or nil if the replica gets another try.
    private mutating func exited(_ replica: Replica, _ reason: String, restarts: Int, now: Instant) -> State? {
        guard var early = earlyStarts[replica.id] else { return .failed(reason) }
        if let first = early.firstExit, now - first >= Self.dependencyGrace, restarts > early.restarts {
            return .failed(
                "\(reason). If it needs \(early.dependency) to be ready, "
                    + "give that service a health check and depend on it with the condition service_healthy"
            )
        }
        let age = now - (runs.removeValue(forKey: replica.id)?.firstSeen ?? now)
        early.minimumAge = max(early.minimumAge, .seconds(age.components.seconds) + UpdatePolicy.defaultMinHealthyTime)
        early.firstExit = early.firstExit ?? now
        early.restarts = restarts
        earlyStarts[replica.id] = early
        return nil
    }

    private mutating func state(of replica: Replica, now: Instant) -> State {
        guard let status = replica.currentStatus, case .known(let state) = status.state else { return .pending }
        if status.hasRecycled(as: replica.service), state == .restarting || state == .running,
            status.health != .known(.unhealthy)
        {
            runs[replica.id, default: Run(pid: 0, restarts: 0, firstSeen: now)].restarts = status.restarts
            return .ready
        }
        switch state {
        case .running: break
        case .stopped where !status.isOver: return .pending
        case .stopped:
            if let port = replica.service.readinessPort { return .failed("it exited, but should serve port \(port)") }
            guard replica.mustKeepRunning else { return .ready }
            return .failed(
                "it exited with status 0, but the previous version kept running "
                    + "(if that is intended, set restart to \"no\", or to false in an app file)"
            )
        case .restarting: return exited(replica, status.reason, restarts: status.restarts, now: now) ?? .pending
        case .failed: return .failed(status.reason)
        case .waiting, .pulling, .creating, .starting, .deleting, .removed: return .pending
        }
        if runs[replica.id]?.pid != status.pid {
            // The first restarts are so quick that the status in between may never arrive.
            if status.restarts > runs[replica.id]?.restarts ?? .max, !status.hasRecycled(as: replica.service),
                let failure = exited(replica, "it exited and was restarted", restarts: status.restarts, now: now)
            {
                return failure
            }
            runs[replica.id] = Run(pid: status.pid, restarts: status.restarts, firstSeen: now)
        }
        // A container that has stayed in service need not prove itself to the check that a rollback gives back to it.
        switch replica.isRollingBack && status.newCheck != nil ? status.health : status.checkResult {
        case .known(.unhealthy) where replica.getsWholeDeadline && status.mayStillStart: return .pending
        case .known(.unhealthy): return .failed("its health check failed: \(status.healthReason ?? "")")
        case .known(.starting), .unknown: return .pending
        case .known(.healthy), nil:
            if runs[replica.id]?.firstHealthy == nil { runs[replica.id]?.firstHealthy = now }
            let age = status.minimumAge(for: replica.service)
            let usual = replica.isHurried ? min(age, Self.hurriedAge) : age
            let ready = (runs[replica.id]?.firstSeen ?? now) + max(usual, earlyStarts[replica.id]?.minimumAge ?? .zero)
            if ready <= now { return .ready }
            nextReady = min(nextReady ?? ready, ready)
            return .pending
        }
    }
}

extension RolloutGate.Replica {
    /// One of the ``startedDependencies`` that has neither passed a check nor completed; nil if a restart cannot help.
    package func unprovenDependency(among replicas: [Self]) -> String? {
        guard service.restart.condition != .never, !startedDependencies.isEmpty else { return nil }
        return replicas.first {
            startedDependencies.contains($0.id.service) && $0.currentStatus?.health != .known(.healthy)
                && $0.currentStatus?.hasCompleted != true
        }?.id.service
    }

    /// Whether it is serving, or has completed.
    package var isWorking: Bool {
        currentStatus.map {
            $0.hasCompleted || $0.hasRecycled(as: service) || $0.state == .known(.running) && $0.isServing
        } ?? false
    }

    /// The status, once the node has reported one for the new spec. An earlier status describes the old container.
    package var currentStatus: ReplicaStatus? {
        status?.describes(specification) == true ? status : nil
    }
}

extension ReplicaStatus {
    /// How long the process must run before the replica is ready. By default, a replica that has a check need not wait.
    package func minimumAge(for service: Service) -> Duration {
        service.update.minHealthyTime ?? (health == nil || isCheckWaived ? UpdatePolicy.defaultMinHealthyTime : .zero)
    }
}

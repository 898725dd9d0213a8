import StellarCore
import StellarState

/// Decides whether replicas are ready, so that a rolling update may continue with its next batch or a command may return.
///
/// All updated replicas must be ready, including those of earlier batches. A replica is ready when its health check or readiness
/// check passes and it has run for `min_healthy_time`, or when it has finished its job. A replica that exits in between fails.
struct RolloutGate: Sendable {
    typealias Instant = ContinuousClock.Instant

    /// A replica with the new revision.
    struct Replica: Sendable {
        var id: ContainerID
        var node: String
        var service: Service
        var specification: SpecificationHash
        /// The latest status that the replica's node has reported; nil if there is none yet.
        var status: ReplicaStatus?
        /// Whether the command must not succeed until the replica has kept working for the default `min_healthy_time`.
        var isWatched = false
        /// Whether the services that depend on it may go ahead early, so that their watch periods overlap with its own.
        var isHurried = false
        /// Whether it replaces a long-running version, so that an exit with status 0 is a failure too.
        var mustKeepRunning = false
    }

    /// The process of a replica.
    private struct Run {
        var pid: UInt32
        var restarts: Int
        var firstSeen: Instant
        /// When it first passed its check, or was seen without one.
        var firstHealthy: Instant?
    }

    enum Verdict: Sendable, Hashable {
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

    private var runs: [ContainerID: Run] = [:]
    private var working = 0
    /// Replicas that missed their `progress_deadline` but do not block the rollout, because their service has `on_failure:
    /// continue`.
    private var overdue: Set<ContainerID> = []
    /// When the number of ready replicas last changed. `progress_deadline` counts from here.
    private var lastProgress: Instant
    /// The earliest time at which a pending replica reaches `min_healthy_time`. Each verdict updates
    /// it, so that the driver knows when to check again.
    private(set) var nextReady: Instant?
    /// The last failure of a replica with `on_failure: continue`.
    private(set) var ignoredFailure: (id: ContainerID, reason: String)?

    init(now: Instant) {
        lastProgress = now
    }

    mutating func verdict(_ replicas: [Replica], now: Instant) -> Verdict {
        var (working, pending) = (0, [Replica]())
        nextReady = nil
        // A replica whose node was away starts over.
        let ids = Set(replicas.map(\.id))
        runs = runs.filter { ids.contains($0.key) }
        for replica in replicas {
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
    func watchEnd(of replicas: [Replica], now: Instant) -> Instant? {
        let starts = replicas.filter { $0.isWatched && $0.status?.isOver != true }.compactMap {
            runs[$0.id]?.firstHealthy
        }
        return starts.map { $0 + UpdatePolicy.defaultMinHealthyTime }.filter { now < $0 }.max()
    }

    /// The progress message of a replica that is not ready. The time is rounded up, so that the message rarely changes.
    func waitMessage(for replica: Replica, now: Instant) -> String {
        let update = replica.service.update
        let left = max((update.progressDeadline - (now - lastProgress)).components.seconds, 0)
        let step: Int64 = left > 60 ? 30 : 10
        let time = GoDuration.format(.seconds((left + step - 1) / step * step))
        return "waiting to become ready: \(condition(of: replica)) (timeout in \(time))"
    }

    private func condition(of replica: Replica) -> String {
        guard let status = replica.currentStatus, status.state == .known(.running) else {
            return "it is not running yet"
        }
        guard status.isServing else {
            return status.healthReason ?? "its health check has not passed yet"
        }
        return "it must stay up for \(GoDuration.format(status.minimumAge(for: replica.service)))"
    }

    private mutating func state(of replica: Replica, now: Instant) -> State {
        guard let status = replica.currentStatus, case .known(let state) = status.state else { return .pending }
        switch state {
        case .running: break
        case .stopped where status.isOver != true: return .pending
        case .stopped:
            if let port = replica.service.readinessPort { return .failed("it exited, but should serve port \(port)") }
            guard replica.mustKeepRunning else { return .ready }
            return .failed(
                "it exited with status 0, but the previous version kept running "
                    + "(if that is intended, set restart to \"no\", or to false in an app file)"
            )
        case .restarting, .failed: return .failed(status.reason)
        case .waiting, .pulling, .creating, .starting, .deleting, .removed: return .pending
        }
        if runs[replica.id]?.pid != status.pid {
            // The first restarts are so quick that the status in between may never arrive.
            if status.restarts > runs[replica.id]?.restarts ?? .max { return .failed("it exited and was restarted") }
            runs[replica.id] = Run(pid: status.pid, restarts: status.restarts, firstSeen: now)
        }
        switch status.health {
        case .known(.unhealthy): return .failed("its health check failed: \(status.healthReason ?? "")")
        case .known(.starting), .unknown: return .pending
        case .known(.healthy), nil:
            if runs[replica.id]?.firstHealthy == nil { runs[replica.id]?.firstHealthy = now }
            let age = status.minimumAge(for: replica.service)
            let ready = (runs[replica.id]?.firstSeen ?? now) + (replica.isHurried ? min(age, Self.hurriedAge) : age)
            if ready <= now { return .ready }
            nextReady = min(nextReady ?? ready, ready)
            return .pending
        }
    }
}

extension RolloutGate.Replica {
    /// The status, once the node has reported one for the new spec. An earlier status describes the old container.
    fileprivate var currentStatus: ReplicaStatus? {
        status?.describes(specification) == true ? status : nil
    }
}

extension ReplicaStatus {
    /// How long the process must run before the replica is ready. By default, a replica that has a check need not wait.
    func minimumAge(for service: Service) -> Duration {
        service.update.minHealthyTime ?? (health == nil ? UpdatePolicy.defaultMinHealthyTime : .zero)
    }
}

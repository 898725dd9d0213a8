import StellarCore
import StellarState

/// Decides whether replicas are ready, so that a rolling update may continue with its next batch or a command may return.
///
/// All updated replicas must be ready, including those of earlier batches. A replica is ready when its health check or readiness
/// check passes and it has run for `min_healthy_time`, or when it has finished its job.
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

    /// The process id of each replica and when it was first seen, to measure `min_healthy_time`.
    private var runs: [ContainerID: (pid: UInt32, since: Instant)] = [:]
    private var working = 0
    /// Replicas that missed their `progress_deadline` but do not block the rollout, because their service has `on_failure:
    /// continue`.
    private var overdue: Set<ContainerID> = []
    /// When the number of ready replicas last changed. `progress_deadline` counts from here.
    private var lastProgress: Instant
    /// The earliest time at which a pending replica reaches `min_healthy_time`. Each verdict updates
    /// it, so that the driver knows when to check again.
    private(set) var nextReady: Instant?

    init(now: Instant) {
        lastProgress = now
    }

    mutating func verdict(_ replicas: [Replica], now: Instant) -> Verdict {
        var (working, pending) = (0, [Replica]())
        nextReady = nil
        for replica in replicas {
            switch state(of: replica, now: now) {
            case .ready: working += 1
            case .pending where overdue.contains(replica.id): working += 1
            case .pending: pending.append(replica)
            case .failed(let reason):
                guard replica.service.update.onFailure == .proceed else { return .failed(replica.id, reason) }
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
                continue
            }
            let last =
                replica.status.map { ": \($0.state == .known(.running) ? condition(of: replica) : $0.summary)" } ?? ""
            return .failed(replica.id, "not ready within \(limit) (progress_deadline)\(last)")
        }
        return pending.isEmpty ? .passed : .wait(pending.map(\.id))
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
        guard status.health == nil || status.health == .known(.healthy) else {
            return status.healthReason ?? "its health check has not passed yet"
        }
        return "it must stay up for \(GoDuration.format(status.minimumAge(for: replica.service)))"
    }

    private mutating func state(of replica: Replica, now: Instant) -> State {
        guard let status = replica.currentStatus, case .known(let state) = status.state else { return .pending }
        switch state {
        case .running: break
        case .stopped: return status.isOver == true ? .ready : .pending
        case .restarting, .failed: return .failed(status.reason)
        case .waiting, .pulling, .creating, .starting, .deleting, .removed: return .pending
        }
        if runs[replica.id]?.pid != status.pid { runs[replica.id] = (status.pid, now) }
        switch status.health {
        case .known(.unhealthy): return .failed("its health check failed: \(status.healthReason ?? "")")
        case .known(.starting), .unknown: return .pending
        case .known(.healthy), nil:
            let ready = (runs[replica.id]?.since ?? now) + status.minimumAge(for: replica.service)
            if ready <= now { return .ready }
            nextReady = min(nextReady ?? ready, ready)
            return .pending
        }
    }
}

extension RolloutGate.Replica {
    /// The status, once the node has reported one for the new spec. An earlier status describes the old container.
    fileprivate var currentStatus: ReplicaStatus? {
        status?.specification ?? specification == specification ? status : nil
    }
}

extension ReplicaStatus {
    /// How long the process must run before the replica is ready. By default, a replica that has a check need not wait.
    func minimumAge(for service: Service) -> Duration {
        service.update.minHealthyTime ?? (health == nil ? UpdatePolicy.defaultMinHealthyTime : .zero)
    }
}

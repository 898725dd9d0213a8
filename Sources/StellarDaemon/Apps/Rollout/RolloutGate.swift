import StellarCore
import StellarState

/// Whether the replicas that a rollout has changed so far work: the condition for its next turn.
///
/// A replica works when its checks say so; without checks, when it has run for `min_healthy_time`, or has done its work. Those that
/// changed in earlier turns count each time, too.
struct RolloutGate: Sendable {
    typealias Instant = ContinuousClock.Instant

    /// A replica that has the new form.
    struct Replica: Sendable {
        var id: ContainerID
        var node: String
        var service: Service
        var specification: SpecificationHash
        /// What its node reports of it.
        var fact: ReplicaStatus?
    }

    enum Verdict: Sendable, Hashable {
        /// These do not work yet.
        case wait([ContainerID])
        case passed
        case failed(ContainerID, String)
    }

    private enum State {
        case working
        case pending
        case failed(String)
    }

    /// The process of each replica, and when it was first seen.
    private var runs: [ContainerID: (pid: UInt32, since: Instant)] = [:]
    private var working = 0
    /// Replicas that missed their deadline, of services that go on all the same.
    private var overdue: Set<ContainerID> = []
    /// When one more replica was first seen to work.
    private var lastProgress: Instant

    init(now: Instant) {
        lastProgress = now
    }

    mutating func verdict(_ replicas: [Replica], now: Instant) -> Verdict {
        var (working, pending) = (0, [Replica]())
        for replica in replicas {
            switch state(of: replica, now: now) {
            case .working: working += 1
            case .pending where overdue.contains(replica.id): working += 1
            case .pending: pending.append(replica)
            case .failed(let reason):
                guard replica.service.update.onFailure == .proceed else { return .failed(replica.id, reason) }
                working += 1
            }
        }
        if working != self.working { (self.working, lastProgress) = (working, now) }
        for replica in pending where now - lastProgress >= replica.service.update.progressDeadline {
            let limit = GoDuration.format(replica.service.update.progressDeadline)
            guard replica.service.update.onFailure != .proceed else {
                overdue.insert(replica.id)
                continue
            }
            let last = replica.fact.map { ": \($0.healthReason ?? $0.words)" } ?? ""
            return .failed(replica.id, "it did not come to work within \(limit)\(last)")
        }
        return pending.isEmpty ? .passed : .wait(pending.map(\.id))
    }

    /// What a pending replica waits for, and for how long at most. The time is rounded up, so that the words seldom change.
    func words(_ replica: Replica, now: Instant) -> String {
        let update = replica.service.update
        let left = max((update.progressDeadline - (now - lastProgress)).components.seconds, 0)
        let step: Int64 = left > 60 ? 30 : 10
        let condition =
            replica.fact?.health == nil
            ? "it must run for \(GoDuration.format(update.minHealthyTime))"
            : "not healthy yet" + (replica.fact?.healthReason.map { ": \($0)" } ?? "")
        let time = GoDuration.format(.seconds((left + step - 1) / step * step))
        return "new; waits until it works, \(time) left; \(condition)"
    }

    private mutating func state(of replica: Replica, now: Instant) -> State {
        // What its node reports may be of its former form. Nodes of an earlier release do not say.
        guard let fact = replica.fact, fact.specification ?? replica.specification == replica.specification,
            case .known(let state) = fact.state
        else { return .pending }
        switch state {
        case .running: break
        case .stopped: return fact.isOver == true ? .working : .pending
        case .restarting, .failed: return .failed(fact.reason)
        case .waiting, .pulling, .creating, .starting, .deleting, .removed: return .pending
        }
        if runs[replica.id]?.pid != fact.pid { runs[replica.id] = (fact.pid, now) }
        switch fact.health {
        case .known(.healthy): return .working
        case .known(.unhealthy): return .failed("it is unhealthy: \(fact.healthReason ?? "")")
        case .known(.starting), .unknown: return .pending
        case nil:
            let since = runs[replica.id]?.since ?? now
            return now - since >= replica.service.update.minHealthyTime ? .working : .pending
        }
    }
}

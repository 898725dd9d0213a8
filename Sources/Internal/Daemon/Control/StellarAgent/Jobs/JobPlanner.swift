import StellarCore
import StellarPlanning
import StellarState

/// Decides which runs of one app this node starts. It is a pure function of what the node knows.
///
/// A job is placed like a service with one replica, and that replica's node keeps the schedule. So the rescheduler hands the
/// schedule to another node if this one fails, and a job with volumes runs where its data is.
struct JobPlanner {
    var node: String
    var desired: DesiredApp
    /// The app's runs on all nodes, oldest first.
    var runs: [JobRun]
    /// The nodes that this node can reach, including itself.
    var available: Set<String>
    /// The current time, in seconds since 1970.
    var now: Int64

    /// The replicas of the jobs that are on this node, or are moving off it.
    var jobs: [ContainerID] { desired.ids(on: node).filter { desired.app.service(named: $0.service)?.job != nil } }

    func followsAddresses(_ job: ContainerID) -> Bool {
        desired.app.service(named: job.service)?.job?.followsAddresses == true
    }

    /// Whether this node is entitled to a job's schedule.
    func owns(_ job: ContainerID, machines: [String]) -> Bool {
        let needsMajority = desired.app.service(named: job.service)?.runsOnce == true
        return desired.assignment[job] == node
            && (!needsMajority || available.count * 2 > available.union(machines).count)
    }

    /// The run of a service that is in progress on a reachable node.
    func activeRun(of service: String) -> JobRun? {
        runs.last { $0.replica.service == service && $0.state == .running && available.contains($0.node) }
    }

    /// The runs that the app's rollout asks of this node and that no node has started yet.
    var requestedRuns: [JobRun] {
        (desired.rollout?.stages ?? [:]).sorted { $0.key < $1.key }.compactMap { service, stage in
            guard let request = stage.run, request.node == node, activeRun(of: service) == nil,
                !runs.contains(where: { $0.request == request.id })
            else { return nil }
            let trigger: JobRun.Trigger = desired.app.service(named: service)?.job == nil ? .preStart : .deploy
            return newRun(of: request.replica, trigger, request: request.id)
        }
    }

    /// Why this node cannot start a scheduled or manual run of a job now; nil if it can.
    func obstacle(to job: ContainerID) -> String? {
        if desired.assignment[job] != node { return "it is no longer assigned to node \(node)" }
        if desired.isRestoring(job.service) { return desired.restore?.explanation }
        if desired.isSuspended(job.service) { return "a step has failed during the last restore" }
        if desired.rollout?.stages[job.service] != nil { return "its deploy has not finished" }
        return activeRun(of: job.service).map { "run \($0.number) is still in progress on \($0.node)" }
    }

    func newRun(of replica: ContainerID, _ trigger: JobRun.Trigger, request: String? = nil) -> JobRun? {
        guard let spec = desired.runSpec(of: replica.service, request: request) else { return nil }
        let last = runs.last { $0.replica.service == replica.service }?.number ?? 0
        var run = JobRun(
            replica: replica,
            number: last &+ 1,
            node: node,
            trigger: trigger,
            specification: SpecificationHash(of: spec),
            startedAt: now
        )
        run.request = request
        run.timeoutSeconds = (spec.job ?? JobPolicy()).timeout.components.seconds
        return run
    }

    /// The status of a job's replica, for `sctl ps` and the rescheduler.
    func status(of job: ContainerID) -> SlotStatus {
        let last = runs.last { $0.replica.service == job.service }
        if let last, last.state == .running, available.contains(last.node) {
            return SlotStatus(state: .running, startedAt: last.startedAt, reason: "run \(last.number)")
        }
        // A failure on another node must not keep the job from moving here.
        if let last, last.state == .failed, last.node == node {
            var status = SlotStatus(state: .failed, isOver: true, reason: "run \(last.number) \(last.reason)")
            status.output = last.output
            return status
        }
        do {
            let next = try desired.nextRun(of: job.service, runs: runs, now: now)
            let idle = followsAddresses(job) ? "waiting for a proxy to serve at a public address" : "not run yet"
            let reason =
                next.map { "next run at \(WallClock.rfc3339($0))" }
                ?? last.map { "run \($0.number) \($0.state.rawValue)" } ?? idle
            var status = SlotStatus(state: .stopped, isOver: true, reason: reason)
            status.restingState = next != nil ? .scheduled : last == nil ? .idle : .completed
            return status
        } catch {
            return SlotStatus(state: .failed, reason: StellarError(of: error).message)
        }
    }

    /// The runs that this node removes from the history: the oldest of each service that it ran last. The latest scheduled run
    /// always stays, because the next one is computed from it. So does the run that last published addresses.
    var expiredRuns: [JobRun] {
        Dictionary(grouping: runs, by: \.replica.service).sorted { $0.key < $1.key }.flatMap { _, runs -> [JobRun] in
            guard runs.last?.node == node else { return [] }
            let scheduled = runs.last { $0.trigger == .schedule }
            let published = runs.last { $0.addresses != nil && $0.state == .succeeded }
            return runs.dropLast(JobRun.historyLimit).filter { $0 != scheduled && $0 != published }
        }
    }
}

extension DesiredApp {
    /// The spec of the container of a run; nil if the run is no longer wanted.
    ///
    /// - Parameter request: the id of the rollout's request, or nil for a scheduled or manual run.
    func runSpec(of service: String, request: String?) -> Service? {
        guard let spec = pinned.service(named: service), spec.replicas > 0, !isSuspended(service) else { return nil }
        guard let request else { return spec.job == nil ? nil : spec }
        guard let stage = rollout?.stages[service], stage.run?.id == request, let step = stage.steps.first,
            spec.deployRuns.indices.contains(step)
        else { return nil }
        return spec.deployRuns[step]
    }
}

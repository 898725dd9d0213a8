package import StellarAPI
package import StellarCore
package import StellarPlanning
import StellarState
import SwiftProtobuf

/// A snapshot of one app's jobs, `pre_start` steps and their runs.
package struct AppJobs {
    package var desired: DesiredApp
    /// Oldest first.
    package var runs: [JobRun]

    package init(desired: DesiredApp, runs: [JobRun]) {
        self.desired = desired
        self.runs = runs
    }

    /// The sorted names of the selected services that have runs or can have them. This includes a job that was rolled back.
    package func services(in selection: Selection) -> [String] {
        let configured = desired.app.services.filter { $0.job != nil || !$0.preStart.isEmpty }.map(\.name)
        return Set(configured + runs.map(\.replica.service)).filter { $0 == selection.service ?? $0 }.sorted()
    }

    /// The replica of the selected job, and the node that starts its runs.
    package func jobToStart(in selection: Selection) throws(StellarError) -> (replica: ContainerID, node: String) {
        let jobs = services(in: selection).filter { desired.app.service(named: $0)?.job != nil }
        let replica = ContainerID(app: selection.app, service: try only(jobs, in: selection), replica: 0)
        guard let node = desired.assignment[replica] else {
            let name = "\(replica.app).\(replica.service)"
            throw StellarError(.failedPrecondition, "\(name) is stopped; start it with: \(Remedy("start", name))")
        }
        return (replica, node)
    }

    /// A run of the selected service.
    ///
    /// - Parameters:
    ///   - number: nil for the latest run.
    ///   - node: nil for any node.
    package func run(in selection: Selection, number: Int?, node: String?) throws(StellarError) -> JobRun {
        let service = try only(services(in: selection), in: selection)
        let match = runs.last {
            $0.replica.service == service && $0.number == number ?? $0.number && $0.node == node ?? $0.node
        }
        guard let match else {
            let name = "\(selection.app).\(service)"
            let problem = number.map { "has no run \($0) (see: \(Remedy("jobs", "list", name)))" } ?? "has not run yet"
            throw StellarError(.notFound, "\(name) \(problem)")
        }
        return match
    }

    /// - Parameter now: seconds since 1970.
    package func message(for name: String, now: Int64) -> JobsJob {
        let service = desired.app.service(named: name)
        let own = runs.filter { $0.replica.service == name }
        var message = JobsJob()
        message.name = "\(desired.app.name).\(name)"
        message.stopped = service?.replicas == 0
        message.runs = own.reversed().map(JobsRun.init)
        guard let job = service?.job else {
            message.trigger = (service?.preStart.isEmpty == false ? .preStart : own.last?.trigger)?.rawValue ?? ""
            return message
        }
        let trigger: JobRun.Trigger = job.schedule != nil ? .schedule : job.isManual ? .manual : .deploy
        message.trigger = trigger.rawValue
        message.schedule = job.schedule?.description ?? ""
        message.timezone = job.timeZone ?? ""
        message.node = desired.assignment[ContainerID(app: desired.app.name, service: name, replica: 0)] ?? ""
        do {
            if let next = try desired.nextRun(of: name, runs: runs, now: now) { message.nextRun.seconds = next }
        } catch {
            message.warning = StellarError(of: error).message
        }
        return message
    }

    private func only(_ services: [String], in selection: Selection) throws(StellarError) -> String {
        guard let first = services.first else {
            let problem = selection.service == nil ? "has no jobs" : "is not a job"
            throw StellarError(.notFound, "\(selection) \(problem) (see: \(Remedy("jobs", "list")))")
        }
        guard services.count == 1 else {
            let names = services.map { "\(selection.app).\($0)" }.joined(separator: ", ")
            throw StellarError(.invalidArgument, "\(selection) has several jobs; specify one: \(names)")
        }
        return first
    }
}

extension JobsRun {
    /// Leaves out the run's output, which only callers who may read logs get.
    package init(_ run: JobRun) {
        self.init()
        job = "\(run.replica.app).\(run.replica.service)"
        number = UInt32(clamping: run.number)
        node = run.node
        trigger = run.trigger.rawValue
        state = run.state.rawValue
        attempts = UInt32(clamping: run.attempt)
        startedAt.seconds = run.startedAt
        if let time = run.finishedAt { finishedAt.seconds = time }
        reason = run.reason
    }
}

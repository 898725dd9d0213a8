import StellarCore
package import StellarPlanning

extension JobRun {
    package var key: NestedKey<String> { NestedKey(container.description, node) }
}

extension StoreBackend {
    /// The recent runs of an app's jobs and `pre_start` steps on all nodes, oldest first.
    package func jobRuns(of app: String) -> [JobRun] {
        rows(in: Tables.jobRuns, prefix: app + ".").map(\.value).filter { $0.replica.app == app }
            .sorted { ($0.number, $0.startedAt, $0.node) < ($1.number, $1.startedAt, $1.node) }
    }
}

extension DesiredApp {
    /// When a scheduled job is next due, in seconds since 1970. A time in the past means that the run is late.
    ///
    /// - Parameter runs: the app's runs, from ``StoreBackend/jobRuns(of:)``.
    /// - Parameter now: the current time, in seconds since 1970.
    /// - Returns: nil if the service has no schedule, or is stopped.
    /// - Throws: `StellarError` if this node does not know the job's time zone.
    package func nextRun(of service: String, runs: [JobRun], now: Int64) throws -> Int64? {
        guard let service = app.service(named: service), service.replicas > 0, let schedule = service.job?.schedule
        else { return nil }
        // Ignore times from a clock that was far ahead. Otherwise the job would not run until the real time catches up.
        let limit = now + 3600
        let since = scheduledSince[service.name] ?? createdAt
        let last = runs.filter {
            $0.replica.service == service.name && $0.trigger == .schedule && $0.startedAt <= limit
        }
        let after = max(since <= limit ? since : now - 60, last.map(\.startedAt).max() ?? .min)
        return schedule.next(after: after, in: try TimeZoneRules.named(service.job?.timeZone))
    }
}

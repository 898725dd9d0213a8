import Logging
package import StellarAPI
package import StellarAgent
import StellarCore
import StellarPlanning
package import StellarProxy
import StellarRuntime
import StellarState
package import StellarSystem
import SwiftProtobuf

/// Counts the requests in this node's access log, samples its containers, and reports their crash loops.
package actor NodeMeter {
    /// Apps beyond this number have no history on this node.
    private static let maximumApps = 100

    private let agent: Reconciler
    private let proxy: NodeProxy
    /// containerd's namespace.
    private let namespace: String
    private let clock: HostClock
    private let log: AccessLog
    private let journal: MetricJournal
    private var weights = RequestWeights()
    package nonisolated let outOfMemory: OutOfMemoryWatch

    /// The requests since the daemon started, by app.
    private var totals: [String: RequestCounts] = [:]
    /// The requests since the last sample, by app.
    private var recent: [String: RequestCounts] = [:]
    private var histories: [String: MetricHistory] = [:]
    private var sites: [String: SiteHealth] = [:]
    private var crashLoops = CrashLoopDetector()
    /// Each replica's CPU time at the last sample, in nanoseconds.
    private var cpuTimes: [ContainerID: UInt64] = [:]

    package init(agent: Reconciler, proxy: NodeProxy, namespace: String, dataDirectory: String, clock: HostClock) {
        self.agent = agent
        self.proxy = proxy
        self.namespace = namespace
        self.clock = clock
        outOfMemory = OutOfMemoryWatch(agent: agent, namespace: namespace, clock: clock)
        journal = MetricJournal(path: "\(dataDirectory)/graphs")
        log = AccessLog(directory: proxy.process.logDirectory)
        log.skipToEnd()
    }

    /// The requests that this node's proxy has answered since the daemon started, by app.
    package func requests() async -> [String: RequestCounts] {
        await readLog()
        // A counter must be scraped at zero, or its first increase is lost.
        return totals.merging(await proxy.routes.apps.map { ($0, RequestCounts()) }) { counted, _ in counted }
    }

    package func history(_ request: MonitorHistoryRequest) -> MonitorHistoryResponse {
        (histories[request.app] ?? MetricHistory()).response(for: request.range, now: clock.unixSeconds)
    }

    /// Runs until the task is cancelled.
    func run(logger: Logger) async throws {
        let storage = Controller(failure: "cannot keep the dashboard's graphs on disk", clock: clock, logger: logger)
        await storage.attempt { try await self.loadHistories() }
        // The first sample has no CPU use and may lack replicas, which would show as a dip in the restored graphs.
        var skipsSample = !histories.isEmpty
        var last = (slot: clock.unixSeconds / MetricHistory.sampleInterval, time: clock.now)
        var isBusy = false
        while true {
            // Caddy rotates its log after about 25,000 lines, and a whole file must not pass between two reads.
            let period: Int64 =
                isBusy ? 1000 : await proxy.status == .unused ? 1000 * MetricHistory.sampleInterval : 5000
            try await clock.sleep(for: .milliseconds(period - clock.unixMilliseconds % period + 10))
            isBusy = await readLog() > 100
            let slot = clock.unixSeconds / MetricHistory.sampleInterval
            guard slot != last.slot else { continue }
            let points = await sample(seconds: max((clock.now - last.time) / .seconds(1), 1))
            last = (slot, clock.now)
            if exchange(&skipsSample, with: false) { continue }
            await storage.attempt { try await self.record(points, at: slot * MetricHistory.sampleInterval) }
        }
    }

    private func loadHistories() async throws { histories = try await journal.load() }

    /// Adds a sample to each app's history, and then saves it.
    ///
    /// - Parameter time: Seconds since 1970.
    private func record(_ points: [String: MonitorPoint], at time: Int64) async throws {
        let apps = agent.cache.current.apps
        histories = histories.filter { apps[$0.key] != nil && !$0.value.isIdle }
        var samples: [String: MonitorPoint] = [:]
        for app in Set(histories.keys).union(points.keys)
        where histories[app] != nil || histories.count < Self.maximumApps {
            // Without these zeros, averages would cover only the samples in which something happened.
            var point = points[app] ?? MonitorPoint()
            point.time = time
            histories[app, default: MetricHistory()].add(point)
            samples[app] = point
        }
        try await journal.save(samples, of: histories)
    }

    /// - Returns: The number of new lines.
    @discardableResult
    private func readLog() async -> Int {
        let routes = await proxy.routes
        let lines = log.readNewLines()
        let apps = agent.cache.current.apps
        var owners: [String: String?] = [:]
        for line in lines {
            let weight = weights.weight(of: line)
            guard weight > 0, let request = AccessLog.summary(of: line) else { continue }
            let owner = owners[request.host] ?? routes.app(serving: AccessLog.hostName(of: request.host))
            owners[request.host] = .some(owner)
            guard let app = owner, apps.keys.contains(app) else { continue }
            totals[app, default: RequestCounts()].add(status: request.status, seconds: request.seconds, count: weight)
            recent[app, default: RequestCounts()].add(status: request.status, seconds: request.seconds, count: weight)
            sites[app, default: SiteHealth()].add(path: request.path, status: request.status, count: weight)
        }
        return lines.count
    }

    /// - Parameter seconds: The time since the last sample.
    /// - Returns: The resource use and requests of each app.
    private func sample(seconds: Double) async -> [String: MonitorPoint] {
        let statuses = await agent.statuses
        var points = exchange(&recent, with: [:]).mapValues { counts in
            MonitorPoint.with {
                $0.requests = Double(counts.total) / seconds
                $0.errors = Double(counts.errors) / seconds
                if counts.buckets.contains(where: { $0 > 0 }) { $0.latencyBuckets = counts.buckets }
            }
        }
        let earlier = exchange(&cpuTimes, with: [:])
        for (id, status) in statuses where status.state == .running {
            guard let usage = ContainerCgroup(namespace: namespace, id: "\(id)").usage() else { continue }
            cpuTimes[id] = usage.cpu
            // A restarted container counts from zero again.
            let used = earlier[id].map { usage.cpu >= $0 ? usage.cpu - $0 : usage.cpu } ?? 0
            points[id.app, default: MonitorPoint()].cpu += Double(used) / 1e9 / seconds
            points[id.app, default: MonitorPoint()].memory += Double(usage.memory)
        }
        let now = clock.unixSeconds
        let apps = agent.cache.current.apps
        totals = totals.filter { apps[$0.key] != nil }
        let crashing = crashLoops.update(statuses, now: now) {
            apps[$0.app]?.release.app.service(named: $0.service)?.mayRecycle == true
        }.map(\.description)
        // The next sample tries again.
        try? await agent.store.update(agent.node.id, in: Tables.crashLoops, to: crashing.isEmpty ? nil : crashing)
        try? await outOfMemory.update(replicas: Array(statuses.keys))
        try? await reportServerErrors(now: now)
        return points
    }

    /// One line for each app whose site fails for this node's visitors, and one for each with fewer errors.
    package var siteReports: (problems: [String], warnings: [String]) {
        let own = (agent.store.get(agent.node.id, from: Tables.serverErrors) ?? [:]).sorted { $0.key < $1.key }
        func line(_ app: String, _ counts: ServerErrors) -> String {
            "\(counts.summary(of: app)) on this node (see: \(Remedy("why", app)))"
        }
        return (
            own.filter { $0.value.failingSince != nil }.map(line),
            own.filter { $0.value.failingSince == nil && $0.value.errors > 0 }.map(line)
        )
    }

    /// Publishes the apps that have errors on any node, because their share depends on the requests of all nodes.
    private func reportServerErrors(now: Int64) async throws {
        let apps = agent.cache.current.apps
        // Visitors of a stopped app get an error on purpose.
        sites = sites.filter { apps[$0.key]?.services.contains { $0.isExposed && $0.replicas > 0 } == true }
        let others = agent.store.rows(in: Tables.serverErrors).filter { $0.key != agent.node.id }.map(\.value)
        var record: [String: ServerErrors] = [:]
        for app in sites.keys {
            let reports = others.compactMap { $0[app] }
            let worksElsewhere = reports.contains { $0.failingSince == nil && $0.errors < $0.requests }
            guard let own = sites[app]?.update(now: now, worksElsewhere: worksElsewhere) else { continue }
            if own.hasErrors || own.requests > 0 && reports.contains(where: \.hasErrors) { record[app] = own }
        }
        try await agent.store.update(agent.node.id, in: Tables.serverErrors, to: record.nonEmpty)
    }
}

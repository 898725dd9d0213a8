import StellarCore
import StellarPlanning
import StellarState
import StellarSystem
import Synchronization

/// The news that a release serves, although its watch has not ended.
package struct LiveReport: Sendable, Hashable {
    package struct URL: Sendable, Hashable {
        /// The service, as `app.service`.
        package var service: String
        package var url: String
        package var status: Int
    }

    /// The services that the change has started, as `app.service`.
    package var services: [String]
    /// The URLs that have answered through the proxy, and have a certificate and a DNS record if they need them.
    package var urls: [URL]
    package var remainingWatch: Duration
}

/// Finds the moment in a watch at which a release is live, and reports it once.
///
/// The requests run beside the ``RolloutMonitor``, so a slow app cannot delay a rollback. They decide nothing: the monitor
/// makes its own after the watch.
final class LiveCheck: Sendable {
    private enum Stage {
        case unseen(nextAttempt: ContinuousClock.Instant?)
        case requesting
        case seen([LiveReport.URL])
        case reported
    }

    /// The least time between two attempts, because a request that fails in the proxy counts as an error of the app.
    private static let retryDelay: Duration = .milliseconds(500)
    /// How long a replica without a check must run first. A wrong command or setting usually fails within this time.
    private static let uncheckedAge: Duration = .seconds(1)

    private let context: OrchestratorContext
    private let stage: Mutex<Stage> = Mutex(.unseen(nextAttempt: nil))

    init(context: OrchestratorContext) { self.context = context }

    /// Starts the requests, or reports their success. Call this on each pass of a watch in which no replica has failed.
    ///
    /// - Parameters:
    ///   - replicas: all replicas that the change starts.
    ///   - alarm: is woken when the requests have succeeded.
    func advance(
        _ replicas: [RolloutGate.Replica],
        given readiness: RolloutGate.Verdict,
        of desired: DesiredApp,
        until watchEnd: ContinuousClock.Instant,
        _ alarm: Alarm,
        _ progress: CommandProgressHandler
    ) {
        guard replicas.allSatisfy({ needsOnlyWatch($0, given: readiness) }) else { return }
        let now: ContinuousClock.Instant = context.clock.now
        switch stage.withLock({ $0 }) {
        case .unseen(let nextAttempt) where nextAttempt ?? now <= now:
            stage.withLock { $0 = .requesting }
            context.jobs.submit { [self] in await attempt(replicas, of: desired, until: watchEnd, alarm) }
        case .seen(let urls):
            stage.withLock { $0 = .reported }
            let services: [String] = Set(replicas.map { "\(desired.name).\($0.id.service)" }).sorted()
            progress(.live(LiveReport(services: services, urls: urls, remainingWatch: max(watchEnd - now, .zero))))
        case .unseen, .requesting, .reported: break
        }
    }

    /// A running replica without any check becomes ready by outlasting the watch, unless its service asks for another time.
    private func needsOnlyWatch(_ replica: RolloutGate.Replica, given readiness: RolloutGate.Verdict) -> Bool {
        var latest: RolloutGate.Replica = replica
        latest.status = context.store.status(of: replica.id, on: replica.node)
        guard latest.isWorking, latest.status?.pid == replica.status?.pid else { return false }
        guard case .wait(let pending) = readiness, pending.contains(replica.id) else { return true }
        return replica.status?.checkResult == nil && replica.service.update.minHealthyTime == nil
    }

    private func attempt(
        _ replicas: [RolloutGate.Replica],
        of desired: DesiredApp,
        until watchEnd: ContinuousClock.Instant,
        _ alarm: Alarm
    ) async {
        let start: ContinuousClock.Instant = context.clock.now
        let urls: [LiveReport.URL]? = try? await context.clock.withTimeout(max(watchEnd - start, .zero)) { [self] in
            if replicas.contains(where: { $0.status?.checkResult == nil }) {
                try await context.clock.sleep(for: Self.uncheckedAge)
            }
            return await workingURLs(of: desired, servedBy: replicas)
        }
        guard let urls else { return stage.withLock { $0 = .unseen(nextAttempt: start + Self.retryDelay) } }
        stage.withLock { $0 = .seen(urls) }
        alarm.wake()
    }

    /// Tries the replicas, the nodes' routes and then the proxy. Returns nil if one of them does not work yet.
    private func workingURLs(
        of desired: DesiredApp,
        servedBy replicas: [RolloutGate.Replica]
    ) async -> [LiveReport.URL]? {
        guard desired.services.contains(where: \.isExposed) else { return [] }
        var statuses: [ContainerID: ReplicaStatus] = [:]
        for replica in replicas where replica.service.isExposed && replica.status?.isOver != true {
            statuses[replica.id] = replica.status
        }
        let answering: Set<ContainerID> = await EndpointCheck(context: context).ready(in: desired, statuses: statuses)
        guard answering.count == statuses.count else { return nil }

        let members: [NodeView] = await context.nodes()
        let nodes: [NodeView] = context.cache.current.nodesRouting(to: desired, among: members).filter(\.isAvailable)
        guard await context.environment.confirmRoutes(of: desired, on: nodes).isEmpty else { return nil }

        let reports: [URLReport] = await context.environment.checkURLs(of: desired)
        guard !Task.isCancelled, reports.allSatisfy({ $0.failure == nil }) else { return nil }
        return reports.filter(\.warnings.isEmpty).compactMap { report in
            report.status.map { LiveReport.URL(service: report.service, url: report.url, status: $0) }
        }
    }
}

import StellarCore
import StellarState
import StellarSystem

/// Requests the HTTP endpoints of new replicas before the old ones stop. Many servers open their port although the app is broken.
struct EndpointCheck {
    /// The timeout for the revision that is already serving.
    private static let oldTimeout = Duration.seconds(3)

    /// How long an app may keep answering with a server error, or not at all. Some errors mean "try again" (RFC 9110, 15.6).
    static func grace(after status: Int?) -> Duration { .seconds((502...504).contains(status ?? 503) ? 30 : 3) }

    private let context: OrchestratorContext
    /// The process of each replica that has answered.
    private var passed: [ContainerID: UInt32] = [:]
    private var firstRequests: [ContainerID: ContinuousClock.Instant] = [:]

    init(context: OrchestratorContext) { self.context = context }

    /// The routes of an app that its running replicas do not answer properly, and those of services that are down and that
    /// `next` leaves alone.
    func failingRoutes(of desired: DesiredApp, before next: DesiredApp) async -> Set<String> {
        // The replicas of an unfinished rollout may be the broken ones.
        guard desired.rollout == nil else { return desired.failingRoutes }
        let available = await context.nodes().availableIDs
        var routes: Set<String> = []
        for service in desired.services where !service.checkedEndpoints.isEmpty {
            let replicas = desired.assignment.entries.filter {
                $0.slot.service == service.name && available.contains($0.node)
            }
            let running = replicas.compactMap { context.store.status(of: $0.slot, on: $0.node)?.replica }
            guard let address = running.first(where: \.isServing)?.address else {
                if !next.changesContainers(of: service.name) { routes.formUnion(service.checkedEndpoints.map(\.route)) }
                continue
            }
            routes.formUnion(
                await failures(of: service.checkedEndpoints, at: address, within: Self.oldTimeout).map(\.route)
            )
        }
        return routes
    }

    /// Requests the endpoints of the ready `replicas` that have not answered yet.
    mutating func verdict(_ replicas: [RolloutGate.Replica], ignoring ignored: Set<String>) async -> RolloutGate.Verdict
    {
        for replica in replicas where replica.service.update.onFailure != .proceed {
            let endpoints = replica.service.checkedEndpoints.filter { !ignored.contains($0.route) }
            guard !endpoints.isEmpty, let process = replica.status?.replica, passed[replica.id] != process.pid else {
                continue
            }
            let start = firstRequests[replica.id] ?? context.clock.now
            firstRequests[replica.id] = start
            guard
                let (route, status) = await failures(
                    of: endpoints,
                    at: process.address,
                    within: URLReport.responseTimeout
                ).first
            else {
                passed[replica.id] = process.pid
                firstRequests[replica.id] = nil
                continue
            }
            guard context.clock.now - start >= Self.grace(after: status),
                await context.nodes().availableIDs.contains(replica.node)
            else {
                return .wait([replica.id])
            }
            let problem = status.map { "responded with status \($0)" } ?? "did not respond"
            return .failed(replica.id, "\(route) \(problem)")
        }
        return .passed
    }

    private func failures(
        of endpoints: [Endpoint],
        at address: IPv4Address,
        within timeout: Duration
    ) async -> [(route: String, status: Int?)] {
        await withTaskGroup(of: (route: String, status: Int?).self) { [context] group in
            for endpoint in endpoints {
                group.addTask {
                    (endpoint.route, await context.environment.httpStatus(of: endpoint, at: address, within: timeout))
                }
            }
            let all: [(route: String, status: Int?)] = await group.reduce(into: []) { $0.append($1) }
            return all.filter { $0.status ?? 500 >= 500 }.sorted { $0.route < $1.route }
        }
    }
}

extension Endpoint {
    fileprivate var route: String { (host ?? "").lowercased() + (http?.path ?? "") }
}

extension Service {
    /// The first endpoints that have a concrete host name and speak HTTP/1.1. A health check of type `none` turns requests off.
    fileprivate var checkedEndpoints: [Endpoint] {
        guard healthCheck?.probe != HealthCheck.Probe.none else { return [] }
        return Array(
            endpoints.filter { $0.protocol == .http && $0.host?.hasPrefix("*.") == false && $0.http?.upstream != .h2c }
                .prefix(16)
        )
    }
}

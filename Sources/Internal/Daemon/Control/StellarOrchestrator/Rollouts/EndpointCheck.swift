import StellarCore
import StellarPlanning
import StellarState
import StellarSystem

/// Tries the HTTP endpoints and published ports of new replicas, because a replica can be ready although its app is broken.
///
/// Each replica is tried before the old one stops, and again after its watch period.
struct EndpointCheck {
    private typealias Failure = (route: Route, status: Int?)

    /// A way for clients to reach a service.
    fileprivate enum Route: Hashable {
        case http(Endpoint)
        case port(PublishedPort)

        /// The key in ``Rollout/failingRoutes``.
        var name: String {
            switch self {
            case .http(let endpoint): endpoint.routeName
            case .port(let port): port.routeName
            }
        }

        var isPort: Bool { if case .port = self { true } else { false } }

        var containerPort: UInt16 {
            switch self {
            case .http(let endpoint): endpoint.port
            case .port(let port): port.containerPort
            }
        }
    }

    private struct Pass: Equatable {
        var pid: UInt32
        var isAfterWatch: Bool
    }

    /// The timeout for connections, and for requests to the revision that is already serving.
    private static let shortTimeout = Duration.seconds(3)
    /// How long a ready replica may take to open its ports. RabbitMQ's usual health check passes before the broker starts.
    private static let portStartLimit = Duration.seconds(120)

    /// How long an app may keep answering with a server error, or not at all. Some errors mean "try again" (RFC 9110, 15.6).
    static func grace(after status: Int?) -> Duration { .seconds((502...504).contains(status ?? 503) ? 30 : 3) }

    private let context: OrchestratorContext
    private var passes: [ContainerID: Pass] = [:]
    private var firstAnswers: [ContainerID: ContinuousClock.Instant] = [:]
    private var firstRequests: [ContainerID: ContinuousClock.Instant] = [:]

    init(context: OrchestratorContext) { self.context = context }

    /// The routes that must not count against `next`, because they do not work in `current` either.
    func failingRoutes(of current: DesiredApp, before next: DesiredApp) async -> Set<String> {
        let available = await context.nodes().availableIDs
        // Many files publish ports that nothing listens on, so only a port that works now has to keep working.
        var names = Set(next.services.flatMap(\.portRoutes).map(\.name))
        // The replicas of an unfinished rollout may be the broken ones.
        guard current.rollout == nil else {
            return names.subtracting(current.services.flatMap(\.portRoutes).map(\.name)).union(current.failingRoutes)
        }
        for service in current.services where !service.routes.isEmpty {
            let replicas = current.assignment.entries.filter {
                $0.slot.service == service.name && available.contains($0.node)
            }
            let running = replicas.compactMap { context.store.status(of: $0.slot, on: $0.node)?.replica }
            var failed: [Failure] = service.routes.map { ($0, nil) }
            if let address = (running.first(where: \.isServing) ?? running.first(where: \.isAnswering))?.address {
                // Twice, so that a single error does not excuse a broken new version.
                for _ in 0..<2 {
                    failed = await failures(of: failed.map(\.route), at: address, within: Self.shortTimeout)
                }
            }
            names.subtract(Set(service.portRoutes).subtracting(failed.map(\.route)).map(\.name))
            let isChanging = next.changesContainers(of: service.name)
            names.formUnion(failed.filter { $0.status != nil || !isChanging }.map(\.route.name))
        }
        return names
    }

    /// Tries those of the ready `replicas` that are due.
    ///
    /// - Parameter watched: the replicas whose watch period has not ended.
    mutating func verdict(
        _ replicas: [RolloutGate.Replica],
        watched: Set<ContainerID>,
        of desired: DesiredApp
    ) async -> RolloutGate.Verdict {
        for replica in replicas where replica.service.update.onFailure != .proceed {
            guard let process = replica.status, process.state == .known(.running),
                let (service, address) = entrance(of: replica, in: desired)
            else { continue }
            let pass = Pass(pid: process.pid, isAfterWatch: !watched.contains(replica.id))
            guard passes[replica.id] != pass else { continue }
            let start = firstRequests[replica.id] ?? context.clock.now
            firstRequests[replica.id] = start
            let routes = service.routes.filter { !desired.failingRoutes.contains($0.name) }
            guard
                let (route, status) = await failures(of: routes, at: address, within: URLReport.responseTimeout)
                    .first
            else {
                passes[replica.id] = pass
                firstRequests[replica.id] = nil
                continue
            }
            // A changed port gets no extra time, because it is more likely to be mistyped.
            let oldPorts = desired.rollout?.base?.app.service(named: service.name)?.portRoutes ?? []
            let isStarting = passes[replica.id] == nil && oldPorts.contains(route)
            let grace = isStarting ? Self.portStartLimit : Self.grace(after: status)
            guard context.clock.now - start >= grace, await context.nodes().availableIDs.contains(replica.node) else {
                return .wait([replica.id])
            }
            let problem =
                status.map { "responded with status \($0)" }
                ?? "got no response from port \(route.containerPort) of the container"
            return .failed(replica.id, "\(route.name) \(problem)")
        }
        return .passed
    }

    /// The replicas that pass their check and answer now. One request stands for all replicas with the same spec.
    func ready(in desired: DesiredApp, statuses: [ContainerID: ReplicaStatus]) async -> Set<ContainerID> {
        var healthy: [Service: [ContainerID]] = [:]
        for (id, status) in statuses where status.state == .known(.running) && status.isServing {
            guard let service = desired.replica(id)?.service, status.describes(SpecificationHash(of: service)),
                Duration.seconds(context.clock.unixSeconds) - .seconds(status.startedAt)
                    >= status.minimumAge(for: service)
            else { continue }
            healthy[service, default: []].append(id)
        }
        return await withTaskGroup(of: [ContainerID].self) { group in
            for (service, ids) in healthy {
                guard let address = ids.min().flatMap({ statuses[$0]?.replica?.address }) else {
                    group.addTask { ids }
                    continue
                }
                let routes = service.routes.filter { !desired.failingRoutes.contains($0.name) }
                group.addTask { await failures(of: routes, at: address, within: Self.shortTimeout).isEmpty ? ids : [] }
            }
            return await group.reduce(into: []) { $0.formUnion($1) }
        }
    }

    /// Whether a changed health check is probably wrong: it has given up, and has failed again while the replica's URLs worked.
    ///
    /// An unchanged check is trusted, because an app may serve a page while it migrates.
    mutating func contradictsNewCheck(of replica: RolloutGate.Replica) async -> Bool {
        let routes = replica.service.routes.filter { !$0.isPort }
        guard replica.isDownForNewCheck, let check = replica.service.healthCheck, !routes.isEmpty,
            let status = replica.currentStatus, status.mayStillStart, let address = status.replica?.address,
            await failures(of: routes, at: address, within: Self.shortTimeout).isEmpty
        else {
            firstAnswers[replica.id] = nil
            return false
        }
        let start = firstAnswers[replica.id] ?? context.clock.now
        firstAnswers[replica.id] = start
        return context.clock.now - start > check.interval + check.timeout + Self.shortTimeout
    }

    /// The service and address through which clients reach a replica. For a sidecar, those are its owner's.
    private func entrance(of replica: RolloutGate.Replica, in desired: DesiredApp) -> (Service, IPv4Address)? {
        guard let name = replica.service.networkOwner, let owner = desired.app.service(named: name) else {
            return replica.status?.replica.map { (replica.service, $0.address) }
        }
        let slots = desired.assignment.entries.filter { $0.slot.service == name }
        let running = slots.compactMap { context.store.status(of: $0.slot, on: $0.node)?.replica }
        return running.first.map { (owner, $0.address) }
    }

    private func failures(of routes: [Route], at address: IPv4Address, within timeout: Duration) async -> [Failure] {
        await withTaskGroup(of: Failure?.self) { [environment = context.environment] group in
            for route in routes {
                group.addTask {
                    guard case .http(let endpoint) = route else {
                        return await environment.canConnect(
                            to: route.containerPort,
                            at: address,
                            within: Self.shortTimeout
                        ) ? nil : (route, nil)
                    }
                    let status = await environment.httpStatus(of: endpoint, at: address, within: timeout)
                    return status ?? 500 < 500 ? nil : (route, status)
                }
            }
            var all: [Failure] = []
            for await case let failure? in group { all.append(failure) }
            // URLs come first, because they get less time than ports.
            return all.sorted { ($0.route.isPort ? 1 : 0, $0.route.name) < ($1.route.isPort ? 1 : 0, $1.route.name) }
        }
    }
}

extension Service {
    fileprivate var portRoutes: [EndpointCheck.Route] { routes.filter(\.isPort) }

    /// The first HTTP/1.1 endpoints and TCP ports. A health check of type `none` turns the requests off.
    fileprivate var routes: [EndpointCheck.Route] {
        guard healthCheck?.probe != HealthCheck.Probe.none else { return [] }
        let http = endpoints.filter { $0.protocol == .http && $0.host != nil && $0.http?.upstream != .h2c }
            .filter { $0.http?.redirect == nil }
        return http.prefix(16).map(EndpointCheck.Route.http)
            + ports.filter { $0.transport == .tcp }.prefix(16).map(EndpointCheck.Route.port)
    }
}

import StellarAPI
import StellarCore
import StellarNet
import StellarPeers
import StellarProxy
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarSystem
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.proxy.v1.Proxy` for this node's proxy.
struct ProxyService: Sendable {
    /// How long a deploy waits for a node's proxy to apply it.
    private static let applyLimit = Duration.seconds(5)
    private static let maximumLogEntries = 10_000
    /// Keeps each message well below the size limit of a call.
    private static let entriesPerMessage = 100
    private static let logInterval = Duration.milliseconds(200)

    var proxy: NodeProxy
    var cluster: ClusterOperations

    var service: RPCService {
        RPCService(
            name: StellarMethods.Proxy.serviceName,
            methods: [
                .unary(StellarMethods.Proxy.backends) { (_: ProxyBackendRequest, caller) in
                    var response = ProxyBackendResponse()
                    response.backends = await backends(for: caller)
                    return response
                },
                .unary(StellarMethods.Proxy.config) { (_: ProxyConfigRequest, _) in
                    let configuration = try await proxy.configuration()
                    return ProxyConfigResponse.with { $0.json = configuration.redacted.text }
                },
                .unary(StellarMethods.Proxy.certificates) { (_: ProxyCertificatesRequest, caller) in
                    let routes = await proxy.routes
                    let certificates = await proxy.listCertificates().filter {
                        caller.covers(name: routes.app(serving: $0.host) ?? "")
                    }
                    return ProxyCertificatesResponse.with { $0.certificates = certificates.map(\.message) }
                },
                .unary(StellarMethods.Proxy.setCertificate) { (request: ProxySetCertificateRequest, _) in
                    try await proxy.setCertificate(request.hasPem ? request.pem : nil, for: request.host.lowercased())
                },
                .unary(StellarMethods.Proxy.status) { (request: ProxyStatusRequest, caller) in
                    if !request.app.isEmpty { try caller.checkApps([request.app]) }
                    var response = try await status(app: request.app.isEmpty ? nil : request.app)
                    guard caller.isLimited else { return response }
                    response.hosts.removeAll { !caller.covers(name: $0.app) }
                    // No app has an empty name, so that selects only the problems of the proxy itself.
                    response.reason = await proxy.problems(affecting: request.app).joined(separator: "; ")
                    return response
                },
                .serverStreaming(StellarMethods.Proxy.logs) {
                    (request: ProxyLogsRequest, writer: RPCResponseWriter<ProxyLogsResponse>, _) in
                    try await sendLogs(request, to: writer)
                },
            ]
        )
    }

    /// Asks the proxies of all reachable nodes about an app that was just deployed.
    ///
    /// - Parameters:
    ///   - old: the routes of all apps before the deploy.
    ///   - new: the routes after it.
    /// - Returns: a warning for each problem, starting with the nodes that have it.
    func warnings(
        afterDeploying app: String,
        from old: ProxyRoutes,
        to new: ProxyRoutes
    ) async -> [String] {
        let isServed = new.apps.contains(app)
        let reloads = !old.routes.isEmpty && !new.routes.isEmpty && !old.hasSameSettings(as: new)
        guard isServed || reloads else { return [] }
        let members = await cluster.nodes().filter { !$0.address.isEmpty }
        async let remote = cluster.clients.call(members.filter(\.isReachable), limit: Self.applyLimit + .seconds(1)) {
            try await $0.proxy.status(app: app)
        }
        var statuses = [cluster.own.id: try? await status(app: app)].compactMapValues { $0 }
        for (node, result) in await remote { statuses[node.id] = try? result.get() }
        var nodes: [String: [String]] = [:]
        // Caddy keeps running without its daemon.
        for member in members where reloads && statuses[member.id] == nil {
            let text =
                "no response; until its daemon is back, its proxy may serve the app without the new settings or passwords"
            nodes[text, default: []].append(member.id)
        }
        for (node, status) in statuses {
            if isServed, !status.reason.isEmpty {
                let prefix = status.proxyState == .failed ? "the proxy is not running: " : ""
                nodes[prefix + status.reason, default: []].append(node)
            }
            if reloads, let version = CaddyVersion(status.caddyVersion), !version.keepsWebsocketsOnReload {
                let text = "caddy \(version) closed the websockets of all apps to load the new proxy settings"
                nodes["\(text); caddy 2.7 and later keep them open", default: []].append(node)
            }
        }
        return nodes.map { "\($0.value.sorted().joined(separator: ", ")): \($0.key)" }.sorted()
    }

    private func sendLogs(_ request: ProxyLogsRequest, to writer: RPCResponseWriter<ProxyLogsResponse>) async throws {
        guard request.last <= Self.maximumLogEntries else {
            throw RPCError(.invalidArgument, "cannot show more than \(Self.maximumLogEntries) past requests")
        }
        let log = AccessLog(directory: proxy.process.logDirectory)
        var limit = Int(request.last)
        while true {
            let routes = await proxy.routes
            var entries: [ProxyLogEntry] = []
            for line in log.readNewLines().reversed() {
                guard entries.count < limit else { break }
                guard let entry = AccessLog.entry(from: line) else { continue }
                if request.app.isEmpty || routes.app(serving: entry.host) == request.app { entries.append(entry) }
            }
            entries.reverse()
            for start in stride(from: 0, to: entries.count, by: Self.entriesPerMessage) {
                try await writer.send(.with { $0.entries = Array(entries[start...].prefix(Self.entriesPerMessage)) })
            }
            guard request.follow else { return }
            limit = .max
            try await cluster.clock.sleep(for: Self.logInterval)
        }
    }

    private func backends(for caller: Caller) async -> [ProxyBackend] {
        let routes = await proxy.routes.routes.filter { caller.covers(name: $0.value.app) }
        let latencies = await UpstreamCheck.latencies(of: Set(routes.values.flatMap(\.backends)))
        let requests = await proxy.requests()
        return routes.sorted { $0.key.description < $1.key.description }.map { place, route in
            .with { backend in
                backend.host = place.description
                if route.isDashboard {
                    var gateway = ProxyUpstream()
                    gateway.address = "unix://\(proxy.process.gatewaySocket)"
                    gateway.status = ProxyUpstream.up
                    backend.upstreams = [gateway]
                    return
                }
                backend.upstreams = route.backends.map { upstream in
                    .with { message in
                        message.address = "http://\(upstream)"
                        message.requests = UInt32(clamping: requests[upstream] ?? 0)
                        let latency = latencies[upstream]
                        message.status = latency == nil ? "cannot connect" : ProxyUpstream.up
                        if let latency { message.latency = Google_Protobuf_Duration(clamping: latency) }
                    }
                }
            }
        }
    }

    private func status(app: String?) async throws -> ProxyStatusResponse {
        if app != nil { try await proxy.waitUntilCurrent(limit: Self.applyLimit) }
        let (state, routes, settings) = (await proxy.status, await proxy.routes.routes, proxy.settings)
        let problems = await proxy.problems(affecting: app)
        let version = await proxy.version
        return .with { response in
            response.reason = problems.joined(separator: "; ")
            response.caddyVersion = version?.description ?? ""
            switch state {
            case .unused: response.state = ProxyState.unused.rawValue
            case .running(let pid): (response.state, response.pid) = (ProxyState.running.rawValue, pid)
            case .failed(let reason): (response.state, response.reason) = (ProxyState.failed.rawValue, reason)
            }
            response.httpPort = UInt32(clamping: settings.httpPort)
            response.httpsPort = UInt32(clamping: settings.httpsPort)
            response.hosts = routes.sorted { $0.key.description < $1.key.description }.map { place, route in
                .with {
                    ($0.name, $0.app, $0.tls) = (place.description, route.app, route.options.tls)
                    $0.replicas = route.isDashboard ? 1 : UInt32(clamping: route.backends.count)
                }
            }
        }
    }
}

extension HostCertificate {
    fileprivate var message: ProxyCertificate {
        .with {
            ($0.host, $0.problem) = (host, problem ?? "")
            guard let file else { return }
            $0.issuer = file.issuer
            $0.expiresAt.seconds = file.expiry
        }
    }
}

/// Connects to replicas, as the proxy does for a request.
private enum UpstreamCheck {
    /// The maximum number of concurrent connections.
    private static let maximumAtOnce = 64
    private static let connectLimit = Duration.seconds(5)

    /// The time that it takes to connect to each replica, without those that do not accept the connection.
    static func latencies(of backends: Set<ProxyTarget>) async -> [ProxyTarget: Duration] {
        await withTaskGroup(of: (ProxyTarget, Duration?).self) { group in
            var results: [ProxyTarget: Duration] = [:]
            for (number, backend) in backends.sorted().enumerated() {
                if number >= maximumAtOnce, let (done, latency) = await group.next() { results[done] = latency }
                group.addTask {
                    (backend, try? await ContinuousClock().measure { try await backend.connect(within: connectLimit) })
                }
            }
            for await (backend, latency) in group { results[backend] = latency }
            return results
        }
    }
}

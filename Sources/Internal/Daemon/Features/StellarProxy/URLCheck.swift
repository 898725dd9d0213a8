package import StellarCore
package import StellarNet
package import StellarOrchestrator
package import StellarPeers
package import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Requests the URLs of an app that was just deployed through this node's proxy, and checks their DNS records and certificates.
package struct URLCheck: Sendable {
    /// Further URLs are listed but not checked.
    private static let maximumChecks = 16
    /// The proxy learns of a new replica shortly after the replica is ready, so its errors are retried for this long.
    private static let retryPeriod = Duration.seconds(5)
    private static let retryInterval = Duration.milliseconds(50)

    package var proxy: NodeProxy
    package var cluster: ClusterOperations

    package init(proxy: NodeProxy, cluster: ClusterOperations) {
        self.proxy = proxy
        self.cluster = cluster
    }

    /// One report for each host and path that the proxy serves for the app, except for services without replicas.
    package func reports(for desired: DesiredApp) async -> [URLReport] {
        let placed = Set(desired.assignment.entries.map { "\($0.slot.app).\($0.slot.service)" })
        let routes = ProxyRoutes([desired.finished]).routes.filter { !placed.isDisjoint(with: $0.value.services) }
            .sorted { $0.key < $1.key }
        guard !routes.isEmpty else { return [] }
        // The other proxies may need more than the app's records, such as a certificate.
        _ = await cluster.converge(limit: .seconds(2))
        // A TLS handshake would make this node order a missing certificate out of turn, so for those hosts the
        // request goes straight to a replica.
        let certified = await proxy.listCertificates().filter { $0.file != nil }.map(\.host)
        let pending = await proxy.routes.publicHosts.subtracting(certified)
        let client = CurlClient(maximumTransfers: min(routes.count, Self.maximumChecks))
        let reports = await withTaskGroup(of: (Int, URLReport).self) { group in
            for (index, (place, route)) in routes.enumerated() {
                group.addTask {
                    var report = URLReport(
                        service: route.services[0],
                        host: place.host,
                        url: url(of: place, isSecure: route.options.tls)
                    )
                    report.isCertificatePending = pending.contains(place.host)
                    report.wasFailing = desired.failingRoutes.contains(place.description)
                    guard index < Self.maximumChecks, !place.host.hasPrefix("*.") else { return (index, report) }
                    async let dnsProblem = dnsProblem(of: place.host)
                    let service = desired.app.services.first { "\(desired.app.name).\($0.name)" == route.services[0] }
                    let isUnchecked = service?.healthCheck?.probe == HealthCheck.Probe.none
                    // With `allow`, the proxy may refuse this node.
                    if !isUnchecked, report.isCertificatePending || !route.options.allowedNetworks.isEmpty {
                        report.response = await responseOfReplica(at: place)
                    } else if !isUnchecked, case .running = await proxy.status {
                        report.response = await response(from: report.url, isSecure: route.options.tls, using: client)
                    }
                    report.dnsProblem = await dnsProblem
                    return (index, report)
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.0 < $1.0 }.map(\.1)
        }
        await client.shutdown()
        return reports
    }

    /// The addresses of each host name that the proxy serves. A name that does not resolve in time has none.
    package func resolveHosts() async -> [String: Set<String>] {
        let hosts = Set(await proxy.routes.routes.keys.map(\.host))
        return await withTaskGroup(of: (String, Set<String>).self) { group in
            var found: [String: Set<String>] = [:]
            for (index, host) in hosts.enumerated() {
                if index >= Self.maximumChecks, let done = await group.next() { found[done.0] = done.1 }
                // Any unused name matches a wildcard record.
                let name = host.hasPrefix("*.") ? "stellar-check\(host.dropFirst())" : host
                group.addTask {
                    (host, await HostResolver.addresses(of: name, includesIPv6: true, clock: cluster.clock))
                }
            }
            for await (host, addresses) in group { found[host] = addresses }
            return found
        }
    }

    /// The response of one of the route's replicas; nil if there is none, if it speaks only HTTP/2, or for a redirect.
    private func responseOfReplica(at place: ProxyPlace) async -> URLReport.Response? {
        guard let route = await proxy.routes.routes[place], let backend = route.backends.first,
            route.options.upstream != .h2c, route.options.redirect == nil
        else { return nil }
        return await Self.response(
            of: backend,
            host: place.host,
            options: route.options,
            within: URLReport.responseTimeout
        )
    }

    /// Sends a replica the request that the proxy would forward.
    package static func response(
        of replica: ProxyTarget,
        host: String,
        options: Endpoint.HTTP,
        within timeout: Duration
    ) async -> URLReport.Response {
        let url = "\(options.upstream == .https ? "https" : "http")://\(host)\(options.stripsPath ? "/" : options.path)"
        var request = HTTPRequest(.get, url, tls: TLSSettings(skipVerify: true))
        request.headers.append(HTTPHeader("X-Forwarded-Proto", options.tls ? "https" : "http"))
        request.destination = replica.description
        request.timeouts.total = timeout
        let client = CurlClient(maximumTransfers: 1)
        let response: URLReport.Response
        do {
            response = .status(try await client.withResponse(request) { head, _ in head.status })
        } catch {
            response =
                (error as? HTTPFailure)?.kind == .timeout ? .timedOut : .proxyError(status: 502, type: "\(error)")
        }
        await client.shutdown()
        return response
    }

    private func port(isSecure: Bool) -> Int { isSecure ? proxy.settings.httpsPort : proxy.settings.httpPort }

    private func url(of place: ProxyPlace, isSecure: Bool) -> String {
        let port = port(isSecure: isSecure)
        let suffix = port == (isSecure ? 443 : 80) ? "" : ":\(port)"
        return "\(isSecure ? "https" : "http")://\(place.host)\(suffix)\(place.path)"
    }

    private func response(from url: String, isSecure: Bool, using client: CurlClient) async -> URLReport.Response {
        // The connection stays on this host, and the certificate may come from a CA that only the app's clients trust.
        var request = HTTPRequest(.get, url, tls: TLSSettings(skipVerify: true))
        request.destination = "127.0.0.1:\(port(isSecure: isSecure))"
        request.timeouts.total = URLReport.responseTimeout
        let end = cluster.clock.now + Self.retryPeriod
        while true {
            let response: URLReport.Response
            do {
                let head = try await client.withResponse(request) { head, _ in head }
                guard let error = head["Proxy-Status"], error.hasPrefix(CaddyPages.statusPrefix) else {
                    return .status(head.status)
                }
                let type = error.dropFirst(CaddyPages.statusPrefix.count).prefix(40)
                response = .proxyError(status: head.status, type: type.withoutRemedies)
            } catch let error as HTTPFailure where error.kind == .timeout {
                return .timedOut
            } catch {
                response = .failed("\(error)".withoutRemedies)
            }
            guard cluster.clock.now < end, (try? await cluster.clock.sleep(for: Self.retryInterval)) != nil else {
                return response
            }
        }
    }

    private func dnsProblem(of host: String) async -> URLReport.DNSProblem? {
        guard !PrivateDomain.contains(host), IPv4Address(host) == nil else { return nil }
        let addresses = await HostResolver.addresses(of: host, includesIPv6: false, clock: cluster.clock)
        guard !addresses.isEmpty else { return .unresolved }
        // Behind a CDN or load balancer, the name is not meant to point to a node.
        guard proxy.settings.trustedProxies.isEmpty else { return nil }
        let nodes = cluster.store.rows(in: Tables.nodeAddresses).flatMap { $0.value.public + $0.value.local }
        return addresses.isDisjoint(with: nodes + AddressDetection.candidates().map(\.address.description))
            ? .elsewhere(Array(addresses.sorted().prefix(4))) : nil
    }
}

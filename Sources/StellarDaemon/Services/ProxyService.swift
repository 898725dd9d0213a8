import StellarAPI
import StellarCore
import StellarNet
import StellarRPC
import SwiftProtobuf

/// `stellar.services.proxy.v1.Proxy`: this node's proxy.
struct ProxyService: Sendable {
    var proxy: NodeProxy

    var service: RPCService {
        RPCService(
            name: StellarMethods.Proxy.serviceName,
            methods: [
                .unary(StellarMethods.Proxy.info) { (_: ProxyInfoRequest, _) in
                    var response = ProxyInfoResponse()
                    response.id = StellarMethods.Proxy.packageName
                    return response
                },
                .unary(StellarMethods.Proxy.reload) { (_: ProxyReloadRequest, _) in
                    await proxy.update()
                    try await proxy.load()
                    await proxy.retryOrders()
                },
                .unary(StellarMethods.Proxy.backends) { (_: ProxyBackendRequest, _) in
                    var response = ProxyBackendResponse()
                    response.backends = await backends()
                    return response
                },
                .unary(StellarMethods.Proxy.config) { (_: ProxyConfigRequest, _) in
                    var configuration = try await proxy.configuration()
                    configuration.authority = configuration.authority.withoutKey
                    return ProxyConfigResponse.with { $0.json = configuration.text }
                },
                .unary(StellarMethods.Proxy.certificates) { (_: ProxyCertificatesRequest, _) in
                    let certificates = await proxy.listCertificates()
                    return ProxyCertificatesResponse.with { $0.certificates = certificates.map(\.message) }
                },
                .unary(StellarMethods.Proxy.setCertificate) { (request: ProxySetCertificateRequest, _) in
                    try await proxy.setCertificate(request.hasPem ? request.pem : nil, for: request.host.lowercased())
                },
                .unary(StellarMethods.Proxy.status) { (_: ProxyStatusRequest, _) in await status() },
            ]
        )
    }

    private func backends() async -> [ProxyBackend] {
        let routes = await proxy.routes.routes
        let latencies = await UpstreamCheck.latencies(
            of: Set(routes.values.flatMap(\.backends)),
            within: proxy.settings.probeLimit
        )
        let requests = await proxy.requests()
        return routes.sorted { $0.key.description < $1.key.description }.map { place, route in
            .with { backend in
                backend.host = place.description
                backend.upstreams = route.backends.map { upstream in
                    .with { message in
                        message.address = "http://\(upstream)"
                        message.requests = UInt32(clamping: requests[upstream] ?? 0)
                        switch latencies[upstream] {
                        case .success(let latency):
                            message.status = ProxyUpstream.up
                            message.latency = Google_Protobuf_Duration(clamping: latency)
                        case .failure(let error): message.status = error.reason
                        case nil: message.status = "not tried"
                        }
                    }
                }
            }
        }
    }

    private func status() async -> ProxyStatusResponse {
        let (state, routes, settings) = (await proxy.status, await proxy.routes.routes, proxy.settings)
        let problem = await proxy.problem
        return .with { response in
            response.reason = problem ?? ""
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
                    $0.replicas = UInt32(clamping: route.backends.count)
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
    struct Failure: Error {
        var reason: String
    }

    /// How many connections at one time.
    private static let maximumAtOnce = 64

    static func latencies(
        of backends: Set<ProxyTarget>,
        within limit: Duration
    ) async -> [ProxyTarget: Result<Duration, Failure>] {
        await withTaskGroup(of: (ProxyTarget, Result<Duration, Failure>).self) { group in
            var results: [ProxyTarget: Result<Duration, Failure>] = [:]
            for (number, backend) in backends.sorted().enumerated() {
                if number >= maximumAtOnce, let (done, result) = await group.next() { results[done] = result }
                group.addTask { (backend, await latency(of: backend, within: limit)) }
            }
            for await (backend, result) in group { results[backend] = result }
            return results
        }
    }

    private static func latency(of backend: ProxyTarget, within limit: Duration) async -> Result<Duration, Failure> {
        let start = ContinuousClock.now
        do {
            try await backend.connect(within: limit)
            return .success(ContinuousClock.now - start)
        } catch {
            return .failure(Failure(reason: "cannot connect"))
        }
    }
}

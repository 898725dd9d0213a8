import StellarCore
import StellarNet

/// The configuration of Caddy, as its JSON.
///
/// Which replicas a host has is not in it: Caddy asks ``ProxyNames`` for each request, at most every 100 ms. So deploys, scaling
/// and restarts never load a new configuration, which would close connections. Only hosts with options of their own have a route
/// here; without them the last route serves all.
struct CaddyConfiguration: Sendable, Hashable {
    /// The ports of this host that only the proxy's parts use.
    struct Ports: Sendable, Hashable {
        /// Of the nameserver, UDP on 127.0.0.1.
        var names: UInt16
        /// Of Caddy's own pages: on 127.0.0.1 for hosts of no app, on 127.0.0.2 for hosts without a replica; on 127.0.0.3 it
        /// answers itself whether a host may have a certificate; on 127.0.0.5 it redirects to HTTPS.
        var pages: UInt16
    }

    var httpPort: Int
    var httpsPort: Int
    var ports: Ports
    /// `<StateDir>/proxy`: the socket, and a file for each host with TLS in `tls`.
    var stateDirectory: String
    /// `<DataDir>/proxy`: certificates and the log.
    var dataDirectory: String
    /// Where certificates of public names are ordered.
    var authority = ACMEAuthority()
    var apps = Apps()

    /// What it has of apps. Everything else of them is in files, so that few changes need a new configuration.
    struct Apps: Sendable, Hashable {
        /// Routes with settings of their own, in the order in which they are compared with a request.
        var routes: [Route] = []
        /// Hosts with certificates of the node's own authority.
        var internalHosts: [String] = []
        /// Certificates of people.
        var certificates: [CertificateFiles] = []
    }

    struct Route: Sendable, Hashable {
        var place: ProxyRoutes.Place
        var options: Endpoint.HTTP
        /// Whether the host has HTTPS, and so takes no requests by HTTP.
        var isSecure = false
        /// ``Endpoint/HTTP/directives`` as Caddy's routes; nil without directives, or if Caddy refuses them.
        var directives: JSONNode?
    }

    struct CertificateFiles: Sendable, Hashable {
        var certificate: String
        var key: String
        /// When the files changed last: a renewed certificate is another one.
        var changed: Int64
    }

    /// How long Caddy uses an answer about the replicas of a host.
    static let refresh = "100ms"
    /// How long a request waits for a replica that takes it.
    static let defaultTryDuration = Duration.seconds(5)
    /// Private names with up to this many dots need no place in ``Apps/internalHosts``.
    static let privateDepth = 4
    /// Names that no public authority issues certificates for. Caddy compares label by label, so each depth is listed.
    private static let internalDomains =
        ["*"]
        + PrivateDomain.all.flatMap { domain in (0...privateDepth).map { String(repeating: "*.", count: $0) + domain } }

    var text: String { root.text(indented: false) }

    private var root: JSONNode {
        .dictionary([
            (
                "admin",
                .dictionary([
                    ("listen", .text("unix/\(stateDirectory)/admin.sock")),
                    ("config", .dictionary([("persist", .flag(false))])),
                ])
            ),
            ("logging", .dictionary([("logs", .dictionary([("default", log)]))])),
            ("storage", .dictionary([("module", .text("file_system")), ("root", .text("\(dataDirectory)/storage"))])),
            ("apps", .dictionary([("http", http), ("tls", tls), ("pki", pki)])),
        ])
    }

    private var log: JSONNode {
        let writer: JSONNode = .dictionary([
            ("output", .text("file")), ("filename", .text("\(dataDirectory)/caddy.log")), ("roll_size_mb", .number(5)),
            ("roll_keep", .number(2)),
        ])
        return .dictionary([("level", .text("WARN")), ("writer", writer)])
    }

    /// The machine's own list of authorities is not Caddy's to change.
    private var pki: JSONNode {
        let local: JSONNode = .dictionary([("name", .text("Stellar")), ("install_trust", .flag(false))])
        return .dictionary([("certificate_authorities", .dictionary([("local", local)]))])
    }

    private var tls: JSONNode {
        func policy(_ subjects: [String], _ issuer: JSONNode) -> JSONNode {
            let names: [(String, JSONNode)] = subjects.isEmpty ? [] : [("subjects", .list(subjects.map { .text($0) }))]
            return .dictionary(names + [("issuers", .list([issuer])), ("on_demand", .flag(true))])
        }
        let own: JSONNode = .dictionary([("module", .text("internal"))])
        let ownAuthority = policy(Self.internalDomains + apps.internalHosts, own)
        let ask: JSONNode = .dictionary([("ask", .text("http://127.0.0.3:\(ports.pages)/"))])
        let automation: JSONNode = .dictionary([
            ("on_demand", ask), ("policies", .list([ownAuthority, policy([], authority.issuer)])),
        ])
        let files = apps.certificates.map { files in
            JSONNode.dictionary([("certificate", .text(files.certificate)), ("key", .text(files.key))])
        }
        let loaded: [(String, JSONNode)] = files.isEmpty ? [] : [("load_files", .list(files))]
        return .dictionary([("automation", automation), ("certificates", .dictionary(loaded))])
    }

    // MARK: Servers

    private var http: JSONNode {
        .dictionary([
            ("http_port", .number(httpPort)), ("https_port", .number(httpsPort)), ("grace_period", .text("10s")),
            (
                "servers",
                .dictionary([
                    ("http", front(isTLS: false)), ("https", front(isTLS: true)), ("ask", ask),
                    (
                        "unknown",
                        internalServer(1, [health, page(404, "No app has the host name {http.request.host}.")])
                    ),
                    ("redirect", internalServer(5, [redirect])),
                    ("unavailable", internalServer(2, [unavailable])),
                ])
            ),
        ])
    }

    /// A server for each port, so that a request pays for nothing of the other one: challenges, or the header that offers HTTP/3.
    private func front(isTLS: Bool) -> JSONNode {
        let others = proxy(.init(), ProxyNames.name(of: "{http.request.host}", isTLS ? "https" : "http"))
        // By HTTP, the last route redirects hosts with HTTPS.
        let listed = apps.routes.filter { isTLS || !$0.isSecure }.map { route($0) }
        let routes = listed + (isTLS ? [] : [challenge]) + [route([others])]
        var members: [(String, JSONNode)] = [
            ("listen", .list([.text(":\(isTLS ? httpsPort : httpPort)")])), ("automatic_https", disabled),
            ("routes", .list(routes)), ("errors", .dictionary([("routes", .list([errors]))])),
        ]
        if isTLS { members.append(("tls_connection_policies", .list([.dictionary([])]))) }
        return .dictionary(members)
    }

    private var unavailable: JSONNode { page(503, "No replica of this app runs at the moment.") }

    /// The same where Caddy finds no replica, and could not ask the page.
    private var errors: JSONNode {
        let isUnavailable = JSONNode.dictionary([("expression", .text("{http.error.status_code} == 503"))])
        return .dictionary([
            ("match", .list([isUnavailable])),
            ("handle", .list([.dictionary([("handler", .text("subroute")), ("routes", .list([unavailable]))])])),
        ])
    }

    /// What an authority requests from a host (RFC 8555, section 8.3). Caddy answers it before any route if this node has ordered, or
    /// knows the other node's order. If that is to come, the request waits.
    private var challenge: JSONNode {
        let match: JSONNode = .dictionary([
            ("path", .list([.text("/.well-known/acme-challenge/*")]))
        ])
        let name = ProxyNames.name(ofChallenge: "{http.request.uri.path.file}", "{http.request.host}")
        let known = proxy(.init(), name)
        return route([known], match: [match], isTerminal: true)
    }

    /// Certificates are ordered on demand alone, and redirects are ours.
    private var disabled: JSONNode { .dictionary([("disable", .flag(true))]) }

    /// `*.example.org` of `www.example.org`, as `{wildcard}`.
    private func wildcard(_ source: String) -> JSONNode {
        let mapping: JSONNode = .dictionary([
            ("input_regexp", .text("^[^.]+(\\..+)$")), ("outputs", .list([.text("*${1}")])),
        ])
        return .dictionary([
            ("handler", .text("map")), ("source", .text("{\(source)}")), ("destinations", .list([.text("{wildcard}")])),
            ("mappings", .list([mapping])), ("defaults", .list([.text("none")])),
        ])
    }

    private func route(_ handlers: [JSONNode], match: [JSONNode] = [], isTerminal: Bool = false) -> JSONNode {
        let matchers: [(String, JSONNode)] = match.isEmpty ? [] : [("match", .list(match))]
        return .dictionary(matchers + [("handle", .list(handlers))] + (isTerminal ? [("terminal", .flag(true))] : []))
    }

    /// A file for each host with TLS says which these are.
    private func hasTLS(_ source: String) -> JSONNode {
        .dictionary([
            ("root", .text("\(stateDirectory)/tls")),
            ("try_files", .list([.text("/{\(source)}"), .text("/{wildcard}")])),
        ])
    }

    private var redirect: JSONNode {
        let port = httpsPort == 443 ? "" : ":\(httpsPort)"
        let location = "https://{http.request.host}\(port){http.request.uri}"
        return route([response(308, ["Location": location])])
    }

    private func response(_ status: Int, _ headers: [String: String] = [:], _ body: String = "") -> JSONNode {
        .dictionary([
            ("handler", .text("static_response")), ("status_code", .number(status)), ("headers", .headers(headers)),
            ("body", .text(body)),
        ])
    }

    /// For a load balancer before the nodes: it asks by their address, which is the host of no app.
    private var health: JSONNode {
        let match: JSONNode = .dictionary([("path", .list([.text("/healthz")]))])
        return route([response(200, [:], "ok\n")], match: [match], isTerminal: true)
    }

    private func page(_ status: Int, _ text: String) -> JSONNode {
        let body = "<!doctype html><meta charset=utf-8><title>\(status)</title><h1>\(status)</h1><p>\(text)</p>\n"
        var headers = ["Content-Type": "text/html; charset=utf-8"]
        if status == 503 { headers["Retry-After"] = "5" }
        return route([response(status, headers, body)])
    }

    private func internalServer(_ address: Int, _ routes: [JSONNode]) -> JSONNode {
        .dictionary([
            ("listen", .list([.text("127.0.0.\(address):\(ports.pages)")])), ("automatic_https", disabled),
            // It also stands for replicas that speak HTTP/2 without TLS.
            ("protocols", .list([.text("h1"), .text("h2c")])),
            ("routes", .list(routes)),
        ])
    }

    private var ask: JSONNode {
        let domain = "http.request.uri.query.domain"
        // A client chooses the name. As a path, `x/../shop.org` or `*` would find the file of another host.
        let isName = JSONNode.text("{\(domain)}.matches('^[a-z0-9_-]+([.][a-z0-9_-]+)*$')")
        return internalServer(
            3,
            [
                route([wildcard(domain)]),
                route(
                    [response(200)],
                    match: [.dictionary([("expression", isName), ("file", hasTLS(domain))])],
                    isTerminal: true
                ),
                route([response(403)]),
            ]
        )
    }

    // MARK: To the replicas

    private func route(_ listed: Route) -> JSONNode {
        let (place, options) = (listed.place, listed.options)
        var match: [(String, JSONNode)] = [("host", .list([.text(place.host)]))]
        if !place.path.isEmpty { match.append(("path", .list([.text(place.path), .text("\(place.path)/*")]))) }
        // They may say who is let in: without them nobody is.
        guard options.directives.isEmpty || listed.directives != nil else {
            return route([response(503)], match: [.dictionary(match)], isTerminal: true)
        }
        let own =
            listed.directives.map { [JSONNode.dictionary([("handler", .text("subroute")), ("routes", $0)])] } ?? []
        let name = ProxyNames.name(ofRoute: place.key, isTLS: options.upstream == .https)
        let replicas = proxy(options, name, host: place.host)
        return route(CaddyHandlers(options).all + own + [replicas], match: [.dictionary(match)], isTerminal: true)
    }

    /// - Parameters:
    ///   - name: what the nameserver is asked for.
    ///   - host: of a route with settings of its own.
    private func proxy(_ options: Endpoint.HTTP, _ name: String, host: String = "") -> JSONNode {
        let resolver: JSONNode = .dictionary([("addresses", .list([.text("udp/127.0.0.1:\(ports.names)")]))])
        let upstreams: JSONNode = .dictionary([
            ("source", .text("srv")), ("name", .text(name)), ("refresh", .text(Self.refresh)),
            ("dial_timeout", .text("1s")), ("resolver", resolver),
        ])
        let balancing: JSONNode = .dictionary([
            ("selection_policy", .dictionary([("policy", .text(options.policy.rawValue))])),
            ("try_duration", .text(GoDuration.format(options.proxyTryDuration ?? Self.defaultTryDuration))),
            ("try_interval", .text("100ms")),
        ])
        var transport: [(String, JSONNode)] = [
            ("protocol", .text("http")), ("resolver", resolver), ("dial_timeout", .text("2s")),
            // Otherwise Caddy asks for gzip where the client does not, and unpacks it again.
            ("compression", .flag(false)),
        ]
        if let limit = options.timeouts {
            transport.append(("response_header_timeout", .text(GoDuration.format(limit))))
        }
        switch options.upstream {
        case .http: break
        case .h2c: transport.append(("versions", .list([.text("h2c")])))
        case .https:
            let name = host.hasPrefix("*.") ? String(host.dropFirst(2)) : host
            let skips: [(String, JSONNode)] = options.skipsVerification ? [("insecure_skip_verify", .flag(true))] : []
            transport.append(("tls", .dictionary([("server_name", .text(name))] + skips)))
        }
        var members: [(String, JSONNode)] = [
            ("handler", .text("reverse_proxy")), ("dynamic_upstreams", upstreams), ("load_balancing", balancing),
            ("transport", .dictionary(transport)),
        ]
        if let limit = options.proxyFailTimeout {
            let passive: JSONNode = .dictionary([("fail_duration", .text(GoDuration.format(limit)))])
            members.append(("health_checks", .dictionary([("passive", passive)])))
        }
        if !options.proxyUpstreamHeaders.isEmpty {
            let headers = JSONNode.headers(options.proxyUpstreamHeaders)
            members.append(("headers", .dictionary([("request", .dictionary([("set", headers)]))])))
        }
        return .dictionary(members)
    }
}

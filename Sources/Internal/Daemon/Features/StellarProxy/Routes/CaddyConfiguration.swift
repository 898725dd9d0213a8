import StellarCore
import StellarNet
import StellarState

/// Caddy's JSON configuration.
///
/// It does not list replicas: Caddy looks them up in ``ProxyNames``. Deploys, scaling and restarts therefore need no reload. Only
/// hosts with custom settings have a route here, and one catch-all route serves all others.
package struct CaddyConfiguration: Sendable, Hashable {
    package var version: CaddyVersion
    package var httpPort: Int
    package var httpsPort: Int
    /// The port of Caddy's internal servers, on their `ProxyLoopback` addresses.
    package var pagesPort: UInt16
    /// The CIDR ranges of the CDNs and load balancers in front of this node.
    var trustedProxies: [String] = []
    /// The CA that issues certificates for public names.
    package var authority = ACMEAuthority()
    package var apps = Apps()
    /// See ``HTTP1Fallback``.
    var isHTTP1Only = false
    /// Hosts whose certificates leave Caddy's cache if this configuration is loaded, and then the usual one. Caddy has no API for
    /// that, but evicts a name that a reload removes from its `automate` list.
    var evictedHosts: Set<String> = []

    /// How long a client has to complete the TLS handshake, and then to send a request's headers.
    private static let headerTimeout = "15s"
    /// With Go's default of 1 MB, a few hundred unfinished requests exhaust a small node's memory.
    private static let maximumHeaderBytes = 32 << 10
    /// Private names with up to this many dots are covered by ``internalDomains``.
    static let privateDepth = 4
    /// Names that no public CA issues certificates for. A wildcard matches one label, so each depth is listed.
    private static let internalDomains =
        ["*"]
        + PrivateDomain.all.flatMap { domain in (0...privateDepth).map { String(repeating: "*.", count: $0) + domain } }

    package var text: String {
        let admin: JSONNode = .dictionary([
            ("@id", .text(CaddyAdmin.objectID)), ("listen", .text(CaddyUser.adminAddress)),
            ("config", .dictionary([("persist", .flag(false))])),
        ])
        return text(storage: "storage", adding: [("admin", admin), ("logging", logging)])
    }

    /// The same configuration without the running proxy's logs and storage, which `caddy validate` would write to.
    var textForValidation: String { text(storage: "home", adding: []) }

    /// The configuration without private keys, for display.
    package var redacted: CaddyConfiguration {
        var copy = self
        copy.authority = authority.withoutKey
        // An uploaded certificate and its key are one text.
        copy.apps.certificates = apps.certificates.map { _ in KeyPair(certificate: "hidden", key: "hidden") }
        return copy
    }

    private func text(storage: String, adding members: [(String, JSONNode)]) -> String {
        let storage: JSONNode = .dictionary([
            ("module", .text("file_system")), ("root", .text("\(CaddyUser.dataPath)/\(storage)")),
        ])
        let apps: JSONNode = .dictionary([("http", http), ("tls", tls), ("pki", pki)])
        return JSONNode.dictionary(members + [("storage", storage), ("apps", apps)]).text(indented: false)
    }

    // MARK: Logs

    private var logging: JSONNode {
        func file(_ name: String, megabytes: Int) -> JSONNode {
            .dictionary([
                ("output", .text("file")), ("filename", .text("\(CaddyUser.dataPath)/logs/\(name)")),
                ("roll_size_mb", .number(megabytes)), ("roll_keep", .number(2)),
            ])
        }
        func encoder(omitting fields: [String], levelKey: String = "level") -> JSONNode {
            var omitted = fields.map { ($0, JSONNode.dictionary([("filter", .text("delete"))])) }
            if !fields.contains("request"), !fields.contains("request>uri") {
                // The whole query goes, because a token can be a parameter's name too.
                let query: JSONNode = .dictionary([
                    ("filter", .text("regexp")), ("regexp", .text("[?].*")), ("value", .text("")),
                ])
                omitted.append(("request>uri", query))
            }
            return .dictionary([
                ("format", .text("filter")), ("fields", .dictionary(omitted)),
                ("wrap", .dictionary([("format", .text("json")), ("level_key", .text(levelKey))])),
            ])
        }
        let accessLogger = JSONNode.texts(["http.log.access"])
        // Caddy logs the first entries of each interval, and then one in `thereafter`. It counts each level separately.
        func access(_ encoder: JSONNode, first: Int, per interval: Int, thereafter: Int) -> JSONNode {
            let sampling: JSONNode = .dictionary([
                ("first", .number(first)), ("interval", .number(interval * 1_000_000_000)),
                ("thereafter", .number(thereafter)),
            ])
            return .dictionary([
                ("include", accessLogger), ("encoder", encoder), ("sampling", sampling),
                ("writer", file(AccessLog.file, megabytes: 10)),
            ])
        }
        // Request headers can contain API keys.
        let sensitive = ["request>headers", "request>tls"]
        let never = 1_000_000_000
        // These contain URLs. A redirect, such as the one to HTTPS, repeats the request's query.
        let links: [String] = ["Location", "Content-Location", "Link", "Refresh"].map { "resp_headers>\($0)" }
        let entries = access(
            encoder(omitting: sensitive + links),
            first: AccessLog.entriesPerSecond,
            per: 1,
            thereafter: never
        )
        let samples = access(
            encoder(omitting: sensitive + ["request>uri", "resp_headers"], levelKey: AccessLog.sampleKey),
            first: 1,
            per: never,
            thereafter: AccessLog.requestsPerSample
        )
        // Caddy 2.6 would encode every request for this log, in case there is an error.
        let others: JSONNode = .dictionary([
            ("level", .text("WARN")), ("exclude", accessLogger), ("encoder", encoder(omitting: ["request"])),
            ("writer", file(CaddyLog.file, megabytes: 5)),
        ])
        return .dictionary([("logs", .dictionary([("default", others), ("access", entries), ("samples", samples)]))])
    }

    // MARK: Certificates

    /// Caddy must not add its CA to the host's trust store.
    private var pki: JSONNode {
        let local: JSONNode = .dictionary([("name", .text("Stellar")), ("install_trust", .flag(false))])
        return .dictionary([("certificate_authorities", .dictionary([("local", local)]))])
    }

    /// Caddy uses the first policy that matches a name, and rejects a subject that is listed twice.
    private var policies: [JSONNode] {
        var listed: Set<String> = []
        func policy(for hosts: Set<String>, issuer: JSONNode, isOnDemand: Bool = true) -> JSONNode? {
            let subjects = hosts.sorted().filter { listed.insert($0).inserted }
            guard !subjects.isEmpty else { return nil }
            return .dictionary([
                ("subjects", .texts(subjects)), ("issuers", .list([issuer])), ("on_demand", .flag(isOnDemand)),
            ])
        }
        let ownCA = JSONNode.dictionary([("module", .text("internal"))])
        let preloaded = apps.isolation.preloadedHosts
        let preloadedInternal = preloaded.filter { PrivateDomain.contains($0) || apps.internalHosts.contains($0) }
        // Caddy stores a connection's certificate selection in the policy, where it would apply to other hosts too.
        var policies = apps.isolation.tags.keys.sorted().map { policy(for: [$0], issuer: ownCA) }
        policies += [
            policy(for: preloadedInternal, issuer: ownCA, isOnDemand: false),
            policy(for: preloaded, issuer: authority.issuer, isOnDemand: false),
            policy(for: apps.isolation.publicHosts, issuer: authority.issuer),
            policy(for: Set(Self.internalDomains + apps.internalHosts), issuer: ownCA),
        ]
        return policies.compactMap(\.self) + [
            .dictionary([("issuers", .list([authority.issuer])), ("on_demand", .flag(true))])
        ]
    }

    private var tls: JSONNode {
        let endpoint = JSONNode.text("http://\(ProxyLoopback.certificatePermission.target(port: pagesPort))/")
        let permission: (String, JSONNode) =
            version.hasPermissionModule
            ? ("permission", .dictionary([("module", .text("http")), ("endpoint", endpoint)])) : ("ask", endpoint)
        let automation: JSONNode = .dictionary([
            ("on_demand", .dictionary([permission])), ("policies", .list(policies)),
        ])
        var loaded: [(String, JSONNode)] =
            apps.certificates.isEmpty ? [] : [("load_pem", .list(apps.certificates.map(\.json)))]
        let automated = apps.isolation.preloadedHosts.symmetricDifference(evictedHosts)
        if !automated.isEmpty { loaded.append(("automate", .texts(automated.sorted()))) }
        return .dictionary([("automation", automation), ("certificates", .dictionary(loaded))])
    }

    /// Allows a certificate only for a host with TLS, or a name that its wildcard covers. Each such host has a file in `tls`.
    private var certificatePermission: [JSONNode] {
        let domain = "{http.request.uri.query.domain}"
        let parent: JSONNode = .dictionary([("input_regexp", .text("^[^.]+(\\..+)$")), ("outputs", .texts(["*${1}"]))])
        let setWildcard = JSONNode.handler(
            "map",
            [
                ("source", .text(domain)), ("destinations", .texts(["{wildcard}"])), ("mappings", .list([parent])),
                ("defaults", .texts(["none"])),
            ]
        )
        // The client chooses the name. Used as a path, `x/../shop.org` or `*` would find another host's file.
        let isHostName = JSONNode.text("\(domain).matches('^[a-z0-9_-]+([.][a-z0-9_-]+)*$')")
        let hasTLS: JSONNode = .dictionary([
            ("root", .text("\(CaddyUser.statePath)/tls")), ("try_files", .texts(["/\(domain)", "/{wildcard}"])),
        ])
        return [
            .route([setWildcard]),
            .route([CaddyPages.response(200)], match: .dictionary([("expression", isHostName), ("file", hasTLS)])),
            .route([CaddyPages.response(403)]),
        ]
    }

    // MARK: Servers

    private var http: JSONNode {
        let servers: JSONNode = .dictionary([
            ("http", publicServer(isTLS: false)), ("https", publicServer(isTLS: true)),
            ("unknown", internalServer(at: .unknownHost, routes: CaddyPages.unknownHost)),
            ("unavailable", internalServer(at: .unavailable, routes: [CaddyPages.unavailable])),
            ("ask", internalServer(at: .certificatePermission, routes: certificatePermission)),
            ("redirect", internalServer(at: .redirect, routes: [CaddyPages.redirect(httpsPort: httpsPort)])),
            ("hold", internalServer(at: .waitingRoom, routes: [CaddyReverseProxy.waitingRoom(in: self)])),
        ])
        return .dictionary([
            ("http_port", .number(httpPort)), ("https_port", .number(httpsPort)), ("grace_period", .text("10s")),
            ("servers", servers),
        ])
    }

    /// Certificates are ordered on demand, and the redirects to HTTPS are our own.
    private static let noAutomaticHTTPS = ("automatic_https", JSONNode.dictionary([("disable", .flag(true))]))

    private func internalServer(at host: ProxyLoopback, routes: [JSONNode]) -> JSONNode {
        .dictionary([
            ("listen", .texts([listenAddress(of: .loopback(host.target(port: pagesPort)))])), Self.noAutomaticHTTPS,
            // These servers also stand in for replicas that use h2c.
            ("protocols", .texts(["h1", "h2c"])), ("routes", .list(routes)),
        ])
    }

    private func publicServer(isTLS: Bool) -> JSONNode {
        var routes = [Self.normalizeHost, CaddyPages.rejectOpaqueTarget, CaddyPages.healthByAddress]
        routes += [CaddyReverseProxy.bufferSmallBody, CaddyReverseProxy.rememberEndOfBody]
        routes += CaddyClientHeaders.routes(trusting: trustedProxies)
        if !isTLS, !trustedProxies.isEmpty {
            // A trusted proxy that has terminated TLS must not be redirected to HTTPS, or its client would loop.
            let wasHTTPS: JSONNode = .dictionary([
                ("remote_ip", .dictionary([("ranges", .texts(trustedProxies))])),
                ("header", .headers(["X-Forwarded-Proto": "https"])),
            ])
            routes.append(.route([.subroute(appRoutes(isTLS: true))], match: wasHTTPS))
        }
        let errors: [JSONNode] = [CaddyPages.removeCookies] + maintenancePages + CaddyPages.errors
        var members: [(String, JSONNode)] = [
            Self.noAutomaticHTTPS,
            ("max_header_bytes", .number(Self.maximumHeaderBytes)),
            ("read_header_timeout", .text(Self.headerTimeout)), ("logs", .dictionary([])),
            ("routes", .list(routes + appRoutes(isTLS: isTLS))),
            ("errors", .dictionary([("routes", .list(errors))])),
        ]
        if isTLS { members.append(("tls_connection_policies", apps.isolation.connectionPolicies)) }
        if isHTTP1Only || version.isOutdated {
            members.append(("protocols", .texts(isHTTP1Only ? ["h1"] : ["h1", "h2"])))
        }
        return .dictionary(publicListeners(isTLS: isTLS) + members + trustedProxySettings(isTLS: isTLS))
    }

    private func publicListeners(isTLS: Bool) -> [(String, JSONNode)] {
        let stream = listenAddress(of: .tcp(isTLS ? httpsPort : httpPort))
        guard isTLS, version.inheritsSockets, !isHTTP1Only else { return [("listen", .texts([stream]))] }
        return [
            ("listen", .texts([stream, listenAddress(of: .udp(httpsPort))])),
            ("listen_protocols", .list([.texts(["h1", "h2"]), .texts(["h3"])])),
        ]
    }

    private func trustedProxySettings(isTLS: Bool) -> [(String, JSONNode)] {
        guard !trustedProxies.isEmpty else { return [] }
        var members: [(String, JSONNode)] = []
        if version.resolvesClientAddress {
            members.append(
                ("trusted_proxies", .dictionary([("source", .text("static")), ("ranges", .texts(trustedProxies))]))
            )
            // Reads X-Forwarded-For from the right, because a client can forge its start.
            members.append(("trusted_proxies_strict", .number(1)))
        }
        if version.acceptsProxyProtocol {
            let proxyProtocol: JSONNode = .dictionary([
                ("wrapper", .text("proxy_protocol")), ("allow", .texts(trustedProxies)),
                ("fallback_policy", .text("SKIP")),
            ])
            let tls: [JSONNode] = isTLS ? [.dictionary([("wrapper", .text("tls"))])] : []
            members.append(("listener_wrappers", .list([proxyProtocol] + tls)))
        }
        return members
    }

    /// Removes the trailing dot from a fully qualified `Host`. If the header is still not a DNS name (it is missing, or an IPv6
    /// address), the request is answered here, because Caddy could not look it up.
    private static let normalizeHost: JSONNode = {
        let isNotName = JSONNode.not(.header("Host", matching: #"^[\w-]+(?:\.[\w-]+)*(?::\d*)?$"#))
        let removeDot = JSONNode.requestHeaders([JSONNode.replacement(of: #"\.(:\d*)?$"#, with: "$1", in: "Host")])
        let routes: [JSONNode] = [.route([removeDot]), .route([.subroute(CaddyPages.unknownHost)], match: isNotName)]
        return .route([.subroute(routes)], match: isNotName)
    }()

    // MARK: Routes of apps

    /// Each host that is listed answers all of its requests, so that none falls through to another app's wildcard.
    private func appRoutes(isTLS: Bool) -> [JSONNode] {
        let challenge = isTLS ? [] : [acmeChallenge]
        let listed = apps.hosts.map { host in
            let pathCheck = host.restrictsAccessByPath ? [CaddyPages.rejectAmbiguousPath] : []
            let routes =
                host.isSecure && !isTLS
                ? challenge + [CaddyPages.redirect(httpsPort: httpsPort)]
                : pathCheck + pathRoutes(of: host) + [CaddyPages.unknownPath]
            return JSONNode.route([.subroute(routes)], match: .dictionary([("host", .texts([host.name]))]))
        }
        let name = ProxyNames.name(of: "{http.request.host}", isTLS ? "https" : "http")
        let filter = CaddyClientFilter(configuration: self, refusal: [CaddyPages.healthCheck, CaddyPages.forbidden])
        return listed + [filter.route(allowing: [])] + challenge + [
            .route(CaddyReverseProxy(configuration: self, name: name).retryingAssets().handlers)
        ]
    }

    /// Caddy answers an ACME challenge (RFC 8555, section 8.3) before any route if it knows the order. This route makes the request
    /// wait until another node's order has arrived. If none does, the token may be the app's own, and the request is redirected
    /// to HTTPS like any other. CAs follow that redirect.
    private var acmeChallenge: JSONNode {
        let name = ProxyNames.name(ofChallenge: "{http.request.uri.path.file}", "{http.request.host}")
        // The token becomes part of a DNS name, so with a dot it could select another host. A longer one does not fit in a label.
        let isExact = JSONNode.expression(
            "{http.request.uri.path}.matches('^/[.]well-known/acme-challenge/[A-Za-z0-9_-]{1,61}$')"
        )
        let proxy = JSONNode.route(CaddyReverseProxy(configuration: self, name: name).handlers)
        // The nameserver answers with this address while it does not know the token.
        let retry = ProxyNames.target(for: ProxyLoopback.retry.address)
        let isUnknown = JSONNode.variable("{http.reverse_proxy.upstream.host}", is: "\(retry).")
        let redirect = JSONNode.route([.subroute([CaddyPages.redirect(httpsPort: httpsPort)])], match: isUnknown)
        let wait = JSONNode.subroute([proxy], errors: [redirect, CaddyPages.unavailable])
        return .route(
            [.subroute([.route([wait], match: isExact)])],
            match: .paths(["/.well-known/acme-challenge/*"])
        )
    }

    /// The error routes for the apps' own maintenance pages. Each applies only to requests that entered its route.
    private var maintenancePages: [JSONNode] {
        apps.hosts.flatMap(\.routes).compactMap { route -> JSONNode? in
            guard let html = route.options?.maintenancePage else { return nil }
            return .route([.subroute([CaddyPages.maintenance(html)])], match: .variable("route", is: route.place.key))
        }
    }

    private func pathRoutes(of host: Host) -> [JSONNode] {
        host.routes.flatMap { entry -> [JSONNode] in
            let served = route(entry, host: host.name)
            guard entry.restrictsAccess, !entry.place.path.isEmpty else { return [served] }
            return [served, CaddyPages.rejectOtherSpellings(of: entry.place.path)]
        }
    }

    private func route(_ route: Route, host: String) -> JSONNode {
        let path = route.place.path
        let match: JSONNode? = path.isEmpty ? nil : .paths([path, "\(path)/*"])
        // The settings may restrict access, so the route is never served without them.
        guard let options = route.options else { return .route([.subroute([CaddyPages.misconfigured])], match: match) }
        let name = ProxyNames.name(
            ofRoute: route.place.key,
            isTLS: options.upstream == .https,
            tryDuration: options.proxyTryDuration
        )
        let gate = options.forwardAuth.map { CaddyLoginGate(configuration: self, place: route.place, gate: $0).handler }
        let settings = CaddyHandlers(configuration: self, options: options, gate: gate)
        var proxy = CaddyReverseProxy(configuration: self, name: name, options: options, host: host)
        proxy.responseHandlers = settings.responseHandlers
        // The cookie applies to the whole host, whose other paths may have other replicas.
        proxy.cookie = "stellar_\(route.place.key.prefix(8))"
        let directives = route.directives.map { [JSONNode.handler("subroute", [("routes", $0)])] } ?? []
        let filter = CaddyClientFilter(configuration: self, place: route.place).route(allowing: options.allowedNetworks)
        let entry: [JSONNode] = [.handler("vars", [("route", .text(route.place.key))]), .subroute([filter])]
        if route.isDashboard { return .route(entry + [proxy.handler(dialing: CaddyUser.gatewayAddress)]) }
        proxy = proxy.retryingAssets(otherwise: settings.copyResponse)
        return .route(entry + settings.all + directives + proxy.handlers, match: match)
    }
}

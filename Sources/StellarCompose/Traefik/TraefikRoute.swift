import StellarCore

/// One host and path of a Traefik router.
struct TraefikRoute {
    struct Backend: Equatable {
        var service: String
        var port: String
    }

    private static let knownOptions = [
        "rule", "rulesyntax", "entrypoints", "middlewares", "service", "priority", "tls", "tls.certresolver",
    ]

    let name: String
    let router: TraefikLabels.Definition
    let match: TraefikRule.Match
    /// Traefik gives a request to the matching router with the highest priority.
    private var priority: Int
    private var config: JSONNode
    private(set) var backends: [Backend] = []
    private var isSecure = false
    private var isOnPort80Only = false
    private var redirectsToHTTPS = false
    /// Names everything that may keep some clients out.
    private var protections: Set<String> = []
    /// Why the route is not published.
    private(set) var problem: String?

    /// - Parameter match: nil if the rule is not understood. The route may then match any request.
    init(
        name: String,
        router: TraefikLabels.Definition,
        match: TraefikRule.Match?,
        labels: TraefikLabels,
        server: TraefikServer
    ) {
        self.name = name
        self.router = router
        self.match = match ?? TraefikRule.Match()
        let given = Int(router.options["priority"]?.text ?? "") ?? 0
        priority = given != 0 ? given : router.options["rule"]?.text.utf8.count ?? 0
        config = router.label.with([:])
        if match == nil { withhold("its rule is missing or invalid") }
        for matcher in self.match.otherMatchers.sorted() {
            withhold("its rule uses \(quoted(matcher)), but endpoints match only a host and a path prefix")
            if !["host", "path"].contains(matcher.lowercased().prefix(4)) { protections.insert(name) }
        }
        if self.match.host == nil { withhold("its rule names no host") }
        if let reason = unknownProtection(on: server) {
            withhold(reason)
            protections.insert(name)
        }
        applyEntryPointsAndMiddlewares(labels: labels, server: server)
        findBackends(in: labels)
        for backend in backends where problem == nil { validate(endpoint(for: backend)) }
    }

    mutating func withhold(_ reason: String) { problem = problem ?? reason }

    private func unknownProtection(on server: TraefikServer) -> String? {
        if router.hasConflict { return "it is defined twice, with different settings" }
        if server.hasOtherProtection {
            return "Traefik's own configuration is unreadable, or has middlewares or TLS options"
        }
        if router.owners.contains(where: { $0["label_file"] != nil }) { return "label_file may add middlewares to it" }
        let unknown = router.options.filter { key, value in
            !Self.knownOptions.contains(key) && !key.hasPrefix("tls.domains") && !key.hasPrefix("observability.")
                && (key, value.text) != ("tls.options", "default")
        }
        return unknown.keys.min().map { "it sets \(quoted($0)), which Stellar cannot translate" }
    }

    private mutating func applyEntryPointsAndMiddlewares(labels: TraefikLabels, server: TraefikServer) {
        let named = router.options["entrypoints"]?.text.lowercased().traefikList.nonEmpty
        let entryPoints = named ?? server.defaultEntryPoints.nonEmpty ?? ["web", "websecure"]
        let ports = Set(entryPoints.compactMap(server.publicPort))
        if ports.isEmpty {
            withhold("its entry point \(quoted(entryPoints[0])) is not known to be the public port 80 or 443")
        }
        let hasTLSOptions = router.options.keys.contains { $0.hasPrefix("tls.") }
        let isOnPort443 = ports.contains("443") && (named != nil || !server.services.isEmpty)
        isSecure = hasTLSOptions || router.options["tls"].map { $0.flag != false } ?? isOnPort443
        isOnPort80Only = ports == ["80"] && !isSecure
        let inherited = entryPoints.filter { server.publicPort(of: $0) != nil }.flatMap(server.middlewares)
        let names = inherited + (router.options["middlewares"]?.text.traefikList ?? [])
        let middlewares = TraefikMiddlewares(names, path: match.path, at: router.label, labels: labels)
        config = middlewares.config
        protections.formUnion(middlewares.protections.map { "middleware \($0)" })
        redirectsToHTTPS = middlewares.redirectsToHTTPS
        if let problem = middlewares.problem { withhold(problem) }
        if redirectsToHTTPS, isOnPort80Only { withhold("it only redirects to HTTPS, which no router serves") }
        if isSecure || redirectsToHTTPS { config.set("tls", to: router.label.with(.bool(true))) }
        if !match.path.isEmpty { config.set("path", to: router.label.with(match.path)) }
    }

    private mutating func findBackends(in labels: TraefikLabels) {
        let own = labels.all("services").filter { $0.value.owners.contains { $0.key == router.owners.first?.key } }
        let named = router.options["service"]?.text
        guard named != nil || own.count <= 1 else { return withhold("it does not say which Traefik service it uses") }
        var service = TraefikLabels.Definition(label: router.label, owners: router.owners)
        if let name = named ?? own.first?.key {
            guard let found = labels.find(name, in: "services") else {
                return withhold(
                    "its service \(quoted(name)) is not defined by this project's labels, or is defined twice"
                )
            }
            service = found
        }
        for (key, value) in service.options.sorted(by: { $0.key < $1.key }) {
            switch key.trimmingPrefix("loadbalancer.") {
            case "server.port", "responseforwarding.flushinterval": break
            case "passhostheader" where value.isTraefikTrue: break
            case let option where option.hasPrefix("healthcheck."): break
            case "server.scheme": config.set("upstream", to: value.node)
            case let option where option.hasPrefix("sticky"): config.set("policy", to: value.with("cookie"))
            default:
                withhold("its service sets \(quoted(key)), which Stellar cannot translate")
                protections.insert(name)
            }
        }
        for owner in service.owners {
            // Traefik's default is the lowest exposed port. The image's ports are not known here.
            let published = (owner["ports"]?.items ?? []).filter { $0["protocol"]?.text == "tcp" }
            let exposed = (owner["expose"]?.items ?? []) + published.compactMap { $0["target"] }
            let lowest = exposed.compactMap { UInt16($0.text.replacing("/tcp", with: "")) }.min()
            let port = service.options["loadbalancer.server.port"]?.text ?? lowest?.description
            if port == nil { withhold("its port is unknown; add \"expose: [PORT]\" to the service") }
            backends.append(Backend(service: owner.key, port: port ?? "PORT"))
        }
    }

    private mutating func validate(_ endpoint: JSONNode) {
        let label = router.label
        var service = label.with(["name": label.with("a"), "image": label.with("a")])
        service.append(endpoint, to: "endpoints")
        do {
            _ = try AppSpec(label.with(["name": label.with("a"), "services": label.with(.array([service]))]))
        } catch {
            withhold(error.errors.first?.message ?? "it is invalid")
        }
    }

    func endpoint(for backend: Backend) -> JSONNode {
        let label = router.label
        return label.with([
            "service": label.with("http"), "protocol": label.with("http"), "host": label.with(match.host ?? ""),
            "port": ComposeValue(node: label.with(backend.port), offset: label.offset).asNumber,
            "config": config.objectMembers?.isEmpty == true ? nil : config,
        ])
    }

    // MARK: Overlapping routes

    func hasSamePlace(as other: TraefikRoute) -> Bool {
        match.host == other.match.host && match.path == other.match.path
    }

    /// Longer paths come first, as in the proxy.
    func precedes(_ other: TraefikRoute) -> Bool {
        (match.path.count, priority) > (other.match.path.count, other.priority)
    }

    /// Whether the router serves plain HTTP, without a middleware that may redirect.
    var servesPlainHTTP: Bool { !isSecure && !redirectsToHTTPS && problem == nil }

    /// Whether this is the plain HTTP companion of `other`. The proxy redirects to HTTPS by itself.
    func isCompanion(of other: TraefikRoute) -> Bool {
        guard !isSecure, other.isSecure, isOnPort80Only || protections.isEmpty else { return false }
        return hasSamePlace(as: other) || redirectsToHTTPS && match.intersection(other.match) != nil
    }

    /// Says why publishing this route would serve requests that Traefik protects, or sends elsewhere, through `other`.
    func conflict(with other: TraefikRoute) -> String? {
        let losesProtection = !other.protections.isSubset(of: protections)
        let isNarrower = other.match.path.count > match.path.count
        // An endpoint's path also matches without its final slash, which often lists a directory.
        if losesProtection, match.prefix.hasSuffix("/"), other.match.path.count < match.path.count,
            match.intersection(other.match) != nil, backends.contains(where: other.backends.contains)
        {
            return "it would serve \(match.path), which the router \(quoted(other.name)) protects; "
                + "if that may be public, write PathPrefix(`\(match.path)`)"
        }
        // To be safe, a protected subpath counts whatever its priority, and so does HTTPS against plain HTTP.
        let isOutranked = other.priority >= priority || isNarrower && losesProtection || other.isSecure && !isSecure
        guard match.intersection(other.match) != nil, isOutranked, !(isSecure && other.isOnPort80Only),
            losesProtection || backends != other.backends
        else { return nil }
        guard other.problem == nil, isNarrower else {
            return "it would also serve the requests of the router \(quoted(other.name))"
        }
        // PathPrefix(`/admin`) matches /admin.php, whereas an endpoint's path matches only whole segments.
        let prefix = other.match.prefix
        guard losesProtection, !prefix.hasSuffix("/"), backends.contains(where: other.backends.contains) else {
            return nil
        }
        return "it would serve paths such as \(prefix).php, which the router \(quoted(other.name)) protects; "
            + "if those may be public, write PathPrefix(`\(prefix)/`) there"
    }
}

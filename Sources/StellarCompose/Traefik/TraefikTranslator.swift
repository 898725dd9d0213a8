import StellarCore

/// Turns the Traefik labels of a project into endpoints. A route is published with all of its protection, or not at all.
struct TraefikTranslator {
    /// Every route is compared with every other one.
    private static let maximumRoutes = 256

    static let adviceToLeaveOut = """
        Traefik cannot discover services without Docker, and Stellar's proxy serves the routes in the labels instead. \
        To leave Traefik out, add "profiles: [traefik]" to this service, and remove it from any "depends_on". \
        Do not delete the service, because Stellar reads its entry points and middlewares
        """

    private let project: ProjectTranslator
    private let server: TraefikServer
    /// The services whose labels Traefik reads.
    private let enabled: [ComposeValue]
    private let labels: TraefikLabels

    /// - Parameter declared: all services, including those of inactive profiles. The settings of a Traefik that was left out
    ///   still apply, since they may protect the routes.
    init(_ project: ProjectTranslator, declared: [ComposeValue]) {
        let active = Set(project.services.map(\.key))
        let services = project.services + declared.filter { !active.contains($0.key) && TraefikServer.isTraefik($0) }
        self.project = project
        server = TraefikServer(among: services, directory: project.directory, files: project.files)
        let exposesByDefault = server.exposesByDefault
        enabled = services.filter { service in
            let switches = service.traefikSwitches
            return switches.isEmpty ? exposesByDefault : switches.allSatisfy(\.isTraefikTrue)
        }
        labels = TraefikLabels(of: enabled)
    }

    /// The keys of the services that run Traefik and cannot work. A Traefik that is configured only by files can.
    var unusableServers: [String] {
        server.usesDocker || !labels.all("routers").isEmpty ? server.services.map(\.key) : []
    }

    /// Returns the endpoints, by the key of their service.
    func endpoints(diagnostics: inout Diagnostics) -> [String: [JSONNode]] {
        warnAboutOtherRouters(&diagnostics)
        var routes: [TraefikRoute] = []
        for (name, router) in labels.all("routers") {
            let matches: [TraefikRule.Match?] = TraefikRule.parse(router.options["rule"]?.text ?? "") ?? [nil]
            guard routes.count + matches.count <= Self.maximumRoutes else {
                diagnostics.refuse(router.label, "the project has more than \(Self.maximumRoutes) routes; use x-ports")
                return [:]
            }
            routes += matches.map {
                TraefikRoute(name: name, router: router, match: $0, labels: labels, server: server)
            }
        }
        // A service's own endpoints replace its routers.
        let replaced = Set(project.services.filter(\.hasOwnEndpoints).map(\.key))
        routes = routes.filter { route in
            if replaced.isSuperset(of: route.backends.map(\.service).nonEmpty ?? route.router.owners.map(\.key)) {
                return false
            }
            guard let secure = routes.first(where: route.isCompanion) else { return true }
            if route.servesPlainHTTP {
                diagnostics.warn(
                    route.router.options["rule"] ?? route.router.label,
                    "HTTP requests to \(quoted(route.match.host ?? "")) are redirected to HTTPS, because the router "
                        + "\(quoted(secure.name)) uses TLS. If clients need plain HTTP, give this router another host name"
                )
            }
            return false
        }
        // In this order, the narrower routes that take requests away from a route are decided before it.
        routes.sort { $0.precedes($1) }
        var endpoints: [String: [JSONNode]] = [:]
        for index in routes.indices {
            let conflicts = routes.compactMap(routes[index].conflict)
            if let reason = obstacle(to: routes[index]) ?? conflicts.first { routes[index].withhold(reason) }
            let route = routes[index]
            if let problem = route.problem {
                let place = route.match.host.map { " at \(quoted($0 + route.match.path))" } ?? ""
                diagnostics.warn(
                    route.router.options["rule"] ?? route.router.label,
                    "this router is not published\(place): \(problem). "
                        + "You can also replace the labels with x-ports, which supports basic_auth and allow"
                )
            } else if !routes[..<index].contains(where: { $0.problem == nil && $0.hasSamePlace(as: route) }) {
                for backend in route.backends where !replaced.contains(backend.service) {
                    endpoints[backend.service, default: []].append(route.endpoint(for: backend))
                }
            }
        }
        return endpoints
    }

    /// Says why the proxy cannot serve a route in this project.
    private func obstacle(to route: TraefikRoute) -> String? {
        for backend in route.backends {
            guard let service = project.services.first(where: { $0.key == backend.service }),
                !ServiceTranslator(service, in: project).isJob,
                ["", "host", "bridge", "default"].contains(service["network_mode"]?.text ?? "")
            else { return "\(backend.service) is not a running service with its own address" }
        }
        let holder = project.services.first { service in
            let ports = (service["ports"]?.items ?? []).filter { $0["protocol"]?.text == "tcp" }
            return ports.contains { ["80", "443"].contains($0["published"]?.text) } && !service.hasOwnEndpoints
                && !TraefikServer.isTraefik(service)
        }
        return holder.map { "the proxy needs ports 80 and 443; remove them from the \"ports\" of \($0.key)" }
    }

    private func warnAboutOtherRouters(_ diagnostics: inout Diagnostics) {
        for service in project.services where !server.exposesByDefault && service.traefikSwitches.isEmpty {
            guard !service.hasOwnEndpoints, let label = TraefikLabels.labels(of: service).first else { continue }
            diagnostics.warn(
                label,
                "this service's routers are not published; to publish them, add the label traefik.enable=true"
            )
        }
        for service in enabled where !service.hasOwnEndpoints && !TraefikServer.isTraefik(service) {
            let own = TraefikLabels.labels(of: service)
            func label(of kind: String) -> ComposeValue? {
                own.first { $0.key.lowercased().hasPrefix("traefik.\(kind).routers.") }
            }
            if let label = label(of: "tcp") ?? label(of: "udp") {
                diagnostics.warn(label, "TCP and UDP routers are not published; list the port in \"ports\"")
            } else if label(of: "http") == nil, let label = own.first {
                let advice = "To give it a host name, add x-ports: [HOST:PORT/https]"
                diagnostics.warn(label, "this service's labels define no Traefik 2 or 3 router. \(advice)")
            }
        }
    }
}

extension ComposeValue {
    fileprivate var traefikSwitches: [ComposeValue] {
        TraefikLabels.labels(of: self).filter { $0.key.lowercased().hasPrefix("traefik.enable") }
    }

    fileprivate var hasOwnEndpoints: Bool {
        self["x-ports"]?.items.contains(where: \.isWebEndpoint) == true || self["x-stellar"]?["endpoints"] != nil
    }
}

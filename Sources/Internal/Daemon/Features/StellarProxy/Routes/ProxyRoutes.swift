package import StellarCore
package import StellarNet

/// The HTTP proxy's routing table, derived from the apps and their running replicas.
///
/// A replica is a backend of a route only while the route has at least the access restrictions of the replica's own version.
/// During a rollout, a route therefore combines the restrictions of the old and new versions.
package struct ProxyRoutes: Sendable, Hashable {
    /// The host name and path prefix that a route matches.
    package struct Place: Sendable, Hashable, Comparable, CustomStringConvertible {
        /// The host name in lower case. A wildcard starts with `*.`.
        package var host: String
        /// A URL path prefix such as `/api`; empty matches all paths.
        package var path = ""

        var isWildcard: Bool { host.hasPrefix("*.") }
        package var description: String { host + path }

        /// The proxy's matching order: exact hosts before wildcards, and long paths before short ones.
        package static func < (left: Self, right: Self) -> Bool {
            (left.isWildcard ? 1 : 0, left.host, -left.path.utf8.count, left.path)
                < (right.isWildcard ? 1 : 0, right.host, -right.path.utf8.count, right.path)
        }
    }

    /// The settings and backends for one host and path.
    package struct Route: Sendable, Hashable {
        package var app: String
        /// The services behind the route, as `app.service`.
        package var services: [String]
        /// The settings of the route's first endpoint.
        package var options: Endpoint.HTTP
        /// The addresses and ports of the replicas that receive the route's requests; empty while no replica is serving.
        package var backends: [ProxyTarget] = []
        /// The ``backends`` of each version, while a rollout has more than one among them.
        package var versions: [[ProxyTarget]] = []
        /// Whether the containers of one of ``services`` are being replaced, restarted or moved.
        var isBeingReplaced = false
        /// The replicas of the route's login gate.
        package var gateBackends: [ProxyTarget] = []
        /// Whether the route leads to this node's gateway instead of replicas.
        package var isDashboard = false

        /// The addresses that the proxy sends requests to. While the last replica is being replaced, the only address is
        /// `ProxyNames.hold`, which makes the proxy hold the requests.
        package var targets: [ProxyTarget] { backends.isEmpty && isBeingReplaced ? [ProxyNames.hold] : backends }

        /// The login gate's service, as `app.service`. It always belongs to the route's own app.
        var gateService: String? { options.forwardAuth.map { "\(app).\($0.service)" } }

        /// See ``HTTPAccess/add(_:prevails:)``.
        fileprivate mutating func restrict(to other: HTTPAccess, host: String, prevails: Bool) {
            var access = HTTPAccess(options, host: host)
            let networks = access.networks
            access.add(other, prevails: prevails)
            options.users = access.users
            options.forwardAuth = access.gate
            options.directives = access.directives
            if access.networks != networks { options.allowedNetworks = access.networks }
        }
    }

    /// A service endpoint whose replicas are backends of a route.
    private struct Source: Sendable {
        /// The service, as `app.service`.
        var service: String
        /// The service's name within its app.
        var name: String
        var port: UInt16
        /// The ports of replicas still on an older revision, by replica number.
        var formerPorts: [Int: UInt16]
        var isInRollout: Bool
        var isStopped: Bool
        /// Whether all of its replicas are ``Rollout/untested``.
        var isUntested: Bool
        /// The specs of the service that the route protects well enough, by their `accessHash`.
        var versions: [(accessHash: String?, service: Service)] = []

        /// Whether a replica may be a backend. It says itself what it runs, because its node may be behind or ahead of this one.
        func admits(_ replica: Replica) -> Bool {
            replica.accessHash == nil || versions.contains { $0.accessHash == replica.accessHash }
                // A deploy that changes only the restrictions applies to the same container.
                || versions.contains { SpecificationHash(of: $0.service) == replica.specification }
        }
    }

    package private(set) var routes: [Place: Route] = [:]
    /// The app that owns each host name.
    package private(set) var holders: [String: String] = [:]
    /// The apps that have a route, oldest first.
    package private(set) var apps: [String] = []
    /// See ``ServiceDirectory/drained``. A change takes effect when the backends are updated.
    package var drained: Set<String>
    private var sources: [Place: [Source]] = [:]
    /// The routes that lead to each `app.service`.
    private var places: [String: Set<Place>] = [:]
    /// Host names that an app requested but an older app already owns.
    package private(set) var refused: [(host: String, app: String, holder: String)] = []

    package static func == (left: ProxyRoutes, right: ProxyRoutes) -> Bool { left.routes == right.routes }
    package func hash(into hasher: inout Hasher) { hasher.combine(routes) }

    /// Builds the routing table for `apps`. If two apps use the same host name, the older app gets it.
    ///
    /// - Parameter replicas: The serving replicas, by `app.service`.
    package init(_ apps: some Collection<DesiredApp>, replicas: [String: [Replica]] = [:], drained: Set<String> = []) {
        self.drained = drained
        for desired in apps.sorted(by: DesiredApp.isOlder) { addRoutes(of: desired) }
        for (place, route) in routes {
            if let gate = route.gateService { places[gate, default: []].insert(place) }
        }
        for place in sources.keys { setBackends(of: place, replicas) }
    }

    private mutating func addRoutes(of desired: DesiredApp) {
        let app = desired.app.name
        var own: Set<Place> = []
        // While a service is being renamed, the route keeps its old settings.
        for service in desired.removedServices + desired.services {
            for endpoint in service.endpoints {
                guard let place = endpoint.place else { continue }
                if let holder = holders[place.host], holder != app {
                    refused.append((place.host, app, holder))
                    continue
                }
                add(endpoint, at: place, of: service, in: desired)
                own.insert(place)
            }
        }
        guard !own.isEmpty else { return }
        apps.append(app)
        let oldApps = desired.runningOldSpecs
        // A protected endpoint that was dropped stays, because its requests could go to a shorter path or a wildcard.
        let hosts = Set(own.map(\.host))
        for old in oldApps.flatMap(\.services) {
            for var endpoint in old.endpoints where endpoint.http?.restrictsAccess == true {
                guard let place = endpoint.place, routes[place] == nil, holders[place.host] ?? app == app,
                    hosts.contains(place.host) || hosts.contains(Self.wildcard(above: place.host))
                else { continue }
                let service = desired.app.service(named: old.name) ?? old
                endpoint.port = service.endpoints.serving(place, stripsPath: false)?.port ?? endpoint.port
                add(endpoint, at: place, of: service, in: desired)
                own.insert(place)
            }
        }
        let pinned = desired.pinned
        for place in own { protect(place, of: desired, pinned: pinned, oldApps: oldApps) }
    }

    private mutating func add(_ endpoint: Endpoint, at place: Place, of service: Service, in desired: DesiredApp) {
        let app = desired.app.name
        let id = "\(app).\(service.name)"
        holders[place.host] = app
        routes[place]?.restrict(to: endpoint.access, host: place.host, prevails: true)
        routes[place, default: Route(app: app, services: [], options: endpoint.http ?? .init())].services.append(id)
        sources[place, default: []].append(
            Source(
                service: id,
                name: service.name,
                port: endpoint.port,
                formerPorts: desired.oldSpecs(of: service.name).compactMapValues { $0.port(for: endpoint) },
                isInRollout: desired.isReplacing(service),
                isStopped: service.replicas == 0 || desired.isSuspended(service.name),
                isUntested: desired.rollout.map { $0.untested.isSuperset(of: desired.placedReplicas(of: service.name)) }
                    ?? false
            )
        )
        places[id, default: []].insert(place)
    }

    /// Adds the restrictions of the old versions that still run to a route, and finds the versions that it may lead to.
    ///
    /// If the restrictions cannot be combined, the route's old replicas keep theirs, and get all requests until they are gone.
    private mutating func protect(_ place: Place, of desired: DesiredApp, pinned: App, oldApps: [App]) {
        guard var route = routes[place], let names = sources[place]?.map(\.name) else { return }
        let stripsPath = route.options.stripsPath
        // An old replica of any service counts, because the route's own service may only pass requests on to it.
        for old in oldApps {
            guard let endpoint = old.services.flatMap(\.endpoints).serving(place, stripsPath: stripsPath) else {
                continue
            }
            route.restrict(to: endpoint.access, host: place.host, prevails: false)
        }
        let oldSpecs = names.map { name in desired.oldSpecs(of: name).sorted { $0.key < $1.key }.map(\.value) }
        for access in oldSpecs.joined().flatMap({ $0.endpoints.restrictions(at: place, stripsPath: stripsPath) }) {
            route.restrict(to: access, host: place.host, prevails: true)
        }
        routes[place] = route
        let access = HTTPAccess(route.options, host: place.host)
        for (index, name) in names.enumerated() {
            let versions = Set(oldSpecs[index] + pinned.services.filter { $0.name == name }).filter {
                $0.endpoints.restrictions(at: place, stripsPath: stripsPath).allSatisfy(access.isAtLeast)
            }
            sources[place]?[index].versions = versions.map { ($0.endpoints.accessHash, $0) }
        }
    }

    private mutating func setBackends(of place: Place, _ replicas: [String: [Replica]]) {
        // A hash or cookie must lead to the same replica on every node.
        let policy = routes[place]?.options.policy
        let usesAll = policy == .clientHash || policy == .pathHash || policy == .cookie
        let tested = sources[place, default: []].filter { !$0.isUntested && replicas[$0.service]?.isEmpty == false }
        var backends: [(target: ProxyTarget, replica: Replica)] = []
        for source in tested.nonEmpty ?? sources[place, default: []] {
            let all = replicas[source.service, default: []].filter(source.admits)
            backends += (usesAll ? all : all.nearest).map {
                (ProxyTarget(address: $0.address, port: source.formerPorts[$0.number] ?? source.port), $0)
            }
        }
        backends.sort { $0.target < $1.target }
        routes[place]?.backends = backends.map(\.target)
        let isInRollout = sources[place, default: []].contains(where: \.isInRollout)
        let versions = Dictionary(grouping: isInRollout ? backends : [], by: \.replica.specification).values
        routes[place]?.versions = versions.count > 1 ? versions.map { $0.map(\.target) }.sorted { $0[0] < $1[0] } : []
        let isBeingReplaced = sources[place, default: []].contains {
            !$0.isStopped && ($0.isInRollout || drained.contains($0.service))
        }
        routes[place]?.isBeingReplaced = isBeingReplaced
        guard let gate = routes[place]?.gateService, let port = routes[place]?.options.forwardAuth?.port else { return }
        let gates = replicas[gate, default: []].nearest.map { ProxyTarget(address: $0.address, port: port) }
        routes[place]?.gateBackends = gates.sorted()
    }

    /// Updates the backends of the routes that lead to `services`, and returns those routes.
    package mutating func updateBackends(
        of services: Set<String>,
        replicas: ([String]) -> [String: [Replica]]
    ) -> Set<Place> {
        let changed = Set(services.flatMap { places[$0] ?? [] })
        for place in changed {
            var needed = routes[place]?.services ?? []
            if let gate = routes[place]?.gateService { needed.append(gate) }
            setBackends(of: place, replicas(needed))
        }
        return changed
    }

    /// Routes a host name to the dashboard. No app may serve any path of it, because its pages could read the login tokens.
    package mutating func addDashboard(host: String) {
        for place in routes.keys where place.host == host {
            routes[place] = nil
            sources[place] = nil
        }
        places = places.mapValues { $0.filter { $0.host != host } }
        var options = Endpoint.HTTP()
        options.tls = true
        // This is not a valid app name, so it cannot collide with one.
        let owner = "(dashboard)"
        holders[host] = owner
        routes[Place(host: host)] = Route(
            app: owner,
            services: [],
            options: options,
            isDashboard: true
        )
    }

    /// The routes of one app.
    package func only(app: String) -> ProxyRoutes {
        var result = self
        result.routes = routes.filter { $0.value.app == app }
        result.apps = apps.filter { $0 == app }
        return result
    }

    /// The wildcard that matches a host name: `*.example.com` for `shop.example.com`.
    package static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }

    /// The app that serves a host name, directly or through a wildcard.
    package func app(serving host: String) -> String? { holders[host] ?? holders[Self.wildcard(above: host)] }

    /// For each host with `"tls": true`, uses an uploaded certificate instead of ACME if one matches, even by a wildcard.
    ///
    /// - Parameter added: The path of the file with the certificate and key, by host.
    package mutating func use(added: [String: String]) {
        for (place, route) in routes where route.options.tls && route.options.certificate == .automatic {
            guard let path = added[place.host] ?? added[Self.wildcard(above: place.host)] else { continue }
            routes[place]?.options.certificate = .files(certificate: path, key: path)
        }
    }

    /// Finds a host and path for which two of the app's endpoints have different settings. Such an app must be rejected: the
    /// proxy can apply only one set of settings, and could thereby drop the other endpoint's password protection.
    package static func placeWithTwoSettings(of app: App) -> Place? {
        var known: [Place: Endpoint.HTTP] = [:]
        for endpoint in app.services.flatMap(\.endpoints) where endpoint.protocol == .http {
            let options = endpoint.http ?? .init()
            let place = Place(host: endpoint.host?.lowercased() ?? "", path: options.path)
            if let other = known.updateValue(options, forKey: place), other != options { return place }
        }
        return nil
    }

    /// Finds the name of a login gate's service that the app lacks, or that the proxy could never connect to.
    package static func unusableGate(of app: App) -> String? {
        app.services.flatMap(\.endpoints).compactMap { $0.http?.forwardAuth?.service }.first { name in
            guard let service = app.service(named: name) else { return true }
            if case .service = service.networkMode { return true }
            return service.job != nil || service.networkMode == .disabled
        }
    }

    /// Finds a host name of `app` that another app already owns.
    ///
    /// - Parameter apps: All apps in the cluster.
    package static func holder(of app: App, among apps: some Collection<DesiredApp>) -> (host: String, app: String)? {
        let others = apps.filter { $0.app.name != app.name }
        var holders = ProxyRoutes(others).holders
        // Also reserve the host names of other apps' old revisions, because a rollback would make those apps use the names
        // again.
        for form in others.flatMap({ $0.releases.dropFirst() }) {
            for endpoint in form.app.services.flatMap(\.endpoints) where endpoint.protocol == .http {
                guard let host = endpoint.host?.lowercased(), holders[host] == nil else { continue }
                holders[host] = form.app.name
            }
        }
        for endpoint in app.services.flatMap(\.endpoints) where endpoint.protocol == .http {
            guard let host = endpoint.host?.lowercased(), let holder = holders[host] else { continue }
            return (host, holder)
        }
        return nil
    }
}

// MARK: Caddy configuration

extension ProxyRoutes {
    /// The routes that need their own entry in Caddy's configuration, in matching order. These are all routes of a host that
    /// has custom settings, or that a wildcard host with custom settings would otherwise match.
    package var listed: [(place: Place, options: Endpoint.HTTP)] {
        let custom = Set(routes.filter { $0.value.options.needsRoute || $0.value.isDashboard }.keys.map(\.host))
        return routes.filter { place, _ in
            custom.contains(place.host) || custom.contains(Self.wildcard(above: place.host))
        }.sorted { $0.key < $1.key }.map { ($0.key, $0.value.options) }
    }

    /// Whether this routing table and `other` need the same Caddy configuration, so that switching between them needs no
    /// reload.
    package func hasSameSettings(as other: ProxyRoutes) -> Bool {
        certificates == other.certificates && publicExceptions == other.publicExceptions
            && listed.elementsEqual(other.listed) { $0 == $1 }
    }

    /// The certificate source of each host that does not use a public CA.
    package var certificates: [String: Endpoint.HTTP.Certificate] {
        var certificates: [String: Endpoint.HTTP.Certificate] = [:]
        for (place, route) in routes.sorted(by: { $0.key < $1.key })
        where route.options.tls && route.options.certificate != .automatic {
            certificates[place.host] = route.options.certificate
        }
        return certificates
    }

    /// The hosts that need a public CA, although the wildcard above them does not use one.
    package var publicExceptions: Set<String> {
        let certificates = certificates
        return publicHosts.filter { certificates[Self.wildcard(above: $0)] != nil }
    }

    /// The hosts that are served by HTTPS.
    package var secure: Set<String> { Set(routes.filter { $0.value.options.tls }.keys.map(\.host)) }

    /// The hosts that need a certificate from a public CA. Wildcards are excluded, because their names are unknown
    /// until a client connects.
    package var publicHosts: Set<String> {
        secure.subtracting(certificates.keys).filter { !$0.hasPrefix("*.") && !PrivateDomain.contains($0) }
    }
}

extension Endpoint.HTTP {
    /// Whether the endpoint needs its own route in Caddy's configuration. TLS settings alone do not.
    var needsRoute: Bool {
        var other = self
        (other.tls, other.certificate) = (false, .automatic)
        return other != Endpoint.HTTP()
    }

    /// Whether the endpoint's settings can deny a request. Custom Caddy directives count, because they may add
    /// authentication.
    package var restrictsAccess: Bool {
        !users.isEmpty || !allowedNetworks.isEmpty || !directives.isEmpty || forwardAuth != nil
    }

    /// The request body limit in bytes, parsed from ``limits`` (such as `10MB`).
    package var maximumBodyBytes: UInt64? { limits.isEmpty ? nil : try? HumanSize.parse(limits) }
}

extension DesiredApp {
    /// The older ``specs`` that a replica may still run.
    fileprivate var runningOldSpecs: [App] {
        let running = Array((rollout?.services ?? [:]).values) + release.upgradedReplicas.values
        return specs.filter { spec in
            running.contains { spec.service(named: $0.name)?.endpoints == $0.endpoints } && spec != app
        } + releases.flatMap(\.mixedEndpoints)
    }

    fileprivate func isReplacing(_ service: Service) -> Bool {
        guard let rollout, !rollout.isFirstStart else { return false }
        return rollout.former.contains {
            spec(of: $0.release).service(named: service.name) != service
                || $0.release.images[service.image] != images[service.image]
        }
    }
}

extension Service {
    /// The port on which this old revision of the service serves the same host and path as `later`, an endpoint of a newer
    /// revision.
    fileprivate func port(for later: Endpoint) -> UInt16? {
        endpoints.first {
            $0.protocol == .http && $0.host == later.host && $0.http?.path ?? "" == later.http?.path ?? ""
        }?.port
    }
}

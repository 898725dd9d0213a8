package import StellarCore
package import StellarNet
package import StellarPlanning
package import StellarState

/// The HTTP proxy's routing table, derived from the apps and their running replicas.
///
/// A replica is a backend of a route only while the route has at least the access restrictions of the replica's own version.
/// During a rollout, a route therefore combines the restrictions of the old and new versions.
package struct ProxyRoutes: Sendable, Hashable {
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

    package private(set) var routes: [ProxyPlace: Route] = [:]
    /// The app that owns each host name.
    package private(set) var holders: [String: String] = [:]
    /// The apps that have a route, oldest first.
    package private(set) var apps: [String] = []
    /// See ``ServiceDirectory/drained``. A change takes effect when the backends are updated.
    package var drained: Set<String>
    private var sources: [ProxyPlace: [Source]] = [:]
    /// The routes that lead to each `app.service`.
    private var places: [String: Set<ProxyPlace>] = [:]

    package static func == (left: ProxyRoutes, right: ProxyRoutes) -> Bool { left.routes == right.routes }
    package func hash(into hasher: inout Hasher) { hasher.combine(routes) }

    /// Builds the routing table for `apps`. If two apps use the same host name, the older app gets it.
    ///
    /// - Parameter replicas: The serving replicas, by `app.service`.
    package init(_ apps: some Collection<DesiredApp>, replicas: [String: [Replica]] = [:], drained: Set<String> = []) {
        self.drained = drained
        let hosts: ProxyHosts = ProxyHosts(apps)
        holders = hosts.holders
        for served in hosts.apps { addRoutes(of: served) }
        for (place, route) in routes {
            if let gate = route.gateService { places[gate, default: []].insert(place) }
        }
        for place in sources.keys { setBackends(of: place, replicas) }
    }

    private mutating func addRoutes(of served: ProxyHosts.ServedApp) {
        let desired: DesiredApp = served.desired
        apps.append(desired.app.name)
        for entry in served.entries { add(entry.endpoint, at: entry.place, of: entry.service, in: desired) }
        let pinned: App = desired.pinned
        let oldApps: [App] = desired.runningOldSpecs
        for place in Set(served.entries.map(\.place)) { protect(place, of: desired, pinned: pinned, oldApps: oldApps) }
    }

    private mutating func add(_ endpoint: Endpoint, at place: ProxyPlace, of service: Service, in desired: DesiredApp) {
        let app = desired.app.name
        let id = "\(app).\(service.name)"
        routes[place]?.options.restrict(to: endpoint.access, host: place.host, prevails: true)
        routes[place, default: Route(app: app, services: [], options: endpoint.http ?? .init())].services.append(id)
        sources[place, default: []].append(
            Source(
                service: id,
                name: service.name,
                port: endpoint.port,
                formerPorts: desired.oldSpecs(of: service.name).compactMapValues { $0.port(for: endpoint) },
                isInRollout: desired.isReplacing(service),
                isStopped: service.replicas == 0 || desired.isSuspended(service.name),
                isUntested: desired.isUntested(service.name)
            )
        )
        places[id, default: []].insert(place)
    }

    /// Adds the restrictions of the old versions that still run to a route, and finds the versions that it may lead to.
    ///
    /// If the restrictions cannot be combined, the route's old replicas keep theirs, and get all requests until they are gone.
    private mutating func protect(_ place: ProxyPlace, of desired: DesiredApp, pinned: App, oldApps: [App]) {
        guard var route = routes[place], let names = sources[place]?.map(\.name) else { return }
        let stripsPath = route.options.stripsPath
        // An old replica of any service counts, because the route's own service may only pass requests on to it.
        for old in oldApps {
            guard let endpoint = old.services.flatMap(\.endpoints).serving(place, stripsPath: stripsPath) else {
                continue
            }
            route.options.restrict(to: endpoint.access, host: place.host, prevails: false)
        }
        let oldSpecs = names.map { name in desired.oldSpecs(of: name).sorted { $0.key < $1.key }.map(\.value) }
        for access in oldSpecs.joined().flatMap({ $0.endpoints.restrictions(at: place, stripsPath: stripsPath) }) {
            route.options.restrict(to: access, host: place.host, prevails: true)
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

    private mutating func setBackends(of place: ProxyPlace, _ replicas: [String: [Replica]]) {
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
    ) -> Set<ProxyPlace> {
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
        routes[ProxyPlace(host: host)] = Route(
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

    /// The app that serves a host name, directly or through a wildcard.
    package func app(serving host: String) -> String? { holders[host] ?? holders[ProxyPlace.wildcard(above: host)] }

    /// For each host with `"tls": true`, uses an uploaded certificate instead of ACME if one matches, even by a wildcard.
    ///
    /// - Parameter added: The path of the file with the certificate and key, by host.
    package mutating func use(added: [String: String]) {
        for (place, route) in routes where route.options.tls && route.options.certificate == .automatic {
            guard let path = added[place.host] ?? added[ProxyPlace.wildcard(above: place.host)] else { continue }
            routes[place]?.options.certificate = .files(certificate: path, key: path)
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

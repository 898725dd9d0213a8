package import StellarCore
package import StellarNet

/// What the proxy serves: a value, made from what should run and what runs.
package struct ProxyRoutes: Sendable, Hashable {
    /// What requests ask for: a host, and the start of a path.
    package struct Place: Sendable, Hashable, Comparable, CustomStringConvertible {
        /// In lower case, `*.` in front for a wildcard.
        package var host: String
        /// `/api`; empty for all paths.
        package var path = ""

        var isWildcard: Bool { host.hasPrefix("*.") }
        package var description: String { host + path }

        /// The order in which the proxy compares a request with them: host names before wildcards, long paths before short ones.
        package static func < (left: Self, right: Self) -> Bool {
            (left.isWildcard ? 1 : 0, left.host, -left.path.utf8.count, left.path)
                < (right.isWildcard ? 1 : 0, right.host, -right.path.utf8.count, right.path)
        }
    }

    /// What an app has the proxy do with such requests.
    package struct Route: Sendable, Hashable {
        package var app: String
        /// `app.service` of each service behind it.
        package var services: [String]
        /// Of the first of its endpoints.
        package var options: Endpoint.HTTP
        /// Empty while no replica runs.
        package var backends: [ProxyTarget] = []
    }

    /// An endpoint behind a route.
    private struct Source: Sendable {
        /// `app.service`
        var service: String
        var port: UInt16
        /// Where replicas of a former form listen, by their numbers.
        var formerPorts: [Int: UInt16]
    }

    package private(set) var routes: [Place: Route] = [:]
    /// The app of each host.
    package private(set) var holders: [String: String] = [:]
    /// The apps that have a route, oldest first.
    package private(set) var apps: [String] = []
    private var sources: [Place: [Source]] = [:]
    /// By `app.service`.
    private var places: [String: Set<Place>] = [:]
    /// Hosts that an app asks for and another one has: the older app keeps it.
    package private(set) var refused: [(host: String, app: String, holder: String)] = []

    package static func == (left: ProxyRoutes, right: ProxyRoutes) -> Bool { left.routes == right.routes }
    package func hash(into hasher: inout Hasher) { hasher.combine(routes) }

    /// - Parameter replicas: those that take requests, by `app.service`.
    package init(_ apps: some Collection<DesiredApp>, replicas: [String: [Replica]] = [:]) {
        for desired in apps.sorted(by: DesiredApp.isOlder) {
            let app = desired.app.name
            for service in desired.services {
                let id = "\(app).\(service.name)"
                let former = desired.oldSpecs(of: service.name)
                for endpoint in service.endpoints where endpoint.protocol == .http {
                    guard let host = endpoint.host?.lowercased() else { continue }
                    if let holder = holders[host], holder != app {
                        refused.append((host, app, holder))
                        continue
                    }
                    holders[host] = app
                    if self.apps.last != app { self.apps.append(app) }
                    let options = endpoint.http ?? .init()
                    let place = Place(host: host, path: options.path)
                    routes[place, default: Route(app: app, services: [], options: options)].services.append(id)
                    let formerPorts = former.compactMapValues { $0.port(for: endpoint) }
                    sources[place, default: []].append(
                        Source(service: id, port: endpoint.port, formerPorts: formerPorts)
                    )
                    places[id, default: []].insert(place)
                }
            }
        }
        for place in sources.keys { setBackends(of: place, replicas) }
    }

    private mutating func setBackends(of place: Place, _ replicas: [String: [Replica]]) {
        let backends = sources[place, default: []].flatMap { source in
            replicas[source.service, default: []].map {
                ProxyTarget(address: $0.address, port: source.formerPorts[$0.number] ?? source.port)
            }
        }
        routes[place]?.backends = backends.sorted()
    }

    /// Updates the backends of the routes that lead to `services`, and returns those routes.
    package mutating func updateBackends(
        of services: Set<String>,
        replicas: ([String]) -> [String: [Replica]]
    ) -> Set<Place> {
        let changed = Set(services.flatMap { places[$0] ?? [] })
        for place in changed { setBackends(of: place, replicas(routes[place]?.services ?? [])) }
        return changed
    }

    /// The routes of one app.
    package func only(app: String) -> ProxyRoutes {
        var result = self
        result.routes = routes.filter { $0.value.app == app }
        result.apps = apps.filter { $0 == app }
        return result
    }

    /// The app that serves a host name, directly or through a wildcard.
    package func app(serving host: String) -> String? { holders[host] ?? holders["*" + host.drop { $0 != "." }] }

    /// Hosts with `"tls": true` get the certificates that people added, also those of a wildcard, instead of ordered ones.
    ///
    /// - Parameter added: files with certificate and key, by host.
    package mutating func use(added: [String: String]) {
        for (place, route) in routes where route.options.tls && route.options.certificate == .automatic {
            guard let path = added[place.host] ?? added["*" + place.host.drop { $0 != "." }] else { continue }
            routes[place]?.options.certificate = .files(certificate: path, key: path)
        }
    }

    /// A host and path whose endpoints differ in their settings. The proxy would use one of them, perhaps that without a password.
    package static func placeWithTwoSettings(of app: App) -> Place? {
        var known: [Place: Endpoint.HTTP] = [:]
        for endpoint in app.services.flatMap(\.endpoints) where endpoint.protocol == .http {
            let options = endpoint.http ?? .init()
            let place = Place(host: endpoint.host?.lowercased() ?? "", path: options.path)
            if let other = known.updateValue(options, forKey: place), other != options { return place }
        }
        return nil
    }

    /// The app that has a host of this app already.
    ///
    /// - Parameter apps: all that should run.
    package static func holder(of app: App, among apps: some Collection<DesiredApp>) -> (host: String, app: String)? {
        let others = apps.filter { $0.app.name != app.name }
        var holders = ProxyRoutes(others).holders
        // A rollout can go back to a former form, and the older app would get the host.
        for form in others.flatMap({ $0.rollout?.former ?? [] }) {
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

// MARK: For the proxy

extension ProxyRoutes {
    /// The routes that must appear in Caddy's configuration, in matching order: all routes of hosts with custom settings, and of hosts
    /// that a wildcard with custom settings would match otherwise.
    package var listed: [(place: Place, options: Endpoint.HTTP)] {
        let custom = Set(routes.filter { $0.value.options.needsRoute }.keys.map(\.host))
        return routes.filter { place, _ in
            custom.contains(place.host) || custom.contains("*" + place.host.drop { $0 != "." })
        }.sorted { $0.key < $1.key }.map { ($0.key, $0.value.options) }
    }

    /// Whether Caddy can serve both with the same configuration, without a reload.
    package func hasSameSettings(as other: ProxyRoutes) -> Bool {
        certificates == other.certificates && listed.elementsEqual(other.listed) { $0 == $1 }
    }

    /// Where the certificates of hosts are from, if not from a public authority.
    package var certificates: [String: Endpoint.HTTP.Certificate] {
        var certificates: [String: Endpoint.HTTP.Certificate] = [:]
        for (place, route) in routes.sorted(by: { $0.key < $1.key })
        where route.options.tls && route.options.certificate != .automatic {
            certificates[place.host] = route.options.certificate
        }
        return certificates
    }

    /// The hosts that are served by HTTPS.
    package var secure: Set<String> { Set(routes.filter { $0.value.options.tls }.keys.map(\.host)) }

    /// The hosts with a certificate of a public authority. Names below a wildcard are not known before a client asks for them.
    package var publicHosts: Set<String> {
        secure.subtracting(certificates.keys).filter { !$0.hasPrefix("*.") && !PrivateDomain.contains($0) }
    }
}

extension Endpoint.HTTP {
    /// Whether it has settings apart from TLS, which needs no route of its own.
    var needsRoute: Bool {
        var other = self
        (other.tls, other.certificate) = (false, .automatic)
        return other != Endpoint.HTTP()
    }

    /// Whether the settings can deny a request. Directives count, because they may contain authentication.
    package var restrictsAccess: Bool { !users.isEmpty || !directives.isEmpty }

    /// ``limits`` as a number of bytes: `10MB`.
    package var maximumBodyBytes: UInt64? { limits.isEmpty ? nil : try? HumanSize.parse(limits) }
}

extension Service {
    /// The port at which this form of a service takes the requests of a later form's endpoint.
    fileprivate func port(for later: Endpoint) -> UInt16? {
        endpoints.first {
            $0.protocol == .http && $0.host == later.host && $0.http?.path ?? "" == later.http?.path ?? ""
        }?.port
    }
}

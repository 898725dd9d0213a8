package import StellarCore

/// The published ports of all services, derived from the desired state.
package struct PortTable: Sendable {
    package struct Entry: Sendable, Hashable {
        package var app: String
        /// The service, as `app.service`.
        package var service: String
        package var port: PublishedPort
        package var mode: PublishedPort.Mode
        /// The nodes on which the port is open.
        package var nodes: Set<String>
        /// The container ports of replicas still on an older revision, by replica number.
        package var formerPorts: [Int: UInt16] = [:]
        /// The numbers of the replicas whose older revision did not admit everyone who can reach this port.
        package var excludedReplicas: Set<Int> = []

        /// Whether the port is one that the proxy uses internally. A service on such a port could redirect Caddy's
        /// traffic.
        var isReserved: Bool { port.ports.overlaps(PortTable.reserved) }

        package func isOpen(on node: String) -> Bool { nodes.contains(node) }

        /// Whether the entries belong to different apps, and need the same port on the same node.
        package func collides(with other: Entry) -> Bool {
            app != other.app && port.mayOverlap(other.port) && !nodes.isDisjoint(with: other.nodes)
        }
    }

    /// The ports that the proxy's components use internally. Only root can bind them, and few services need them.
    package static let reserved: ClosedRange<UInt16> = 920...980

    /// The accepted ports, oldest app first.
    package private(set) var entries: [Entry] = []
    /// Published ports, with the nodes on which the proxy or an older app (`holder`) has them. Two apps can end up with the
    /// same port if they are deployed during a network partition, or if a node later suits both.
    package private(set) var refused: [(entry: Entry, holder: String)] = []

    /// - Parameter nodes: The nodes of interest. The table may be incomplete for others.
    package init(_ apps: some Collection<DesiredApp>, nodes: [PortNode]) {
        for desired in apps.filter(\.publishesPorts).sorted(by: DesiredApp.isOlder) {
            // The first entry of a port that has replicas gets its connections.
            for entry in Self.entries(desired.removedServices + desired.services, of: desired, nodes: nodes) {
                add(entry)
            }
        }
    }

    /// Adds a port on those of its nodes where it is free.
    private mutating func add(_ entry: Entry) {
        guard !entry.isReserved else { return refused.append((entry, "the proxy")) }
        var remaining = entry
        for holder in entries where holder.collides(with: remaining) {
            var lost = remaining
            lost.nodes.formIntersection(holder.nodes)
            refused.append((lost, holder.service))
            remaining.nodes.subtract(holder.nodes)
            if remaining.nodes.isEmpty { return }
        }
        entries.append(remaining)
    }

    private static func entries(_ services: [Service], of desired: DesiredApp, nodes: [PortNode]) -> [Entry] {
        services.filter { !$0.ports.isEmpty }.flatMap { service in
            let former = desired.oldSpecs(of: service.name)
            return service.ports.map { port in
                Entry(
                    app: desired.app.name,
                    service: "\(desired.app.name).\(service.name)",
                    port: port,
                    mode: service.mode(of: port),
                    nodes: desired.nodes(opening: port, of: service, among: nodes),
                    formerPorts: former.compactMapValues {
                        $0.ports.first { $0.ports == port.ports && $0.overlaps(port) }?.containerPort
                    },
                    excludedReplicas: Set(former.filter { $0.value.wouldBeExposed(by: port) }.keys)
                )
            }
        }
    }
}

extension Service {
    /// Whether `later`, a port of a newer revision, would bypass this revision's proxy restrictions or its choice of addresses.
    fileprivate func wouldBeExposed(by later: PublishedPort) -> Bool {
        let same = ports.filter {
            $0.transport == later.transport && ($0.ports == later.ports || $0.containerPort == later.containerPort)
        }
        guard same.isEmpty else { return !same.contains { [later.place, .everywhere, .allIPv4].contains($0.place) } }
        let reached = Int(later.containerPort)..<Int(later.containerPort) + later.ports.count
        return endpoints.contains { $0.http?.restrictsAccess == true && reached.contains(Int($0.port)) }
    }
}

// MARK: Port conflict checks

extension PortTable {
    /// The ports in use on each node, so that placement can avoid conflicts. It cannot avoid a port that all nodes forward.
    ///
    /// - Parameter app: The app being placed, whose own ports are left out.
    package static func taken(
        by apps: some Collection<DesiredApp>,
        without app: String?,
        nodes: @autoclosure () -> [PortNode]
    ) -> [String: [PlacementInput.TakenPort]] {
        var taken: [String: [PlacementInput.TakenPort]] = [:]
        let others = apps.filter { $0.app.name != app && $0.publishesPorts }
        guard !others.isEmpty else { return [:] }
        let all = nodes()
        let table = PortTable(others, nodes: all)
        for entry in table.entries where entry.mode == .host || !all.allSatisfy({ entry.isOpen(on: $0.id) }) {
            for node in entry.nodes {
                taken[node, default: []].append(.init(port: entry.port, service: entry.service))
            }
        }
        return taken
    }

    /// The entries, each with only the nodes on which its port is not open in `before`.
    package func added(since before: PortTable) -> [Entry] {
        entries.compactMap { entry in
            var entry = entry
            for old in before.entries where old.port == entry.port { entry.nodes.subtract(old.nodes) }
            return entry.nodes.isEmpty ? nil : entry
        }
    }

    /// An error message if another app in this table has one of the `added` ports on the same node; otherwise nil.
    package func conflict(with added: [Entry]) -> String? {
        for entry in added {
            guard let other = entries.first(where: entry.collides) else { continue }
            return "port \(entry.port) of \(entry.service) is published by \(other.service); use another port"
        }
        return nil
    }

    /// An error message if the app would cause a conflict with the proxy's ports; otherwise nil.
    ///
    /// - Parameters:
    ///   - apps: All apps in the cluster.
    ///   - front: The proxy's ports, which every node uses as soon as any app has an HTTP endpoint.
    package static func objection(to app: App, among apps: some Collection<DesiredApp>, front: [UInt16]) -> String? {
        let others = PortTable(apps.filter { $0.app.name != app.name }, nodes: []).entries
        let own = entries(app.services, of: DesiredApp(app: app, assignment: Assignment(), createdAt: 0), nodes: [])
        if let entry = own.first(where: \.isReserved) {
            return "port \(entry.port) of \(entry.service): ports \(reserved.lowerBound) to "
                + "\(reserved.upperBound) are reserved for the proxy; use another port"
        }
        let all = [app] + apps.map(\.app).filter { $0.name != app.name }.sorted { $0.name < $1.name }
        guard let served = all.first(where: \.hasHost), let host = served.firstHost else { return nil }
        let claims = front.flatMap { port -> [(app: String, service: String, port: UInt16)] in
            let published = (own + others).filter { $0.port.transport == .tcp && $0.port.ports.contains(port) }
            return published.map { (app: $0.app, service: $0.service, port: port) }
                + all.flatMap { app in
                    app.services.filter { $0.listensOnHost(port: port) }.map {
                        (app: app.name, service: "\(app.name).\($0.name)", port: port)
                    }
                }
        }
        guard let claim = claims.first(where: { $0.app == app.name }) ?? claims.first(where: { _ in app.hasHost })
        else {
            return nil
        }
        let start =
            claim.app == served.name ? "If it is your own reverse proxy, remove that service. Otherwise" : "Either"
        return "\(claim.service) publishes port \(claim.port), which Stellar's proxy needs to serve \(host) of "
            + "app \(served.name). \(start) serve \(claim.service) through the proxy too, by replacing the port with an "
            + "HTTP endpoint (\"endpoints\", or x-ports in a compose file), or move it to another port, such as 8080"
    }
}

extension Service {
    /// Whether the service declares a TCP port that it opens on the node itself.
    fileprivate func listensOnHost(port: UInt16) -> Bool {
        networkMode == .host && endpoints.contains { $0.port == port && $0.protocol != .udp }
    }
}

extension App {
    /// Whether the app has an HTTP endpoint.
    package var hasHost: Bool { firstHost != nil }

    /// The host name of the app's first HTTP endpoint.
    fileprivate var firstHost: String? {
        services.lazy.flatMap(\.endpoints).first { $0.protocol == .http }.map { $0.host ?? "" }
    }
}

extension DesiredApp {
    package var publishesPorts: Bool { specs.contains { $0.services.contains { !$0.ports.isEmpty } } }

    /// Orders apps by age, identically on all nodes. If two apps want the same port or host name, the older one gets
    /// it.
    package static func isOlder(_ one: DesiredApp, _ other: DesiredApp) -> Bool {
        (one.createdAt, one.app.name) < (other.createdAt, other.app.name)
    }
}

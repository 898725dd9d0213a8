package import StellarCore
package import StellarNet

/// Which service has which port of the nodes: a value, made from what should run.
package struct PortTable: Sendable {
    package struct Entry: Sendable, Hashable {
        package var app: String
        /// `app.service`
        package var service: String
        package var port: PublishedPort
        package var mode: PublishedPort.Mode
        /// The nodes that run a replica.
        package var nodes: Set<String>
        /// Where replicas of a former form listen, by their numbers.
        var formerPorts: [Int: UInt16] = [:]

        /// Whether it would get what the parts of the proxy send to each other: then it could lead Caddy anywhere.
        var isReserved: Bool { port.ports.overlaps(PortTable.reserved) }

        /// Whether the two need one port on one node.
        func collides(with other: Entry) -> Bool {
            port.mayOverlap(other.port)
                && (mode == .mesh || other.mode == .mesh || !nodes.isDisjoint(with: other.nodes))
        }
    }

    /// The ports that the parts of the proxy use among themselves. Only root can open them, and few services have one.
    package static let reserved: ClosedRange<UInt16> = 920...980

    /// Those of older apps first.
    package private(set) var entries: [Entry] = []
    /// Ports that the proxy has, or an older app: the two were created on both sides of a split.
    package private(set) var refused: [(entry: Entry, holder: String)] = []

    package init(_ apps: some Collection<DesiredApp>) {
        let publishing = apps.filter { $0.app.services.contains { !$0.ports.isEmpty } }
        for desired in publishing.sorted(by: DesiredApp.isOlder) {
            for entry in Self.entries(desired.services, of: desired) {
                if entry.isReserved {
                    refused.append((entry, "the proxy"))
                } else if let holder = entries.first(where: { $0.app != entry.app && $0.collides(with: entry) }) {
                    refused.append((entry, holder.service))
                } else {
                    entries.append(entry)
                }
            }
        }
    }

    private static func entries(_ services: [Service], of desired: DesiredApp) -> [Entry] {
        services.filter { !$0.ports.isEmpty }.flatMap { service in
            let (nodes, former) = (desired.nodes(of: service.name), desired.oldSpecs(of: service.name))
            return service.ports.map { port in
                Entry(
                    app: desired.app.name,
                    service: "\(desired.app.name).\(service.name)",
                    port: port,
                    mode: service.mode(of: port),
                    nodes: nodes,
                    formerPorts: former.compactMapValues {
                        $0.ports.first { $0.ports == port.ports && $0.overlaps(port) }?.containerPort
                    }
                )
            }
        }
    }

    /// The ports that a node should have, with the containers behind them.
    ///
    /// - Parameters:
    ///   - all: The replicas that take requests, by `app.service`.
    ///   - own: Those of the node itself.
    package func forwards(on node: String, all: [String: [Replica]], own: [String: [Replica]]) -> [(Entry, PortForward)]
    {
        entries.filter { $0.mode == .mesh || $0.nodes.contains(node) }.map { entry in
            let replicas = (entry.mode == .mesh ? all : own)[entry.service] ?? []
            var forward = PortForward(entry.port, to: replicas.map(\.address).sorted())
            for replica in replicas where entry.formerPorts[replica.number] != entry.port.containerPort {
                forward.otherPorts[replica.address] = entry.formerPorts[replica.number]
            }
            return (entry, forward)
        }
    }
}

// MARK: Before an app is created

extension PortTable {
    /// What other apps have of a node's ports, for the placement of an app: it goes to nodes where its own are free.
    ///
    /// - Parameter app: One that does not count: it is about to be placed.
    package static func taken(
        by apps: some Collection<DesiredApp>,
        without app: String?
    ) -> [String: [PlacementInput.TakenPort]] {
        var taken: [String: [PlacementInput.TakenPort]] = [:]
        for entry in PortTable(apps.filter { $0.app.name != app }).entries where entry.mode == .host {
            for node in entry.nodes {
                taken[node, default: []].append(.init(port: entry.port, service: entry.service))
            }
        }
        return taken
    }

    /// Why an app cannot have its ports, whichever nodes it is placed on; nil if it can.
    ///
    /// - Parameters:
    ///   - apps: All that should run.
    ///   - front: The ports of the proxy, which every node has while an app has an http endpoint.
    package static func objection(to app: App, among apps: some Collection<DesiredApp>, front: [UInt16]) -> String? {
        let others = PortTable(apps.filter { $0.app.name != app.name }).entries
        let own = entries(app.services, of: DesiredApp(app: app, assignment: Assignment(), createdAt: 0))
        for entry in own {
            guard !entry.isReserved else {
                return "port \(entry.port) of \(entry.service): the ports \(reserved.lowerBound) to "
                    + "\(reserved.upperBound) are the proxy's; use another one"
            }
            // It has no nodes yet, so only ports of mode mesh collide.
            for other in others where entry.collides(with: other) {
                return "port \(entry.port) of \(entry.service) is published by \(other.service); use another one"
            }
        }
        let all = [app] + apps.map(\.app).filter { $0.name != app.name }
        let served = all.lazy.compactMap { app in app.firstHost.map { (host: $0, app: app.name) } }.first
        let takesFront = { (entry: Entry) in
            entry.port.transport == .tcp && front.contains { entry.port.ports.contains($0) }
        }
        guard let served, let entry = (own + others).first(where: takesFront) else { return nil }
        return
            "port \(entry.port) of \(entry.service) is the proxy's, which serves \(served.host) of app \(served.app); "
            + "use an http endpoint, or another port"
    }
}

extension App {
    /// Whether the proxy serves a part of the app.
    package var hasHost: Bool { firstHost != nil }

    /// A host that the proxy serves for the app.
    fileprivate var firstHost: String? {
        services.lazy.flatMap(\.endpoints).first { $0.protocol == .http }.map { $0.host ?? "" }
    }
}

extension DesiredApp {
    /// Of two apps that want the same the older one has it, on all nodes alike.
    package static func isOlder(_ one: DesiredApp, _ other: DesiredApp) -> Bool {
        (one.createdAt, one.app.name) < (other.createdAt, other.app.name)
    }
}

package import StellarCore

/// The public ports and host names of apps, by node. Commands compare the values before and after a change.
///
/// A port that follows its replicas counts on every node that could get one. An automatic move therefore never makes a
/// port public that the user was not told about.
package struct PortExposure: Sendable {
    private struct Key: Hashable {
        var service: String
        var subject: PortChange.Subject
    }

    private struct Reach {
        var publicNodes: Set<String> = []
        var openNodes: Set<String> = []
        var followsReplicas = false
    }

    private var reaches: [Key: Reach] = [:]

    package init(_ apps: some Collection<DesiredApp>, nodes: [PortNode]) {
        for desired in apps {
            for service in desired.removedServices + desired.services { add(service, of: desired, nodes: nodes) }
        }
    }

    private mutating func add(_ service: Service, of desired: DesiredApp, nodes: [PortNode]) {
        let name = "\(desired.app.name).\(service.name)"
        let publicNodes = Set(nodes.filter(\.isPublic).map(\.id))
        for port in service.ports {
            let numbers = PublishedPort(port.ports, to: port.ports.lowerBound, transport: port.transport)
            let key = Key(service: name, subject: .port(numbers))
            let open = desired.nodes(opening: port, of: service, among: nodes)
            let possible = open.union(desired.allowedNodes(of: service, among: nodes))
            var reach = reaches[key] ?? Reach()
            // A replica can still be assigned to a node that was removed.
            reach.openNodes.formUnion(open.intersection(nodes.listening(at: port.place).map(\.id)))
            reach.publicNodes.formUnion(possible.intersection(nodes.filter { $0.exposes(port.place) }.map(\.id)))
            reach.followsReplicas = service.mode(of: port) == .host
            reaches[key] = reach
        }
        if service.networkMode == .host, service.job == nil {
            reaches[Key(service: name, subject: .hostNetwork)] = Reach(
                publicNodes: publicNodes.intersection(desired.allowedNodes(of: service, among: nodes)),
                openNodes: desired.nodes(of: service.name),
                followsReplicas: true
            )
        }
        for endpoint in service.endpoints where endpoint.protocol == .http {
            guard let host = endpoint.host?.lowercased() else { continue }
            let hasPrivateName = IPv4Address(host) == nil ? PrivateDomain.contains(host) : !PublicIP.contains(host)
            let isPrivate = hasPrivateName && endpoint.http?.allowedNetworks.isEmpty != false
            reaches[Key(service: name, subject: isPrivate ? .privateHost(host) : .host(host))] = Reach(
                publicNodes: publicNodes,
                openNodes: publicNodes
            )
        }
    }

    /// The ports and host names that are public on a node on which they were not before.
    package func opened(since before: PortExposure) -> [PortChange] {
        reaches.compactMap { key, reach -> PortChange? in
            let known = before.reaches[key]?.publicNodes ?? []
            let nodes = reach.publicNodes.subtracting(known).sorted()
            guard !nodes.isEmpty else { return nil }
            let place = nodes.joined(separator: ", ")
            let condition = reach.openNodes.isSuperset(of: nodes) ? "" : ", whenever a replica runs there"
            let message =
                switch key.subject {
                case .port(let port): "Port \(port.nodePorts) of \(key.service) becomes public on \(place)\(condition)."
                case .host(let host): "Host \(host) of \(key.service) becomes public on \(place), through the proxy."
                case .privateHost(let host):
                    "The proxy listens on \(place), but serves \(host) of \(key.service) only to private addresses."
                case .hostNetwork:
                    "\(key.service) uses the host's network, so its ports become public on \(place)\(condition)."
                }
            return PortChange(
                service: key.service,
                subject: key.subject,
                nodes: nodes,
                message: message,
                wasPrivate: known.isEmpty && !key.subject.isProxied
            )
        }.sorted { ($0.service, $0.message) < ($1.service, $1.message) }
    }

    /// The exposure without the nodes on which a port would open only after a move.
    package var withoutMoves: PortExposure {
        var exposure = self
        for (key, reach) in reaches { exposure.reaches[key]?.publicNodes.formIntersection(reach.openNodes) }
        return exposure
    }

    /// Whether the subject of a change is public on some node.
    package func isPublic(_ change: PortChange) -> Bool {
        reaches[Key(service: change.service, subject: change.subject)]?.publicNodes.isEmpty == false
    }

    /// The ports that are still published, but that some nodes no longer forward. These nodes need not be public.
    package func closed(since before: PortExposure) -> [PortChange] {
        reaches.compactMap { key, reach -> PortChange? in
            let nodes = (before.reaches[key]?.openNodes ?? []).subtracting(reach.openNodes).sorted()
            guard case .port(let port) = key.subject, !reach.followsReplicas, !nodes.isEmpty else { return nil }
            let message =
                "Port \(port.nodePorts) of \(key.service) closes on \(nodes.joined(separator: ", ")), where the service "
                + "cannot run. To open it on every node, give it \"mode: ingress\" (\"mesh\" outside Compose)."
            return PortChange(service: key.service, subject: key.subject, nodes: nodes, message: message)
        }.sorted { ($0.service, $0.message) < ($1.service, $1.message) }
    }
}

extension DesiredApp {
    /// The services with public ports that another version of the app would keep private, as `app.service`.
    package func servicesExposed(unlike version: App, among nodes: [PortNode]) -> [String] {
        var other = self
        other.app = version
        other.rollout = nil
        let opened = PortExposure([self], nodes: nodes).opened(since: PortExposure([other], nodes: nodes))
        return Set(opened.filter(\.wasPrivate).map(\.service)).sorted()
    }
}

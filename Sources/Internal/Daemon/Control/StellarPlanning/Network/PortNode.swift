package import StellarCore

/// The facts about a node that decide which ports it opens, and whether the internet can reach them.
package struct PortNode: Sendable {
    package var node: Node
    /// Whether the node has a public address.
    package var isPublic: Bool
    /// The node's own IPv4 addresses at which connections from the internet arrive.
    package var exposedAddresses: [IPv4Address] = []
    /// The IPv4 addresses of the node's interfaces; empty if it has not reported them.
    var localAddresses: [IPv4Address] = []

    package var id: String { node.id }

    package init(_ node: Node, isPublic: Bool) {
        self.node = node
        self.isPublic = isPublic
    }

    /// - Parameters:
    ///   - local: The addresses of the node's interfaces.
    ///   - outer: The addresses at which the internet reaches the node.
    package init(_ node: Node, local: [String], public outer: [String]) {
        self.init(node, isPublic: !outer.isEmpty)
        // Behind 1:1 NAT, the connections arrive at a private address.
        exposedAddresses = (outer.allSatisfy(local.contains) ? outer : local).compactMap { IPv4Address($0) }
        localAddresses = local.compactMap { IPv4Address($0) }
    }

    /// Whether the internet may reach a port at `place`. Only the node knows its interfaces, so each of them counts.
    package func exposes(_ place: PublishedPort.Place) -> Bool {
        guard case .subnet(let subnet) = place, place != .allIPv4 else { return isPublic }
        return exposedAddresses.contains { subnet.contains($0) }
    }
}

extension [PortNode] {
    /// The nodes without those that cannot open a port at `place`, because only other nodes have its address.
    package func listening(at place: PublishedPort.Place) -> [PortNode] {
        guard case .subnet(let subnet) = place else { return self }
        func hasAddress(_ node: PortNode) -> Bool { node.localAddresses.contains { subnet.contains($0) } }
        return contains(where: hasAddress) ? filter { hasAddress($0) || $0.localAddresses.isEmpty } : self
    }
}

extension DesiredApp {
    /// The nodes that have a replica of a service, or that its app file and its group allow.
    func allowedNodes(of service: Service, among all: [PortNode]) -> Set<String> {
        nodes(of: service.name).union(all.filter { mayRun(service, on: $0.node) }.map(\.id))
    }

    /// Whether the app file and the app's group allow a service on a node.
    func allows(_ service: Service, on node: PortNode) -> Bool {
        !Placement.candidates(for: service, among: [node.node], in: group).isEmpty
    }

    /// The nodes on which a service's published port is open.
    func nodes(opening port: PublishedPort, of service: Service, among all: [PortNode]) -> Set<String> {
        guard service.mode(of: port) == .mesh else { return nodes(of: service.name) }
        return allowedNodes(of: service, among: all).union(port.mode == .mesh ? all.map(\.id) : [])
    }

    /// Whether a node has replicas that should stay in the app's group, although it is not in that group.
    package func hasReplicas(outsideGroupOn node: PortNode) -> Bool {
        app.services.contains {
            $0.staysInGroup && !$0.isGlobal && !allows($0, on: node) && nodes(of: $0.name).contains(node.id)
        }
    }

    /// The replicas of global services that a node's labels rule out. A service that suits no other node keeps its replica.
    package func globalReplicas(leaving node: PortNode, for others: [PortNode]) -> [ContainerID] {
        assignment.replicas(on: node.id).filter { id in
            guard let service = app.service(named: id.service), service.isGlobal else { return false }
            return !allows(service, on: node) && others.contains { allows(service, on: $0) }
        }
    }
}

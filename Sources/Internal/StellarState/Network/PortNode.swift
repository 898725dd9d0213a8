package import StellarCore

/// The facts about a node that decide which ports it opens, and whether the internet can reach them.
package struct PortNode: Sendable {
    package var node: Node
    /// Whether the node has a public address.
    package var isPublic: Bool
    /// The node's own IPv4 addresses at which connections from the internet arrive.
    package var exposedAddresses: [IPv4Address] = []
    /// Whether the node runs version 0.4.0, which opens a port even if its service cannot run there.
    package var opensEveryPort = false

    package var id: String { node.id }

    package init(_ node: Node, isPublic: Bool) {
        self.node = node
        self.isPublic = isPublic
    }

    init(_ view: NodeView, addresses: NodeAddresses?) {
        let outer = addresses?.public ?? []
        let local = addresses?.local ?? []
        self.init(Node(id: view.id, address: view.address, labels: view.labels), isPublic: !outer.isEmpty)
        // Behind 1:1 NAT, the connections arrive at a private address.
        exposedAddresses = (outer.allSatisfy(local.contains) ? outer : local).compactMap { IPv4Address($0) }
        opensEveryPort = view.featureLevel == 0
    }

    /// Whether the internet may reach a port at `place`. Only the node knows its interfaces, so each of them counts.
    package func exposes(_ place: PublishedPort.Place) -> Bool {
        guard case .subnet(let subnet) = place, place != .allIPv4 else { return isPublic }
        return exposedAddresses.contains { subnet.contains($0) }
    }
}

extension StoreBackend {
    /// The cluster's members, including those that are down and will open their ports when they return.
    ///
    /// - Parameter views: The nodes that gossip reports, with their current labels.
    package func portNodes(_ views: [NodeView]) -> [PortNode] {
        let members = Set(machines)
        let unseen = labeled(members.subtracting(views.map(\.id)).sorted().map(NodeView.unknown))
        return (views.filter { $0.isAvailable || members.contains($0.id) } + unseen).map {
            PortNode($0, addresses: addresses(of: $0.id))
        }
    }

    /// This node, with its current labels.
    package func portNode(own: Node) -> PortNode {
        PortNode(labeled([.itself(own)])[0], addresses: addresses(of: own.id))
    }
}

extension DesiredApp {
    /// The nodes that have a replica of a service, or could get one without a command.
    func possibleNodes(of service: Service, among all: [PortNode]) -> Set<String> {
        nodes(of: service.name).union(all.filter { mayRun(service, on: $0.node) }.map(\.id))
    }

    /// The nodes on which a service's published port is open.
    func nodes(opening port: PublishedPort, of service: Service, among all: [PortNode]) -> Set<String> {
        guard service.mode(of: port) == .mesh else { return nodes(of: service.name) }
        let isEverywhere = port.mode == .mesh || scopesPorts != true
        return possibleNodes(of: service, among: all).union(all.filter { isEverywhere || $0.opensEveryPort }.map(\.id))
    }
}

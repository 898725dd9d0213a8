import StellarCore
import StellarNet
import StellarState
import StellarStore

/// What health and the API report of the network, and the routes that people add.
extension NodeNetwork {
    var standing: SubnetClaims.Standing { claims.standing }

    /// What does not work, one problem an entry. Looks at the interface now: people ask when it has just lost its connection.
    func problems() async -> [String] {
        if let address = settings.address { _ = try? await checkLink(address) }
        var problems = [linkProblem].compactMap { $0 }
        switch claims.standing {
        case .unclaimed, .confirming, .held: break
        case .disputed(let subnet, let node):
            problems.append(
                "subnet \(subnet) is disputed: node \(node) has an older claim; node \(settings.node) claims another subnet"
            )
        case .exhausted(let reason): problems.append(reason)
        }
        if let own = usableSubnet, let other = foreign.first(where: { $0.subnet.overlaps(own) }) {
            problems.append(
                "subnet \(own) of this node's containers overlaps \(other), which the host uses itself; remove that, or choose "
                    + "another Subnet on all nodes"
            )
        }
        if let overlayProblem { problems.append("overlay: \(overlayProblem)") }
        for route in outcome.routes {
            guard let problem = route.problem else { continue }
            let owner = route.node.map { " of node \($0)" } ?? ""
            problems.append("overlay: route to \(route.destination)\(owner): \(problem)")
        }
        return problems + mismatches.map { "overlay: \($0)" }
    }

    /// All claims as they stand, and this host's routes to them.
    func overview() -> NetworkOverview {
        NetworkOverview(
            node: settings.node,
            network: settings.network,
            mode: settings.overlay,
            standing: claims.standing,
            table: SubnetTable(storedClaims),
            statuses: statuses(),
            outcome: outcome,
            foreign: foreign,
            waiting: usableSubnet == nil ? whyUnconfirmed : ""
        )
    }

    /// The subnets that the cluster's network is cut into.
    func allSubnets() -> [IPv4Subnet] { (try? settings.network.nodeSubnets()) ?? [] }

    /// The subnet of a node whose claim stands; nil for other nodes.
    func knownSubnet(of node: String) -> IPv4Subnet? {
        SubnetTable(storedClaims).standing.first { $0.node == node }?.subnet
    }

    /// This node's subnet, once containers may start on it; another node's where its claim stands.
    func subnet(of node: String) async throws -> IPv4Subnet {
        guard !node.isEmpty else { throw SubnetError(.invalidArgument, "node is empty: a subnet belongs to a node") }
        if node == settings.node { return try await confirmedSubnet() }
        if let subnet = knownSubnet(of: node) { return subnet }
        throw SubnetError(.failedPrecondition, "node \(node) has no subnet; its own daemon claims one when it joins")
    }

    /// The routes to the nodes' subnets, each by its host's address, and those that people added.
    func routes() -> [AddedRoute] {
        let statuses = statuses()
        let nodes = SubnetTable(storedClaims).standing.compactMap { claim in
            statuses[claim.node].map { AddedRoute(destination: claim.subnet, target: $0.address) }
        }
        return (nodes + addedRoutes).sorted { $0.destination < $1.destination }
    }

    /// Adds or replaces a route on all nodes.
    func addRoute(_ route: AddedRoute) async throws {
        let link =
            if let address = settings.address { try? await host.link(at: address)?.subnet } else { nil as IPv4Subnet? }
        if let reason = Self.refusal(of: route, hosts: statuses().values.map(\.address), link: link) {
            throw SubnetError(.invalidArgument, "cannot add a route to \(route.destination): \(reason)")
        }
        if let claim = SubnetTable(storedClaims).standing.first(where: { $0.subnet.overlaps(route.destination) }) {
            throw SubnetError(
                .failedPrecondition,
                "cannot add a route to \(route.destination): it overlaps subnet \(claim.subnet) of node \(claim.node); "
                    + "the daemons make the routes to nodes' subnets"
            )
        }
        try await store.write([Tables.routes.put(route, at: route.destination)])
    }

    /// Networks that no host routes elsewhere: this host, its link, groups (RFC 6890, RFC 5771).
    private static let reserved = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"].compactMap {
        IPv4Subnet($0)
    }

    /// - Parameters:
    ///   - hosts: the addresses of all nodes: a route to one would cut the nodes off from it.
    ///   - link: the network between them: packets for others there would go to the route's target.
    static func refusal(of route: AddedRoute, hosts: [IPv4Address], link: IPv4Subnet? = nil) -> String? {
        if let network = reserved.first(where: { $0.overlaps(route.destination) }) { return "it overlaps \(network)" }
        if let host = hosts.first(where: { route.destination.contains($0) }) {
            return "\(host) is the address of a node"
        }
        if let link, link.overlaps(route.destination) {
            return "it overlaps \(link), which the nodes reach without a router"
        }
        if let network = reserved.first(where: { $0.contains(route.target) }) { return "its target is in \(network)" }
        return nil
    }

    /// Removes an added route from all nodes; a missing one is fine.
    func deleteRoute(_ destination: IPv4Subnet) async throws {
        try await store.update(destination, in: Tables.routes, to: nil)
    }
}

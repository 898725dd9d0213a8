package import StellarCore
package import StellarNet
import StellarState
import StellarStore

/// Network status for health checks and the API, and user-defined routes.
extension NodeNetwork {
    package var standing: SubnetClaims.Standing { claims.standing }

    /// Returns the current network problems. It checks the link first, because users often ask just after it went down.
    package func problems() async -> [String] {
        if let address { _ = try? await checkLink(address) }
        var problems = [linkProblem].compactMap { $0 }
        switch claims.standing {
        case .unclaimed, .confirming, .held: break
        case .disputed(let subnet, let node):
            problems.append(
                "subnet \(subnet) is disputed: node \(node) has an older claim; "
                    + "node \(settings.node) will claim another subnet"
            )
        case .exhausted(let reason): problems.append(reason)
        }
        if let own = usableSubnet, let other = foreign.first(where: { $0.subnet.overlaps(own) }) {
            problems.append(
                "this node's container subnet \(own) overlaps the host network \(other); remove that network, or set "
                    + "a different Subnet on all nodes"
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

    /// Returns all subnet claims and this host's routes to them.
    package func overview() -> NetworkOverview {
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

    /// Returns the node subnets that the cluster network is divided into.
    package func allSubnets() -> [IPv4Subnet] { (try? settings.network.nodeSubnets()) ?? [] }

    /// Returns a node's subnet, or nil if the node has no undisputed claim.
    package func knownSubnet(of node: String) -> IPv4Subnet? {
        SubnetTable(storedClaims).standing.first { $0.node == node }?.subnet
    }

    /// Returns a node's subnet. For this node, it waits until the subnet is confirmed. For another node, it requires an
    /// undisputed claim.
    package func subnet(of node: String) async throws -> IPv4Subnet {
        guard !node.isEmpty else { throw StellarError(.invalidArgument, "a node name is required") }
        if node == settings.node { return try await confirmedSubnet() }
        if let subnet = knownSubnet(of: node) { return subnet }
        throw StellarError(.failedPrecondition, "node \(node) has no subnet; it claims one when it joins the cluster")
    }

    /// Returns the routes to the nodes' subnets, via each node's IP address, and the user-defined routes.
    package func routes() -> [AddedRoute] {
        let statuses = statuses()
        let nodes = SubnetTable(storedClaims).standing.compactMap { claim in
            statuses[claim.node].map { AddedRoute(destination: claim.subnet, target: $0.address) }
        }
        return (nodes + addedRoutes).sorted { $0.destination < $1.destination }
    }

    /// Adds or replaces a route on all nodes.
    package func addRoute(_ route: AddedRoute) async throws {
        let link =
            if let address { try? await host.link(at: address)?.subnet } else { nil as IPv4Subnet? }
        if let reason = Self.refusal(of: route, hosts: statuses().values.map(\.address), link: link) {
            throw StellarError(.invalidArgument, "cannot add a route to \(route.destination): \(reason)")
        }
        if let claim = SubnetTable(storedClaims).standing.first(where: { $0.subnet.overlaps(route.destination) }) {
            throw StellarError(
                .failedPrecondition,
                "cannot add a route to \(route.destination): it overlaps subnet \(claim.subnet) of node \(claim.node); "
                    + "Stellar manages the routes to node subnets"
            )
        }
        try await store.write([Tables.routes.put(route, at: route.destination)])
    }

    /// Networks that cannot be routed: "this host", loopback, link-local and multicast (RFC 6890, RFC 5771).
    private static let reserved = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"].compactMap {
        IPv4Subnet($0)
    }

    /// Returns the reason a user-defined route is not allowed, or nil if it is.
    ///
    /// - Parameters:
    ///   - hosts: The IP addresses of all nodes. A route that covers one would make that node unreachable.
    ///   - link: The network that connects the nodes. A route that overlaps it would divert local traffic.
    package static func refusal(of route: AddedRoute, hosts: [IPv4Address], link: IPv4Subnet? = nil) -> String? {
        if let network = reserved.first(where: { $0.overlaps(route.destination) }) { return "it overlaps \(network)" }
        if let host = hosts.first(where: { route.destination.contains($0) }) {
            return "\(host) is the address of a node"
        }
        if let link, link.overlaps(route.destination) {
            return "it overlaps \(link), which is directly connected to the nodes"
        }
        if let network = reserved.first(where: { $0.contains(route.target) }) { return "its target is in \(network)" }
        return nil
    }

    /// Removes a user-defined route from all nodes, if it exists.
    package func deleteRoute(_ destination: IPv4Subnet) async throws {
        try await store.update(destination, in: Tables.routes, to: nil)
    }
}

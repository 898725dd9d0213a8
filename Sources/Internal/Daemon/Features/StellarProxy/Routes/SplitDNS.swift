import StellarAPI
import StellarCore
import StellarNet
import StellarState

/// Chooses the public host names that containers resolve to their own node, because many routers lack hairpin NAT.
///
/// An endpoint alone is not enough: an app could name `api.github.com`, and receive the other apps' requests. An ACME
/// certificate or a public DNS record proves that the name leads to this cluster. A user's certificate does not, so it counts
/// only for its own app. A certificate outlives a move of its domain, so public DNS can overrule it.
struct SplitDNS {
    /// The result of looking up a host name in public DNS.
    enum Destination {
        /// The name resolves to a router in front of a node.
        case router
        /// The name resolves only to addresses outside this cluster.
        case elsewhere
    }

    private let address: IPv4Address

    /// Returns nil if containers should use public DNS: the node is not behind NAT, or visitors reach its proxy through
    /// another proxy or at other ports.
    init?(localAddresses: [String], settings: NodeProxy.Settings) {
        let addresses = localAddresses.compactMap { IPv4Address($0) }
        // The bridge's gateway would not do, because published ports are not forwarded from it.
        guard let first = addresses.first, !addresses.contains(where: { PublicIP.contains($0.description) }),
            settings.trustedProxies.isEmpty, settings.httpPort == 80, settings.httpsPort == 443
        else { return nil }
        address = first
    }

    /// The names to look up in public DNS: those with an endpoint, and those with a certificate under a wildcard.
    static func namesToResolve(in routes: ProxyRoutes, issued: [String]) -> Set<String> {
        let named = routes.holders.keys.filter { !$0.hasPrefix("*.") && !PrivateDomain.contains($0) }
        return Set(named + served(issued, in: routes))
    }

    /// Looks up where names point. A name that does not resolve keeps its `previous` result.
    static func destinations(
        of names: Set<String>,
        nodes: [NodeAddresses],
        previous: [String: Destination],
        resolve: @Sendable (String) async -> Set<String>
    ) async -> [String: Destination] {
        let known = Set(nodes.flatMap { $0.public })
        let routers = known.subtracting(nodes.flatMap { $0.local })
        guard !routers.isEmpty else { return [:] }
        // Any other address could be the router of a node that does not know its public address.
        let knowsAll = nodes.allSatisfy { node in node.public.contains { IPv4Address($0) != nil } }
        var found: [String: Destination] = [:]
        for name in names where !Task.isCancelled {
            let addresses = await resolve(name)
            if addresses.isEmpty {
                found[name] = previous[name]
            } else if !addresses.isDisjoint(with: routers) {
                found[name] = .router
            } else if knowsAll, addresses.isDisjoint(with: known) {
                found[name] = .elsewhere
            }
        }
        return found
    }

    /// - Parameter issued: The names that have a valid certificate from the ACME CA.
    func hosts(
        in routes: ProxyRoutes,
        issued: [String],
        destinations: [String: Destination]
    ) -> [String: Zone.ProxiedHost] {
        var hosts: [String: Zone.ProxiedHost] = [:]
        for (name, source) in routes.certificates where !name.hasPrefix("*.") {
            guard case .files = source, let app = routes.holders[name] else { continue }
            hosts[name] = Zone.ProxiedHost(address: address, app: app)
        }
        let certified = Self.served(issued, in: routes).filter { destinations[$0] != .elsewhere }
        let routed = routes.holders.keys.filter { destinations[$0] == .router }
        for name in certified + routed { hosts[name] = Zone.ProxiedHost(address: address) }
        return hosts
    }

    /// The `names` that an app serves over HTTPS.
    private static func served(_ names: [String], in routes: ProxyRoutes) -> [String] {
        let secure = routes.secure
        return names.filter { secure.contains($0) || secure.contains(ProxyPlace.wildcard(above: $0)) }
    }
}

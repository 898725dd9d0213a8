import StellarAPI
import StellarCore
import StellarNet
import StellarState

/// Chooses the public host names that containers resolve to their own node, because many routers lack hairpin NAT.
///
/// An endpoint alone is not enough: an app could name `api.github.com`, and receive the other apps' requests. An ACME
/// certificate or a public DNS record proves that the name leads to this cluster. A user's certificate does not, so it counts
/// only for its own app.
struct SplitDNS {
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

    /// The public host names that get no ACME certificate, so that only DNS can prove them.
    static func namesToResolve(in routes: ProxyRoutes) -> Set<String> {
        Set(routes.holders.keys).subtracting(routes.publicHosts).filter {
            !$0.hasPrefix("*.") && !PrivateDomain.contains($0)
        }
    }

    /// Returns the names that point to a router in front of a node. A name that does not resolve keeps its `previous` result.
    static func namesAtRouters(
        among names: Set<String>,
        nodes: [NodeAddresses],
        previous: Set<String>,
        resolve: @Sendable (String) async -> Set<String>
    ) async -> Set<String> {
        let routers = Set(nodes.flatMap { $0.public }).subtracting(nodes.flatMap { $0.local })
        guard !routers.isEmpty else { return [] }
        var found: Set<String> = []
        for name in names where !Task.isCancelled {
            let addresses = await resolve(name)
            let isAtRouter = addresses.isEmpty ? previous.contains(name) : !addresses.isDisjoint(with: routers)
            if isAtRouter { found.insert(name) }
        }
        return found
    }

    /// - Parameters:
    ///   - issued: The names that have a valid certificate from the ACME CA.
    ///   - atRouters: The names whose public DNS records point to a router in front of a node.
    func hosts(in routes: ProxyRoutes, issued: [String], atRouters: Set<String>) -> [String: Zone.ProxiedHost] {
        var hosts: [String: Zone.ProxiedHost] = [:]
        for (name, source) in routes.certificates where !name.hasPrefix("*.") {
            guard case .files = source, let app = routes.holders[name] else { continue }
            hosts[name] = Zone.ProxiedHost(address: address, app: app)
        }
        let secure = routes.secure
        for name in issued {
            let wildcard = "*" + String(name.drop { $0 != "." })
            if secure.contains(name) || secure.contains(wildcard) { hosts[name] = Zone.ProxiedHost(address: address) }
        }
        for name in atRouters where routes.holders[name] != nil { hosts[name] = Zone.ProxiedHost(address: address) }
        return hosts
    }
}

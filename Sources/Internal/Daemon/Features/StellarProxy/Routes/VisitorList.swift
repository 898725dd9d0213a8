import StellarCore
import StellarNet
import StellarPlanning
import StellarPlatform
import StellarState

/// Says which of a node's containers pass a private host name or an `allow` list, as a tree of files that Caddy tests.
///
///     containers/172.16.0.2            every container, by IPv4 and IPv6 address
///     peers-HASH/172.16.0.2            the containers that share a network with some services
///     private/shop.test ─▶ peers-HASH  a private host name, or `.shop.test` for its wildcard
///     private/=KEY ─▶ peers-HASH       a route with its own settings
///     allowed/=KEY ─▶ peers-HASH       a route with an `allow` list
///
/// Containers therefore come and go without a reload. A missing link admits none of them.
struct VisitorList {
    enum Entry: Hashable {
        case directory
        case file
        /// A link to a directory at the top of the tree.
        case link(String)
    }

    static let containers: String = "containers"
    static let privateNames: String = "private"
    static let allowLists: String = "allowed"

    /// The entries by path.
    private(set) var entries: [String: Entry] = [:]
    /// Whether any route tells containers from other visitors, and so needs the `ProxyDetour`.
    let needsDetour: Bool

    /// - Parameters:
    ///   - checking: The apps that have `Release.checksContainers`. The others admit the containers that they always did.
    ///   - detouredFrom: The addresses at which other nodes would see this node's containers; empty without other nodes.
    init(
        _ routes: ProxyRoutes,
        checking: Set<String>,
        containers all: [IPv4Address: NetworkAccess],
        topology: NetworkTopology,
        detouredFrom ownAddresses: [String]
    ) {
        let restricted: [ProxyPlace: ProxyRoutes.Route] = routes.routes.filter {
            !$0.value.options.allowedNetworks.isEmpty || Endpoint.mayBePrivate($0.key.host)
        }
        needsDetour = restricted.values.contains { checking.contains($0.app) }
        guard !routes.routes.isEmpty else { return }
        let containers: [IPv4Address: NetworkAccess] = all.filter { !$0.value.isOnHost }
        for name in [Self.privateNames, Self.allowLists] { entries[name] = .directory }
        addGroup(Self.containers, Array(containers.keys))
        for (place, route) in restricted {
            let group: String =
                checking.contains(route.app) ? addPeers(of: route, among: containers, topology) : Self.containers
            let allowed: [String] = route.options.allowedNetworks
            let key: String = ProxyTable.file(ofRoute: place.key)
            if allowed.isEmpty {
                entries["\(Self.privateNames)/\(key)"] = .link(group)
                if place.path.isEmpty {
                    entries["\(Self.privateNames)/\(place.host.drop { $0 == "*" })"] = .link(group)
                }
            } else if checking.contains(route.app) || needsDetour && Self.lists(anyOf: ownAddresses, in: allowed) {
                entries["\(Self.allowLists)/\(key)"] = .link(group)
            }
        }
    }

    /// Adds the containers that share a network with each of a route's services, and returns the name of their directory.
    private mutating func addPeers(
        of route: ProxyRoutes.Route,
        among containers: [IPv4Address: NetworkAccess],
        _ topology: NetworkTopology
    ) -> String {
        let networks: [Set<String>] = route.services.map { id in
            let access: NetworkAccess? = topology.apps[route.app]?[String(id.dropFirst(route.app.count + 1))]?.access
            return access.map { $0.isOnHost ? [] : $0.networks } ?? []
        }
        let text: String = networks.map { $0.sorted().joined(separator: " ") }.joined(separator: "\n")
        let name: String = "peers-" + Digest.sha256(Array(text.utf8)).suffix(16).hexadecimal
        guard entries[name] == nil else { return name }
        let peers: [IPv4Address] = containers.compactMap { address, access in
            networks.contains { $0.isDisjoint(with: access.networks) } ? nil : address
        }
        addGroup(name, peers)
        return name
    }

    private mutating func addGroup(_ name: String, _ members: [IPv4Address]) {
        entries[name] = .directory
        for source in members.flatMap(\.containerSources) { entries["\(name)/\(source)"] = .file }
    }

    private static func lists(anyOf addresses: [String], in networks: [String]) -> Bool {
        let subnets: [IPv4Subnet] = networks.compactMap { IPv4Subnet($0) ?? IPv4Subnet("\($0)/32") }
        return addresses.compactMap { IPv4Address($0) }.contains { address in subnets.contains { $0.contains(address) }
        }
    }
}

package import StellarCore
package import StellarNet
import StellarPlanning
package import StellarState
import StellarStore

/// Keeps the proxy's ``VisitorList`` up to date, and chooses the addresses of the `ProxyDetour`.
package actor ProxyVisitors: VisitorRegistry {
    /// The range of RFC 6598, in which Tailscale connects nodes that are otherwise apart.
    private static let sharedRange: IPv4Subnet? = IPv4Subnet("100.64.0.0/10")

    private let httpPort: Int
    private let httpsPort: Int
    private let store: any StoreBackend
    private var files: VisitorFiles
    /// The routes without their replicas, and what they were built from.
    private var known: (routes: ProxyRoutes, versions: [String: AppVersion], dashboardHost: String?)?

    package init(process: CaddyProcess, httpPort: Int, httpsPort: Int, store: any StoreBackend) {
        self.httpPort = httpPort
        self.httpsPort = httpsPort
        self.store = store
        files = VisitorFiles(process: process)
    }

    package func update(
        _ containers: [IPv4Address: NetworkAccess],
        topology: NetworkTopology,
        apps: AppCache
    ) throws -> ProxyDetour {
        let own: NodeAddresses? = store.addresses(of: store.node)
        let local: [String] = own?.local ?? []
        let detoured: Set<String> = proxyAddresses(isPublic: own?.public.isEmpty == false).subtracting(local)
        let list: VisitorList = VisitorList(
            routes(of: apps),
            checking: Set(apps.apps.filter { $0.value.releases.contains(where: \.checksContainers) }.keys),
            containers: containers,
            topology: topology,
            detouredFrom: detoured.isEmpty ? [] : local + (own?.public ?? [])
        )
        try files.write(list.entries)
        return ProxyDetour(addresses: list.needsDetour ? detoured : [], httpPort: httpPort, httpsPort: httpsPort)
    }

    private func routes(of apps: AppCache) -> ProxyRoutes {
        let dashboardHost: String? = store.get(.only, from: Tables.dashboardHost)
        if let known, known.versions == apps.versions, known.dashboardHost == dashboardHost { return known.routes }
        var routes: ProxyRoutes = ProxyRoutes(apps.apps.values)
        if let dashboardHost { routes.addDashboard(host: dashboardHost) }
        known = (routes, apps.versions, dashboardHost)
        return routes
    }

    /// The addresses at which this node reaches the nodes' proxies.
    private func proxyAddresses(isPublic: Bool) -> Set<String> {
        let group: String? = store.get(store.node, from: Tables.nodeGroups)?.name
        var addresses: Set<String> = []
        for row in store.rows(in: Tables.nodeAddresses) {
            // The address of a node behind another router may belong to a different machine here, such as a printer.
            let isElsewhere: Bool =
                !isPublic && row.value.public.isEmpty && store.get(row.key, from: Tables.nodeGroups)?.name != group
            addresses.formUnion(row.value.public)
            addresses.formUnion(row.value.local.filter { !isElsewhere || Self.isUnambiguous($0) })
        }
        return addresses
    }

    private static func isUnambiguous(_ address: String) -> Bool {
        IPv4Address(address).map { sharedRange?.contains($0) == true } ?? true
    }
}

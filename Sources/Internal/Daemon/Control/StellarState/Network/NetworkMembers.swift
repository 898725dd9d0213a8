package import Logging
package import StellarCore
package import StellarNet
package import StellarPlanning
import StellarStore
package import StellarSystem

/// A container that has an address. Its node publishes this before the container starts, and until the address is free.
struct NetworkMember: Sendable, Hashable, Codable {
    var app: String
    var service: String
    /// Its last known access, which applies if no app has the service: to `sctl run` of an image, or while a removed service stops.
    var access: NetworkAccess

    /// Returns the member with the networks that its service has now.
    func updated(from topology: NetworkTopology) -> NetworkMember {
        guard !access.isOnHost, let current = topology.apps[app]?[service] else { return self }
        return NetworkMember(app: app, service: service, access: topology.access(to: current.access.networks))
    }
}

extension NetworkTopology {
    package init(_ cache: AppCache) {
        self.init(revisions: cache.apps.values.map { $0.rollout?.update?.isRetired == true ? [$0.app] : $0.specs })
    }
}

/// Tells this node's proxy which containers may visit the sites that admit only some addresses.
package protocol VisitorRegistry: Sendable {
    /// - Parameter containers: This node's containers.
    /// - Returns: The firewall rules that keep them from visiting through another node.
    func update(
        _ containers: [IPv4Address: NetworkAccess],
        topology: NetworkTopology,
        apps: AppCache
    ) async throws -> ProxyDetour
}

/// Tracks which containers of the cluster are on which networks, and passes that to this node's firewall, nameserver and proxy.
package actor NetworkMembers {
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let owners: AddressOwners
    private let network: ContainerNetwork
    private let visitors: any VisitorRegistry
    private let controller: Controller
    private let lock = AsyncLock()

    /// This node's containers. They are kept here too, because the store cannot be written while the disk is full.
    private var local: [ContainerID: NetworkMember] = [:]
    /// The decoded records of all nodes, so that an update decodes only the new ones.
    private var rows: [StoreKey: Table<NestedKey<IPv4Address>, NetworkMember>.Row] = [:]
    private var appsInZone: Set<String> = []

    package init(
        cache: LiveAppCache,
        directory: ServiceDirectory,
        owners: AddressOwners,
        network: ContainerNetwork,
        visitors: any VisitorRegistry,
        clock: HostClock,
        logger: Logger
    ) {
        self.cache = cache
        self.directory = directory
        self.owners = owners
        self.network = network
        self.visitors = visitors
        controller = Controller(failure: "cannot update the containers' networks", clock: clock, logger: logger)
    }

    package nonisolated var problems: [String] { controller.problems }

    private var store: any StoreBackend { cache.store.received }

    /// Follows apps and containers until cancelled. The addresses of this node's running containers must be known.
    package func run() async {
        let tables = [
            store.changes(in: Tables.networkMembers), store.changes(in: Tables.subnets),
            store.changes(in: Tables.nodeAddresses), store.changes(in: Tables.nodeGroups),
            store.changes(in: Tables.dashboardHost),
        ]
        await controller.run(on: [cache.changes(), directory.news(), owners.changes, network.subnetChanges] + tables) {
            try await update()
            try await publish()
        }
    }

    /// Registers a container that is about to start. It must have an address.
    package func add(_ slot: Slot) {
        guard slot.service.network else { return }
        let topology = NetworkTopology(revisions: [[App(name: slot.id.app, services: [slot.service])]])
        local[slot.id] = topology.apps[slot.id.app]?[slot.service.name].map {
            NetworkMember(app: slot.id.app, service: slot.service.name, access: $0.access)
        }
        controller.wake()
    }

    /// Returns when the firewall, the zone and the proxy reflect the current apps and containers.
    ///
    /// - Throws: `StellarError` if the firewall cannot be changed. No container may start then.
    package func update() async throws {
        try await lock.withLock {
            guard let subnet = owners.subnet, subnet == network.subnet else { return }
            let apps: AppCache = cache.received
            let topology = NetworkTopology(apps)
            readRows()
            refreshLocal(from: topology)
            updateZone(from: topology)
            let claims = SubnetTable(store.subnetClaims).standing
            let remote = remoteContainers(in: claims, topology: topology).filter { !subnet.contains($0.key) }
            let own: [IPv4Address: NetworkAccess] = localByAddress.mapValues(\.access)
            try await network.firewall.confine(remote.merging(own) { _, own in own }, subnets: claims.map(\.subnet))
            try await network.firewall.setDetour(visitors.update(own, topology: topology, apps: apps))
        }
    }

    /// The services, as `app.service`, that a container on this node can connect to.
    package func reachableServices() -> Set<String> {
        let topology = NetworkTopology(cache.received)
        let clients = Set(owners.all.map { member($1, at: $0, topology: topology).access })
        var names: Set<String> = []
        for (app, services) in topology.apps {
            for (name, service) in services where clients.contains(where: { $0.canReach(service.access) }) {
                names.insert("\(app).\(name)")
            }
        }
        return names
    }

    private var localByAddress: [IPv4Address: NetworkMember] { owners.all.compactMapValues { local[$0] } }

    private func readRows() {
        let known = exchange(&rows, with: [:])
        for entry in store.entries(in: Tables.networkMembers) {
            rows[entry.key] =
                known[entry.key]?.entry.value == entry.value ? known[entry.key] : Tables.networkMembers.row(entry)
        }
    }

    /// Drops the containers that are gone, and adds those that an earlier daemon started.
    private func refreshLocal(from topology: NetworkTopology) {
        var current: [ContainerID: NetworkMember] = [:]
        for (address, id) in owners.all { current[id] = member(id, at: address, topology: topology) }
        local = current
    }

    private func member(_ id: ContainerID, at address: IPv4Address, topology: NetworkTopology) -> NetworkMember {
        (local[id] ?? recover(id, at: address, topology: topology)).updated(from: topology)
    }

    private func recover(_ id: ContainerID, at address: IPv4Address, topology: NetworkTopology) -> NetworkMember {
        // The service's name is shortened in the id of some temporary containers.
        if let stored = store.get(NestedKey(store.node, address), from: Tables.networkMembers), stored.app == id.app,
            stored.service.hasPrefix(id.service)
        {
            return stored
        }
        let access = topology.apps[id.app]?[id.service]?.access ?? topology.access(to: [])
        return NetworkMember(app: id.app, service: id.service, access: access)
    }

    private func remoteContainers(in claims: [SubnetClaim], topology: NetworkTopology) -> [IPv4Address: NetworkAccess] {
        var containers: [IPv4Address: NetworkAccess] = [:]
        // A replica's status can arrive before its record, and service addresses lead to it from then on.
        for (name, replicas) in directory.reachable() {
            let parts = name.split(separator: ".").map(String.init)
            for replica in replicas { containers[replica.address] = topology.apps[parts[0]]?[parts[1]]?.access }
        }
        let subnets = Dictionary(claims.map { ($0.node, $0.subnet) }) { first, _ in first }
        for row in rows.values where subnets[row.key.parent]?.contains(row.key.child) == true {
            containers[row.key.child] = row.value.updated(from: topology).access
        }
        return containers
    }

    private func updateZone(from topology: NetworkTopology) {
        for app in exchange(&appsInZone, with: Set(topology.apps.keys)).union(topology.apps.keys) {
            directory.zone.apply(.networks(topology.apps[app] ?? [:], app: app))
        }
        directory.zone.apply(.clients(localByAddress.mapValues { ZoneClient(app: $0.app, access: $0.access) }))
    }

    /// Writes this node's containers to the store. A write that a crash loses is repeated at the next start.
    private func publish() async throws {
        guard let subnet = owners.subnet, subnet == network.subnet else { return }
        let node = store.node
        let wanted = localByAddress
        let stored = rows.values.filter { $0.key.parent == node }.reduce(into: [:]) { $0[$1.key.child] = $1.value }
        let changes = Set(wanted.keys).union(stored.keys).filter { wanted[$0] != stored[$0] }.map {
            Tables.networkMembers.put(wanted[$0], at: NestedKey(node, $0))
        }
        if !changes.isEmpty { try await store.write(changes, durability: .lazy) }
    }
}

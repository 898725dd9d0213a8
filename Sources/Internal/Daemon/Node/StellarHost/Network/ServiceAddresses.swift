package import Logging
import StellarCore
package import StellarNet
import StellarPlanning
package import StellarState
import StellarStore
package import StellarSystem

/// Gives a service a stable address from this node's subnet, forwards it to the serving replicas, and puts it into DNS.
///
/// Each node does this on its own, so no agreement is needed. The addresses keep working while the daemon is down.
///
/// A service gets its address once a container on this node can reach it, so that other deploys do not change this node's
/// firewall. It then keeps the address until it is removed, because a client may have cached it.
package actor ServiceAddresses {
    /// Decides who may use the addresses and their names.
    package nonisolated let members: NetworkMembers
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let allocator: IPAllocator
    private let network: ContainerNetwork
    private let nameserver: NodeNameserver
    private let controller: Controller
    private let clock: HostClock
    private let logger: Logger
    private let turn = AsyncLock()

    private var plan = ServiceAddressPlan()
    /// The forwards in the firewall; nil if they are unknown.
    private var forwarded: [ServiceForward]?
    /// The addresses in DNS, by `app.service`.
    private var named: [String: IPv4Address] = [:]
    /// The number of services that got no address.
    private var shortage = 0

    package init(
        cache: LiveAppCache,
        directory: ServiceDirectory,
        allocator: IPAllocator,
        network: ContainerNetwork,
        nameserver: NodeNameserver,
        visitors: any VisitorRegistry,
        clock: HostClock,
        logger: Logger
    ) {
        self.cache = cache
        self.directory = directory
        self.allocator = allocator
        self.network = network
        self.nameserver = nameserver
        self.clock = clock
        self.logger = logger
        members = NetworkMembers(
            cache: cache,
            directory: directory,
            owners: allocator.owners,
            network: network,
            visitors: visitors,
            clock: clock,
            logger: logger
        )
        controller = Controller(failure: "cannot update service addresses", clock: clock, logger: logger)
    }

    package nonisolated var problems: [String] { controller.problems + members.problems }

    /// Follows apps and replicas until cancelled. The directory must already have the replicas that are known at startup.
    package func run() async {
        async let _ = members.run()
        await controller.run(on: [cache.changes(), directory.news(), allocator.subnetChanges]) {
            try await turn.withLock { try await self.updateInTurn() }
        }
    }

    /// Returns when the firewall and DNS reflect the current apps and replicas. After an error, ``run()`` retries.
    package func update() async throws {
        do {
            try await turn.withLock { try await self.updateInTurn() }
        } catch {
            controller.wake()
            throw error
        }
    }

    private func updateInTurn() async throws {
        let containers = localContainers()
        directory.zone.apply(.resolvers(resolvers(of: containers)))
        let reachable = await members.reachableServices()
        let used = reachable.union(await allocator.assignedServices)
        let services = allServices().filter { used.contains($0.name) }
        guard let addresses = await allocator.assign(services: services.map(\.name)) else { return }
        report(shortage: services.count - addresses.count)
        // A zone without the networks would show every name to every container. `members` reports its own errors.
        if forwarded == nil { try? await members.update() }
        // DNS changes last, so that no client gets an address before it has rules. It changes even if the firewall fails.
        var failure: (any Error)?
        let onHost = containers.filter { $0.value.networkMode == .host }.keys.sorted()
        do { try await forward(addresses, of: services, hostContainers: onHost) } catch { failure = error }
        publish(addresses)
        await nameserver.publishZone()
        if let failure { throw failure }
    }

    private func forward(
        _ addresses: [String: IPv4Address],
        of services: [(name: String, isStopped: Bool)],
        hostContainers: [IPv4Address]
    ) async throws {
        let reachable = directory.reachable()
        var entries: [String: ServiceAddressPlan.Entry] = [:]
        for (name, isStopped) in services {
            guard let address = addresses[name] else { continue }
            let replicas = reachable[name]?.nearest ?? []
            entries[name] = .init(
                address: address,
                targets: replicas.map(\.address),
                isStopped: isStopped,
                isStarting: replicas.allSatisfy(\.isStarting)
            )
        }
        let (planned, next) = plan.update(entries, now: clock.now)
        let forwards = planned + hostContainers.map(ServiceForward.hostContainer(at:))
        if let next { controller.wake(at: next) }
        guard forwards != forwarded else { return }
        forwarded = nil
        try await network.firewall.forward(forwards)
        forwarded = forwards
    }

    /// This node's containers on the host network.
    func hostContainers() -> [(id: ContainerID, service: Service)] {
        let owners = allocator.owners.all
        return localContainers().filter { $0.value.networkMode == .host }.compactMap { address, service in
            owners[address].map { ($0, service) }
        }
    }

    /// The service of each of this node's containers, by the container's address.
    private func localContainers() -> [IPv4Address: Service] {
        let apps = cache.received.apps
        return allocator.owners.all.compactMapValues { apps[$0.app]?.replica($0)?.declared }
    }

    /// The `dns` and `dns_search` settings of the containers that have any.
    private func resolvers(of containers: [IPv4Address: Service]) -> [IPv4Address: ClientResolution] {
        let owners: [IPv4Address: ContainerID] = allocator.owners.all
        // Both addresses mean the nameserver itself.
        let itself: [String?] = ["127.0.0.11", network.subnet?.gateway?.description]
        var resolvers: [IPv4Address: ClientResolution] = [:]
        for (address, service) in containers where !service.dnsServers.isEmpty || !service.dnsSearchDomains.isEmpty {
            guard let owner = owners[address] else { continue }
            resolvers[address] = ClientResolution(
                servers: service.dnsServers.filter { !itself.contains($0) },
                domains: service.dnsSearchDomains,
                namespace: service.networkMode == .host ? nil : network.namespacePath(owner.description)
            )
        }
        return resolvers
    }

    /// The services that can have an address. Apps that have a container on this node are listed first.
    private func allServices() -> [(name: String, isStopped: Bool)] {
        let local = Set(allocator.owners.all.values.map(\.app))
        let apps = cache.received.apps.sorted { $0.key < $1.key }
        var seen: Set<String> = []
        var services: [(name: String, isStopped: Bool)] = []
        for (app, desired) in apps.filter({ local.contains($0.key) }) + apps.filter({ !local.contains($0.key) }) {
            for service in desired.specs.flatMap(\.services) where service.network && service.job == nil {
                let name = "\(app).\(service.name)"
                if seen.insert(name).inserted { services.append((name, service.replicas == 0)) }
            }
        }
        // A removed service keeps its address while it runs, because its dependents may still be saving their work.
        let leaving = named.keys.filter { !seen.contains($0) }.sorted()
        let running = directory.reachable(leaving)
        return services + leaving.filter { running[$0] != nil }.map { ($0, true) }
    }

    private func publish(_ addresses: [String: IPv4Address]) {
        for service in Set(named.keys).union(addresses.keys) where named[service] != addresses[service] {
            let name = "\(service).\(ContainerID.domain)"
            let records = addresses[service].map { [Record(type: .a, name: name, value: $0.description)] }
            directory.zone.apply(.records(records ?? [], of: .service(name)))
        }
        named = addresses
    }

    private func report(shortage: Int) {
        guard exchange(&self.shortage, with: shortage) < shortage else { return }
        logger.warning(
            "no free service address; some services resolve to their replicas instead. Configure a larger Subnet",
            metadata: ["services": "\(shortage)"]
        )
    }
}

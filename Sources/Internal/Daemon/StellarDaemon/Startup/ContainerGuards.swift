import ServiceLifecycle
import StellarAgent
import StellarCore
import StellarHost
import StellarNet
import StellarPeers
import StellarPlanning
import StellarRuntime
import StellarState
import StellarSystem

/// Sets up the `api`, `networks`, `userns` and `secrets` settings of services before their processes start, and maintains them.
struct ContainerGuards: ServiceLifecycle.Service, SandboxBackend {
    /// How often to repair sockets and ports even if nothing has changed.
    private static let period = Duration.seconds(15)

    let sockets: AppSockets
    private let members: NetworkMembers
    private let hostPorts: HostServicePorts
    private let secrets: HostSecrets
    private let network: ContainerNetwork
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let socketUpdates: Controller

    init(_ context: DaemonContext, _ disk: StoreArea, _ network: ContainerNetwork, traffic: NodeTraffic) {
        self.network = network
        cache = traffic.cache
        directory = disk.directory
        sockets = AppSockets(stateDirectory: context.configuration.stateDirectory, cache: cache)
        members = traffic.services.members
        hostPorts = HostServicePorts(
            services: traffic.services,
            network: network,
            namespace: context.configuration.namespace,
            controller: context.controller(
                failure: "cannot open the ports of host-network services",
                interval: Self.period,
                area: "network"
            ),
            clock: context.clock
        )
        secrets = HostSecrets(containers: context.containerSecrets, store: disk.store, clock: context.clock)
        socketUpdates = context.controller(
            failure: "cannot serve the API to containers",
            interval: Self.period,
            area: "access"
        )
        context.resources.add { [sockets] in await sockets.close() }
    }

    /// - Throws: An error if the replica would be less protected than its service specifies. It then does not start.
    func prepareSandbox(for slot: Slot) async throws {
        try await secrets.prepare(slot)
        if let socket = AppSocket(slot) { try await sockets.open(socket) }
        if slot.service.userNamespace == .auto {
            try await network.makeNamespace("\(slot.id)", users: UserMapping(container: "\(slot.id)").line)
        }
        if slot.service.networkMode == .host { try await network.bindHostNamespace(for: "\(slot.id)") }
        await members.add(slot)
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            async let _ = hostPorts.run(on: [cache.changes(), directory.news()])
            await socketUpdates.run(on: [cache.changes(), directory.news()]) { try await sockets.update() }
        }
    }
}

extension DaemonContext {
    var containerSecrets: ContainerSecrets {
        ContainerSecrets(stateDirectory: configuration.stateDirectory, dataDirectory: configuration.dataDirectory)
    }
}

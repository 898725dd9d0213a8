import ServiceLifecycle
import StellarAgent
import StellarCore
import StellarNet
import StellarRuntime
import StellarState

/// Sets up the `api`, `isolated`, `userns` and `secrets` settings of services before their processes start, and maintains them.
struct ContainerGuards: ServiceLifecycle.Service, SandboxPort {
    /// How often to repair sockets and firewall rules even if nothing has changed.
    private static let period = Duration.seconds(15)

    let sockets: AppSockets
    private let isolation: Isolation
    private let secrets: HostSecrets
    private let network: ContainerNetwork
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let socketUpdates: Controller
    private let firewallUpdates: Controller

    init(_ context: DaemonContext, _ disk: StoreArea, _ network: ContainerNetwork, _ cache: LiveAppCache) {
        (self.network, self.cache, directory) = (network, cache, disk.directory)
        sockets = AppSockets(stateDirectory: context.configuration.stateDirectory, cache: cache)
        isolation = Isolation(network: network, cache: cache, directory: directory, owners: disk.addresses.owners)
        secrets = HostSecrets(containers: context.containerSecrets, store: disk.store, clock: context.clock)
        socketUpdates = context.controller(
            failure: "cannot serve the API to containers",
            interval: Self.period,
            area: "access"
        )
        firewallUpdates = context.controller(
            failure: "cannot update the firewall of a container",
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
        try await isolation.prepare(slot)
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            async let sockets: Void = socketUpdates.run(on: [cache.changes(), directory.news()]) {
                try await self.sockets.update()
            }
            await firewallUpdates.run(on: [cache.changes(), directory.news()]) { try await isolation.update() }
            await sockets
        }
    }
}

extension DaemonContext {
    var containerSecrets: ContainerSecrets {
        ContainerSecrets(stateDirectory: configuration.stateDirectory, dataDirectory: configuration.dataDirectory)
    }
}

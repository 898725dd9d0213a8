import Logging
import StellarAgent
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem
import StellarVolumes

/// Sets up the containerd client and the control plane that manages this node's containers.
struct RuntimeArea: Sendable {
    var runtime: ContainerRuntime
    var port: ContainerdBackend
    var controlPlane: ControlPlane
    var volumes: HostVolumes
    var guards: ContainerGuards
    var images: ImageKeeper

    var reconciler: Reconciler { controlPlane.agent }

    static func make(
        _ context: DaemonContext,
        _ disk: StoreArea,
        _ network: NetworkArea,
        gossip: NodeGossip,
        traffic: NodeTraffic,
        leases: Leases
    ) -> RuntimeArea {
        let configuration = context.configuration
        let runtime = runtime(context)
        let volumes = volumes(context, runtime: runtime, cluster: traffic.cluster)
        let images = images(context, runtime: runtime, traffic: traffic)
        let port = port(context, images: images, store: disk.store)
        let guards = ContainerGuards(context, disk, network.network, traffic: traffic)
        let runner = runner(
            configuration,
            port,
            network,
            guards,
            services: traffic.services,
            freezer: context.freezer
        )
        let plane = controlPlane(
            context,
            disk,
            network,
            runner,
            volumes: volumes,
            gossip: gossip,
            traffic: traffic,
            leases: leases
        )
        registerProblems(of: plane, in: context)
        return RuntimeArea(
            runtime: runtime,
            port: port,
            controlPlane: plane,
            volumes: volumes,
            guards: guards,
            images: images
        )
    }

    private static func runtime(_ context: DaemonContext) -> ContainerRuntime {
        let runtime = ContainerRuntime(
            address: context.configuration.containerdAddress,
            namespace: context.configuration.namespace,
            host: .current(),
            secrets: context.containerSecrets,
            volumes: VolumeFolders(directory: context.volumesDirectory),
            logger: context.logger("runtime")
        )
        context.resources.add { await runtime.close() }
        return runtime
    }

    private static func registerProblems(of plane: ControlPlane, in context: DaemonContext) {
        let reconciler = plane.agent
        context.problems.register(.node) { await reconciler.volumes.problems + plane.orchestrator.problems }
        context.problems.register(.node) { [helpers = context.helperPrograms] in [helpers.problem].compactMap { $0 } }
        context.problems.register(.node) {
            await [reconciler.problem].compactMap { $0 } + reconciler.unhealthy + reconciler.hostPathProblems
        }
    }

    private static func images(_ context: DaemonContext, runtime: ContainerRuntime, traffic: NodeTraffic) -> ImageKeeper
    {
        var registry = RegistryOptions()
        registry.containerNetwork = IPv4Subnet(context.configuration.subnet)
        // The service cannot write to /root.
        registry.helperHome = "\(context.configuration.dataDirectory)/home"
        try? Disk.makeDirectory(registry.helperHome ?? "", mode: 0o700)
        if !context.configuration.registryHostsDirectories.isEmpty {
            registry.hostsDirectories = context.configuration.registryHostsDirectories
        }
        let exchange = ImageExchange(
            cluster: traffic.cluster,
            runtime: runtime,
            cache: traffic.cache,
            registry: registry,
            deltas: LayerDeltas(runtime: runtime, directory: "\(context.configuration.dataDirectory)/layers")
        )
        let keeper = ImageKeeper(exchange: exchange, reserve: context.reserve, logger: context.logger("images"))
        context.problems.register(.node) { keeper.problems }
        return keeper
    }

    private static func volumes(
        _ context: DaemonContext,
        runtime: ContainerRuntime,
        cluster: ClusterOperations
    ) -> HostVolumes {
        HostVolumes(
            directory: context.volumesDirectory,
            containers: runtime,
            freezer: context.freezer,
            receivers: cluster,
            logger: context.logger("volumes")
        )
    }

    private static func runner(
        _ configuration: DaemonConfiguration,
        _ port: ContainerdBackend,
        _ network: NetworkArea,
        _ guards: ContainerGuards,
        services: ServiceAddresses,
        freezer: ContainerFreezer
    ) -> SlotRunner {
        SlotRunner(
            runtime: port,
            network: HostNetwork(
                network: network.network,
                nodeNetwork: network.nodeNetwork,
                services: services
            ),
            files: network.files,
            processes: HostProcesses(namespace: configuration.namespace),
            probes: HostProbes(
                runtime: port.runtime,
                freezer: freezer,
                store: port.store,
                proxyPort: configuration.proxyHTTPPort
            ),
            sandbox: guards
        )
    }

    private static func port(
        _ context: DaemonContext,
        images: ImageKeeper,
        store: ReplicatedStore
    ) -> ContainerdBackend {
        let configuration = context.configuration
        return ContainerdBackend(
            runtime: images.exchange.runtime,
            pulls: images,
            allowedRuntimes: configuration.allowedRuntimes,
            policy: context.privilegePolicy,
            stateDirectory: configuration.stateDirectory,
            helpers: context.helperPrograms,
            reserve: context.reserve,
            store: store,
            clock: context.clock
        )
    }

    private static func controlPlane(
        _ context: DaemonContext,
        _ disk: StoreArea,
        _ network: NetworkArea,
        _ runner: SlotRunner,
        volumes: HostVolumes,
        gossip: NodeGossip,
        traffic: NodeTraffic,
        leases: Leases
    ) -> ControlPlane {
        ControlPlane(
            node: context.node,
            database: disk.database,
            cache: traffic.cache,
            addresses: disk.addresses,
            directory: disk.directory,
            runner: runner,
            leases: leases,
            volumes: volumes,
            policy: context.privilegePolicy,
            cluster: AgentCluster(gossip: gossip, store: disk.store, replicaDrain: traffic.replicaDrain),
            environment: ClusterEnvironment(
                cluster: traffic.cluster,
                network: network.nodeNetwork,
                proxy: traffic.proxy,
                routes: traffic.routeConfirmation,
                urls: URLCheck(proxy: traffic.proxy, cluster: traffic.cluster),
                hostPaths: network.files.hostPaths,
                namespace: context.configuration.namespace,
                portHolder: network.portHolder
            ),
            events: EventLog(HostFiles(dataDirectory: context.configuration.dataDirectory).events),
            random: .system,
            clock: context.clock,
            logger: context.logger
        )
    }
}

/// Connects the agent to gossip and the proxies.
private struct AgentCluster: ClusterBackend {
    var gossip: NodeGossip
    var store: ReplicatedStore
    var replicaDrain: ReplicaDrain

    func awaitsOthers() async -> Bool {
        guard await gossip.expectsOthers() else { return false }
        let isAlone = await !gossip.members().contains { !$0.isSelf && $0.state == .alive }
        return isAlone || !store.hasSynced
    }

    func drain(_ id: ContainerID, replica: Replica) async { await replicaDrain.drain(id, replica: replica) }
    func announce(isUnfit: Bool) async { await gossip.announce { $0.isUnfit = isUnfit } }
    func announce(statusFault: StatusFault?) async { await gossip.announce { $0.statusFault = statusFault } }
}

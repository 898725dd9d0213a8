import Logging
import StellarAgent
import StellarCore
import StellarRuntime
import StellarState
import StellarStore

/// The containers of this node: containerd, and the control plane that acts on it.
struct RuntimeArea: Sendable {
    var runtime: ContainerRuntime
    var port: ContainerdPort
    var controlPlane: ControlPlane
    var volumes: HostVolumes
    var guards: ContainerGuards

    var reconciler: Reconciler { controlPlane.agent }

    static func make(
        _ context: DaemonContext,
        _ disk: StoreArea,
        _ network: NetworkArea,
        gossip: NodeGossip,
        traffic: NodeTraffic,
        leases: Leases
    ) -> RuntimeArea {
        let (configuration, cache) = (context.configuration, traffic.cache)
        let runtime = ContainerRuntime(
            address: configuration.containerdAddress,
            namespace: configuration.namespace,
            logger: context.logger("runtime")
        )
        context.resources.add { await runtime.close() }
        let volumes = HostVolumes(
            directory: "\(configuration.dataDirectory)/volumes",
            node: context.node.id,
            cache: cache,
            policy: context.privilegePolicy,
            containers: { try await runtime.containers(filters: []) },
            clock: context.clock,
            logger: context.logger("volumes")
        )
        context.problems.register(.node) { volumes.problems }
        let port = port(configuration, runtime, volumes)
        let guards = ContainerGuards(context, disk, network.network, cache)
        let runner = runner(configuration, port, network, guards)
        let plane = controlPlane(context, disk, network, runner, gossip: gossip, traffic: traffic, leases: leases)
        let reconciler = plane.agent
        context.problems.register(.node) { [LogProgram.problem].compactMap { $0 } }
        context.problems.register(.node) {
            await [reconciler.problem].compactMap { $0 } + reconciler.unhealthy
        }
        return RuntimeArea(runtime: runtime, port: port, controlPlane: plane, volumes: volumes, guards: guards)
    }

    private static func runner(
        _ configuration: DaemonConfiguration,
        _ port: ContainerdPort,
        _ network: NetworkArea,
        _ guards: ContainerGuards
    ) -> SlotRunner {
        SlotRunner(
            runtime: port,
            network: HostNetwork(network: network.network, nodeNetwork: network.nodeNetwork),
            files: network.files,
            processes: HostProcesses(namespace: configuration.namespace),
            probes: HostProbes(runtime: port.runtime),
            puller: ImagePuller(runtime: port),
            sandbox: guards
        )
    }

    private static func port(
        _ configuration: DaemonConfiguration,
        _ runtime: ContainerRuntime,
        _ volumes: HostVolumes
    ) -> ContainerdPort {
        var pullOptions = PullOptions()
        if !configuration.registryHostsDirectories.isEmpty {
            pullOptions.registry.hostsDirectories = configuration.registryHostsDirectories
        }
        return ContainerdPort(
            runtime: runtime,
            pullOptions: pullOptions,
            allowedRuntimes: configuration.allowedRuntimes,
            policy: volumes.policy,
            stateDirectory: configuration.stateDirectory,
            volumes: volumes.folders.directory,
            usingVolumes: { try await volumes.using($0, $1) }
        )
    }

    private static func controlPlane(
        _ context: DaemonContext,
        _ disk: StoreArea,
        _ network: NetworkArea,
        _ runner: SlotRunner,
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
            cluster: AgentCluster(gossip: gossip, store: disk.store, replicaDrain: traffic.replicaDrain),
            environment: ClusterEnvironment(
                cluster: traffic.cluster,
                network: network.nodeNetwork,
                proxy: traffic.proxy,
                portHolder: network.portHolder
            ),
            events: EventLog(HostFiles(dataDirectory: context.configuration.dataDirectory).events),
            clock: context.clock,
            logger: context.logger
        )
    }
}

/// Connects the agent to gossip and the proxies.
private struct AgentCluster: ClusterPort {
    var gossip: NodeGossip
    var store: ReplicatedStore
    var replicaDrain: ReplicaDrain

    func awaitsOthers() async -> Bool {
        guard await !gossip.peers().isEmpty else { return false }
        let isAlone = await !gossip.members().contains { !$0.isSelf && $0.state == .alive }
        return isAlone || !store.hasSynced
    }

    func drain(_ id: ContainerID, replica: Replica) async { await replicaDrain.drain(id, replica: replica) }
    func announce(isUnfit: Bool) async { await gossip.announce(isUnfit: isUnfit) }
}

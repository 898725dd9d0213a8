import StellarAPI
import StellarAgent
import StellarCore
import StellarDaemon
import StellarNet
import StellarOrchestrator
import StellarPlanning
import StellarProxy
import StellarState
import StellarStore
import StellarSystem

/// The cluster as one simulated daemon sees it.
struct SimulatedEnvironment: Sendable {
    let life: SimulatedLife
    let cluster: ClusterSimulation

    func nodes() -> [NodeView] {
        let views = cluster.views(of: life.index)
        return life.daemon?.store.labeled(views) ?? views
    }

    /// Calls the nodes in parallel, and returns the results of those that respond within `limit`, by node id.
    ///
    /// `body` receives the environment and the daemon of the called node. A call to this node is direct.
    func call<Value: Sendable>(
        _ nodes: [NodeView],
        limit: Duration,
        _ body: @escaping @Sendable (SimulatedEnvironment, SimulatedDaemon) async -> Value
    ) async -> [String: Value] {
        await withTaskGroup(of: (String, Value?).self) { group in
            for node in nodes {
                group.addTask {
                    if node.isSelf, let daemon = life.daemon { return (node.id, await body(self, daemon)) }
                    let index = cluster.index(of: node.id)
                    let result = try? await cluster.call(index, from: life, limit: limit) { daemon in
                        guard let peer = cluster.lives[index] else { throw CancellationError() }
                        return await body(SimulatedEnvironment(life: peer, cluster: cluster), daemon)
                    }
                    return (node.id, result)
                }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
    }
}

extension SimulatedEnvironment: OrchestratorEnvironment {
    var proxyPorts: [UInt16] { [80, 443] }

    func nodeChanges() -> any AsyncSequence & Sendable { life.nodeChanges.stream }

    func agent(of node: NodeView) -> any AppNode {
        SimulatedRemoteNode(life: life, index: cluster.index(of: node.id), cluster: cluster)
    }

    /// A simulated node never loses its own link. Partitions happen elsewhere in the network.
    func isCutOff() -> Bool { false }

    /// Accepts all settings, because only Caddy can validate its configuration.
    func checkProxySettings(of app: App) {}

    /// A process with the argument `http-500` answers with that status.
    func httpStatus(of endpoint: Endpoint, at address: IPv4Address, within timeout: Duration) -> Int? {
        let containers = cluster.hosts.flatMap { host in
            host.attached.filter { $0.value == address }.compactMap { host.containers[$0.key] }
        }
        return containers.first(where: \.isRunning).map { $0.service.process.args.contains("http-500") ? 500 : 200 }
    }

    /// Every port is open, except 1. A process with the argument `closes-ports` closes those of all containers on its host.
    func canConnect(to port: UInt16, at address: IPv4Address, within timeout: Duration) -> Bool {
        let hosts = cluster.hosts.filter { $0.attached.values.contains(address) }
        let running = hosts.flatMap(\.containers.values).filter(\.isRunning)
        let isStarting = hosts.contains { host in
            host.starts.contains {
                host.attached["\($0.id)"] == address && host.isStarting($0.id, prefix: "listens-in=")
            }
        }
        return port != 1 && !isStarting && !running.contains { $0.service.process.args.contains("closes-ports") }
    }

    /// There is no firewall to update, so a node confirms by responding.
    func confirmRoutes(of desired: DesiredApp, on nodes: [NodeView]) async -> [String: StellarError] {
        let peers = nodes.filter(\.isReachable)
        let silent = Set(peers.map(\.id)).subtracting(await responding(peers, limit: PeerTimeout.quick))
        return Dictionary(uniqueKeysWithValues: silent.map { ($0, StellarError(.unavailable, "no response")) })
    }

    /// There is no proxy, so any running replica of a service answers for it.
    func checkURLs(of desired: DesiredApp) -> [URLReport] {
        desired.app.services.compactMap { service in
            let name = "\(desired.app.name).\(service.name)"
            let replicas = cluster.hosts.flatMap(\.attached).filter { $0.key.hasPrefix("\(name).") }.compactMap(\.value)
            guard let endpoint = service.endpoints.first, let host = endpoint.host,
                let status = replicas.compactMap({ httpStatus(of: endpoint, at: $0, within: .zero) }).min()
            else { return nil }
            var report = URLReport(
                service: name,
                host: host,
                url: "http://\(host)",
                response: .status(status)
            )
            report.wasFailing = desired.failingRoutes.contains(host)
            return report
        }
    }

    func firewalled(_ ports: [PublishedPort], on nodes: Set<String>) -> [String: Set<String>] { [:] }

    func findHostPaths(_ paths: [String]) -> [String: HostPathContents] { [:] }

    /// Every process uses 64 MiB of its node's capacity.
    func memory(of replicas: [ContainerID], on nodes: [NodeView]) async -> [String: NodeMemory] {
        await call(nodes, limit: PeerTimeout.quick) { peer, daemon in
            let size: UInt64 = 64 << 20
            let host: SimulatedHost = peer.cluster.hosts[peer.life.index]
            host.memoryRequests.append(peer.cluster.time)
            let running: Set<String> = Set(host.running)
            let total: UInt64 = (daemon.reconciler.node.capacity ?? SimulatedDaemon.largeMachine).memory
            var memory: NodeMemory = NodeMemory(available: total - min(total, size * UInt64(running.count)))
            for id in replicas where running.contains(id.description) { memory.replicas[id] = size }
            return memory
        }
    }

    func conflicts(with ports: [PublishedPort], on names: Set<String>) async -> [PortConflict] {
        let nodes = nodes().filter { $0.isAvailable && names.contains($0.id) }
        let conflicts = await call(nodes, limit: PeerTimeout.quick) { peer, _ in peer.conflicts(with: ports) }
        return nodes.flatMap { conflicts[$0.id] ?? [] }
    }

    private func conflicts(with ports: [PublishedPort]) -> [PortConflict] {
        let listeners = cluster.hosts[life.index].listeners
        return ports.compactMap { port in
            guard let process = port.ports.compactMap({ listeners[$0] }).first else { return nil }
            return PortConflict(node: cluster.node(life.index).id, port: port.description, process: process)
        }
    }
}

extension SimulatedEnvironment: DrainEnvironment {
    fileprivate func replicaDrain(of daemon: SimulatedDaemon) -> ReplicaDrain {
        ReplicaDrain(
            node: cluster.node(life.index).id,
            cache: daemon.apps.context.cache,
            directory: daemon.directory,
            environment: self,
            clock: cluster.clock(of: life)
        )
    }

    func responding(_ nodes: [NodeView], limit: Duration) async -> Set<String> {
        Set(await call(nodes, limit: limit) { _, _ in true }.keys)
    }

    func send(_ request: PeerNodeDrainRequest, to nodes: [NodeView], limit: Duration) async {
        _ = await call(nodes, limit: limit) { peer, daemon in await peer.replicaDrain(of: daemon).handle(request) }
    }

    /// There is no proxy, so the host says how long its requests take.
    func finishRequests(to targets: Set<ProxyTarget>, within timeout: Duration) async {
        guard !targets.isEmpty else { return }
        try? await cluster.clock(of: life).sleep(for: min(cluster.hosts[life.index].requestDuration, timeout))
    }

    func mayHaveClients(ofProcess pid: UInt32) async -> Bool { cluster.time < cluster.hosts[life.index].clientsLeaveAt }
}

/// Connects the agent of a simulated daemon to the cluster.
struct SimulatedClusterBackend: ClusterBackend {
    let environment: SimulatedEnvironment
    let store: any StoreBackend

    func awaitsOthers() -> Bool {
        let isAlone = !environment.nodes().contains { !$0.isSelf && $0.status == .alive }
        return isAlone || !store.hasSynced
    }

    func drain(_ id: ContainerID, replica: Replica) async {
        guard let daemon = environment.life.daemon else { return }
        await environment.replicaDrain(of: daemon).drain(id, replica: replica)
    }

    /// The simulator does not monitor the health of its hosts.
    func announce(isUnfit: Bool) {}
    func announce(statusFault: StatusFault?) {}
}

import StellarAPI
import StellarCore
import StellarHost
import StellarNet
import StellarPeers
import StellarProxy
import StellarState
import StellarSystem

/// The parts of the daemon that route traffic to replicas: the proxy, the published ports and the service addresses.
struct NodeTraffic: DrainEnvironment {
    var cluster: ClusterOperations
    var cache: LiveAppCache
    var directory: ServiceDirectory
    var proxy: NodeProxy
    var ports: NodePorts
    var services: ServiceAddresses
    var clock: HostClock

    var replicaDrain: ReplicaDrain {
        ReplicaDrain(node: cluster.own.id, cache: cache, directory: directory, environment: self, clock: clock)
    }

    var routeConfirmation: RouteConfirmation {
        RouteConfirmation(
            cluster: cluster,
            cache: cache,
            directory: directory,
            ports: ports,
            addresses: services,
            proxy: proxy
        )
    }

    func nodes() async -> [NodeView] { await cluster.nodes() }

    func responding(_ nodes: [NodeView], limit: Duration) async -> Set<String> {
        await cluster.clients.responding(nodes, limit: limit)
    }

    func send(_ request: PeerNodeDrainRequest, to nodes: [NodeView], limit: Duration) async {
        _ = await cluster.clients.call(nodes, limit: limit) { try await $0.peerNode.drain(request) }
    }

    func finishRequests(to targets: Set<ProxyTarget>, within timeout: Duration) async {
        await ports.update()
        // The replica stops either way. A rollout has confirmed the routes to its successor before.
        try? await services.update()
        await proxy.drained(targets, within: timeout)
    }

    func mayHaveClients(ofProcess pid: UInt32) async -> Bool {
        (try? await blocking { SocketTable.mayHaveClients(ofProcess: pid) }) ?? true
    }
}

import StellarAPI
import StellarCore
import StellarNet
import StellarState
import StellarSystem
import SwiftProtobuf

/// Takes a replica out of the names, proxies and published ports of all nodes, before it stops.
struct ReplicaDrain: Sendable {
    var cluster: ClusterOperations
    var cache: LiveAppCache
    var directory: ServiceDirectory
    var proxy: NodeProxy
    var ports: NodePorts

    /// What a node needs beyond the time that requests may take.
    private static let margin = Duration.seconds(1)
    /// One that does not respond at all delays a command for no longer.
    private static let responseLimit = Duration.seconds(3)
    /// A daemon that was away for less may be back before gossip says so, and its proxy went on all the time.
    private static let recently = Duration.seconds(60)
    /// Its port refuses at once where only the daemon is gone.
    private static let quickLimit = Duration.milliseconds(500)

    /// For a client that has just resolved the name of the service, to connect and have its response. Proxies wait as long.
    private static let nameGrace = Duration.milliseconds(250)

    /// Returns when no node leads anyone to the replica, and no proxy has requests of it under way, or after the limit.
    func callAsFunction(_ id: ContainerID, _ replica: Replica) async {
        let served = replica.endpoints.filter { $0.protocol == Endpoint.Kind.http.rawValue }.map(\.port)
        let targets = Set(served.map { ProxyTarget(address: replica.address, port: $0) })
        let request = PeerNodeDrainRequest.with { message in
            (message.node, message.slot, message.pid) = (cluster.own.id, id.description, replica.pid)
            message.timeoutMilliseconds = UInt32(replica.drainTimeout / .milliseconds(1))
            message.addresses = targets.sorted().map(\.description)
        }
        var all = cluster
        all.limit = replica.drainTimeout + Self.margin
        let nodes = await nodes()
        let there = await cluster.clients.responding(nodes.filter(\.isReachable), limit: Self.responseLimit)
        _ = await all.everywhere(nodes.filter { $0.isSelf || there.contains($0.id) }) {
            await ports.update()
            await proxy.drained(targets, within: replica.drainTimeout)
        } there: { node in
            try await node.drain(request)
        }
        // Where the whole service ends, the next request fails anyway.
        if targets.isEmpty, cache.current.apps[id.app]?.nodes(of: id.service).isEmpty == false {
            try? await cluster.clock.sleep(for: min(Self.nameGrace, replica.drainTimeout))
        }
    }

    /// All nodes, as they are now where that is not certain.
    private func nodes() async -> [NodeView] {
        let all = await cluster.nodes()
        let doubtful = all.filter { !$0.isAvailable && !$0.address.isEmpty && $0.lastSeen < Self.recently }
        guard !doubtful.isEmpty else { return all }
        let back = await cluster.clients.responding(doubtful, limit: Self.quickLimit)
        return all.map { back.contains($0.id) ? $0.responding : $0 }
    }

    /// This node's share of what another node requests.
    func here(_ request: PeerNodeDrainRequest) async {
        guard let id = ContainerID(request.slot) else { return }
        let requested = request.hasTimeoutMilliseconds ? Duration.milliseconds(request.timeoutMilliseconds) : nil
        let timeout = min(requested ?? Service.defaultDrainTimeout, Service.maximumDrainTimeout)
        directory.setEnding(id, on: request.node, pid: request.pid, after: timeout, now: cluster.clock.now)
        await ports.update()
        await proxy.drained(Set(request.addresses.compactMap { ProxyTarget($0) }), within: timeout)
    }
}

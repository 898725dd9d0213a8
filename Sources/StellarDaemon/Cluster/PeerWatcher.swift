import Logging
import NIOCore
import StellarAPI
import StellarRPC
import StellarState
import StellarSystem

/// Notices at once when the daemon of another node is gone: a connection to it breaks.
///
/// Each node keeps a call open to the next two nodes in the order of names, so each node has two others that notice its end. A broken
/// connection is no proof: gossip then probes the node before it is its turn. A daemon that stops in order ends the call itself.
struct PeerWatcher: Sendable {
    /// One of the two may go at the same time.
    static let count = 2
    /// Gossip has no event for suspect nodes, so the choice of nodes is also reviewed this often.
    private static let period = Duration.seconds(5)
    private static let reconnectDelay = Duration.seconds(1)

    var gossip: any GossipPort
    /// Connections for these calls alone.
    var clients: NodeClients
    var clock = HostClock.system

    func run(logger: Logger) async {
        let watched = WatchedNodes()
        let calls = JobQueue()
        let controller = Controller(
            failure: "cannot watch other nodes",
            interval: Self.period,
            clock: clock,
            logger: logger
        )
        async let running: Void = calls.run()
        await controller.run(on: [gossip.changes()]) {
            for (name, address) in watched.watch(Self.peerWatcher(await gossip.members())) {
                calls.submit {
                    await watch(name, at: address, while: { watched.isWanted(name, at: address) })
                    watched.end(name)
                    controller.wake(after: Self.reconnectDelay)
                }
            }
        }
        await running
    }

    /// The nodes to watch, each with the address of its API.
    static func peerWatcher(_ members: [ClusterMember]) -> [String: String] {
        guard let own = members.first(where: \.isSelf)?.name else { return [:] }
        let others = members.filter { !$0.isSelf && $0.state == .alive }.sorted { $0.name < $1.name }
        var found: [String: String] = [:]
        for member in others.filter({ $0.name > own }) + others.filter({ $0.name < own }) where found.count < count {
            let address = NodeAnnouncement(metadata: member.metadata).address
            if !address.isEmpty { found[member.name] = address }
        }
        return found
    }

    /// Keeps a call open until it breaks, or the node is to be watched no longer.
    private func watch(_ name: String, at address: String, while isWanted: @escaping @Sendable () -> Bool) async {
        let isBroken = await withTaskGroup(of: Bool.self) { group in
            group.addTask {
                // The first response comes at once. An API that cannot be reached, as behind a firewall, says nothing about the node.
                var isOpen = false
                do {
                    let client = try await clients.client(address, of: name, limit: nil)
                    // Any API has this service (grpc/health/v1/health.proto). An empty request is about all of the server.
                    try await client.rpc.withCall(RPCMethod("grpc.health.v1.Health", "Watch")) { call in
                        try await call.send(ByteBuffer())
                        call.finishSending()
                        for try await _ in call.responses { isOpen = true }
                    }
                    return false
                } catch {
                    return isOpen && !Task.isCancelled
                }
            }
            group.addTask {
                // Each time the connection counts as used.
                while isWanted(), (try? await clock.sleep(for: Self.period)) != nil {
                    _ = try? await clients.client(address, of: name, limit: nil)
                }
                return false
            }
            defer { group.cancelAll() }
            return await group.next() ?? false
        }
        if isBroken { await gossip.doubt(name) }
    }
}

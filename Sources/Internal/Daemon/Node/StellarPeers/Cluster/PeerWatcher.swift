package import Logging
import NIOCore
import StellarAPI
import StellarCore
import StellarRPC
package import StellarState
package import StellarSystem

/// Detects a crashed peer daemon immediately, by watching for a broken connection.
///
/// Each node keeps a call open to the next two nodes in name order, so every node has two watchers. A broken connection
/// is only a hint, which makes gossip probe the node early. A daemon that shuts down cleanly ends the call without an
/// error. Distant and metered nodes are not watched, because the keepalives would cost each of them about 14 MB a day.
package struct PeerWatcher: Sendable {
    /// Two watchers, in case one fails together with the watched node.
    package static let count = 2
    /// Gossip has no event for suspect nodes, so the choice of nodes is also reviewed this often.
    private static let period = Duration.seconds(5)
    private static let reconnectDelay = Duration.seconds(1)

    package var gossip: any GossipBackend
    /// Dedicated connections for these calls.
    package var clients: NodeClients
    package var clock = HostClock.system

    package init(gossip: any GossipBackend, clients: NodeClients, clock: HostClock = HostClock.system) {
        self.gossip = gossip
        self.clients = clients
        self.clock = clock
    }

    package func run(logger: Logger) async {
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
            for (name, address) in watched.watch(Self.peersToWatch(among: await gossip.members())) {
                calls.submit {
                    await watch(name, at: address, while: { watched.isWanted(name, at: address) })
                    watched.end(name)
                    controller.wake(after: Self.reconnectDelay)
                }
            }
        }
        await running
    }

    /// Returns the API addresses of the nodes to watch, keyed by name.
    static func peersToWatch(among members: [ClusterMember]) -> [String: String] {
        guard let own = members.first(where: \.isSelf)?.name else { return [:] }
        let metered = members.meteredLinks
        let others = members.filter {
            !$0.isSelf && $0.state == .alive && !$0.distance.isDistant && !metered.contains($0.name)
        }.sorted { $0.name < $1.name }
        var found: [String: String] = [:]
        for member in others.filter({ $0.name > own }) + others.filter({ $0.name < own }) where found.count < count {
            let address = NodeAnnouncement(metadata: member.metadata).address
            if !address.isEmpty { found[member.name] = address }
        }
        return found
    }

    /// Keeps a call open until it breaks or the node no longer needs watching.
    private func watch(_ name: String, at address: String, while isWanted: @escaping @Sendable () -> Bool) async {
        let isBroken = try? await race {
            // The first response arrives immediately. If it never does, a firewall may block the API, which says
            // nothing about the node's health.
            var isOpen = false
            do {
                let client = try await clients.client(address, of: name, limit: nil)
                // Every API has this service (grpc/health/v1/health.proto). An empty request watches the whole
                // server.
                try await client.rpc.withCall(RPCMethod("grpc.health.v1.Health", "Watch")) { call in
                    try await call.send(ByteBuffer())
                    call.finishSending()
                    for try await _ in call.responses { isOpen = true }
                }
                return false
            } catch {
                return isOpen && !Task.isCancelled
            }
        } against: {
            // Keep the pool from closing the connection as idle.
            while isWanted(), (try? await clock.sleep(for: Self.period)) != nil {
                _ = try? await clients.client(address, of: name, limit: nil)
            }
            return false
        }
        if isBroken == true { await gossip.doubt(name) }
    }
}

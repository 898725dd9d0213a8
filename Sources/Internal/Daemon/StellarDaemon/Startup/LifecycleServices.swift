import Logging
import ServiceLifecycle
import StellarAgent
import StellarMonitoring
import StellarOrchestrator
import StellarPeers
import StellarRPC
import StellarRuntime
import StellarStore
import StellarSystem

/// Runs the reconcile loop, and ends the commands that an earlier run left behind. Containers keep running when it
/// stops.
struct ReconcileService: Service {
    var controlPlane: ControlPlane
    var runtime: ContainerRuntime
    var outOfMemory: OutOfMemoryWatch

    func run() async throws {
        let (signals, continuation) = AsyncStream.makeStream(of: RuntimeSignal.self)
        // If containerd is down there are no events, so resynchronize now to log that immediately.
        continuation.yield(.resynchronize)
        let events = runtime.events()
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask {
                    for await event in events {
                        switch event.kind {
                        case .exited(let status):
                            await outOfMemory.check(event.id)
                            continuation.yield(.exited(id: event.id, status: status.code))
                        case .resynchronize: continuation.yield(.resynchronize)
                        default: break
                        }
                    }
                    continuation.finish()
                }
                group.addTask { await controlPlane.run(events: signals) }
                group.addTask { try? await runtime.killOrphanedCommands() }
            }
        }
    }
}

/// Syncs the store with other nodes. At shutdown it hands this node's last writes to another node, so it must stop
/// before gossip does.
struct StoreSynchronizationService: Service {
    var store: ReplicatedStore
    var gossip: NodeGossip
    var peers: StoreClients

    func run() async throws {
        await cancelWhenGracefulShutdown { await store.synchronize(gossip: gossip, peers: peers) }
        await store.handOver(to: peers)
    }
}

/// Runs gossip until the daemon stops or an operator makes the node leave the cluster.
struct GossipService: Service {
    var gossip: NodeGossip

    func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await gossip.run()
                // An evicted node leaves first, and shuts down once it has stopped its containers.
                try? await gracefulShutdown()
            }
            group.addTask {
                try await gracefulShutdown()
                await gossip.leave()
            }
            try await group.waitForAll()
        }
    }
}

/// Serves the API on TCP or on the Unix socket.
struct APIService: Service {
    /// The time that running calls get to finish. An interrupted deploy continues in the reconcile loop or at the next
    /// start.
    static let grace = Duration.seconds(3)

    var server: RPCServer
    var health: RPCHealth

    func run() async throws {
        try await withThrowingTaskGroup { group in
            group.addTask { try await server.run() }
            group.addTask {
                try? await gracefulShutdown()
                health.shutdown()
                await server.shutdown(grace: Self.grace)
            }
            try await group.waitForAll()
        }
    }
}

import Logging
import StellarAPI
import StellarAgent
import StellarCore
import StellarGossip
import StellarPeers
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

/// Sets up gossip, its keys, and the clients for other nodes.
struct ClusterArea: Sendable {
    var gossip: NodeGossip
    var keyring: Keyring
    var keyringFile: KeyringFile

    static func make(_ context: DaemonContext, _ store: ReplicatedStore) throws -> ClusterArea {
        context.identity.clock.follow(store)
        let file = KeyringFile(path: context.configuration.keyringPath)
        let keyring = try file.load()
        let gossip = try gossip(keyring, context, store)
        context.problems.register(.node) { await gossip.problems() }
        return ClusterArea(gossip: gossip, keyring: keyring, keyringFile: file)
    }

    private static func gossip(
        _ keyring: Keyring,
        _ context: DaemonContext,
        _ store: ReplicatedStore
    ) throws -> NodeGossip {
        let records = AccessRecords(store: store)
        let (configuration, logger) = (context.configuration, context.logger("gossip"))
        let announcement = NodeAnnouncement(
            address: configuration.announcedAddress,
            labels: Labels(configuration.nodeLabels)
        )
        let limit = WireLimits.metadata - KeyProof.maximumBytes
        let left = try announcement.metadata(limit: limit).left
        if !left.isEmpty {
            logger.warning(
                "the node labels exceed the gossip size limit (\(limit) bytes); other nodes will not see these labels",
                metadata: ["labels": "\(left.joined(separator: ","))"]
            )
        }
        if let warning = configuration.loopbackWarning { logger.warning("\(warning)") }
        return try NodeGossip(
            configuration,
            keyring: keyring,
            announcement: announcement,
            encode: { [identity = context.identity] announcement, host in
                let metadata = try announcement.metadata(limit: limit).bytes
                return try KeyProof.append(to: metadata, of: configuration.nodeID, at: host, key: identity.keyPair)
            },
            accepts: { [cluster = context.identity.own.cluster] claim in
                KeyProof.accepts(claim, keys: records.publicKeys(of: claim.node, in: cluster))
            },
            isJoining: { !configuration.peers.isEmpty && !store.hasJoined },
            logger: logger
        )
    }

    /// Creates the runner for cluster-wide operations.
    func operations(_ context: DaemonContext, _ store: ReplicatedStore) -> ClusterOperations {
        ClusterOperations(
            own: context.node,
            gossip: gossip,
            keyring: KeyringKeeper(keyring, file: keyringFile, gossip: gossip),
            store: store,
            clients: Self.clients(context, store),
            clock: context.clock
        )
    }

    /// Creates the store's transport. It has dedicated connections, because a timeout in any other call closes the
    /// shared ones.
    static func storeClients(_ context: DaemonContext, _ cluster: ClusterOperations) -> StoreClients {
        StoreClients(cluster: cluster, clients: clients(context, cluster.store))
    }

    /// Creates the leases that keep a replica from running on two nodes.
    func leases(_ context: DaemonContext, _ disk: StoreArea, _ cluster: ClusterOperations) -> Leases {
        Leases(
            own: context.node.id,
            table: disk.leases,
            others: NodeLeases(cluster: cluster, clients: Self.clients(context, disk.store)),
            nodes: { [store = disk.store] in Set(store.machines) },
            clock: context.clock,
            logger: context.logger("reconcile")
        )
    }

    /// Tells gossip and the store which nodes are metered, until the task is cancelled.
    func followMeteredNodes(_ context: DaemonContext, _ cluster: ClusterOperations) async {
        let logger = context.logger("cluster")
        let controller = Controller(failure: "cannot read the node labels", clock: context.clock, logger: logger)
        await controller.run(on: [gossip.changes(), cluster.store.changes(in: Tables.nodeLabels)]) {
            let names = Set(await cluster.nodes().filter(\.isMetered).map(\.id))
            cluster.store.setMeteredNodes(names)
            await gossip.setMeteredNodes(names)
        }
    }

    /// Creates the watcher that detects crashed peer daemons.
    func peerWatcher(_ context: DaemonContext, _ store: any StoreBackend) -> PeerWatcher {
        PeerWatcher(gossip: gossip, clients: Self.clients(context, store), clock: context.clock)
    }

    private static func clients(_ context: DaemonContext, _ store: any StoreBackend) -> NodeClients {
        let records = AccessRecords(store: store)
        let clients = NodeClients(
            tls: context.identity.client,
            isRemoved: records.isRemoved,
            isRevoked: { records.isRevoked($0.keyFingerprint) },
            clock: context.clock,
            logger: context.logger("rpc")
        )
        context.resources.add { await clients.close() }
        return clients
    }
}

import Logging
import StellarAPI
import StellarAgent
import StellarCore
import StellarGossip
import StellarPeers
import StellarRPC
import StellarState
import StellarStore

/// Sets up gossip, its keys, and the clients for other nodes.
struct ClusterArea: Sendable {
    var gossip: NodeGossip
    var keys: GossipKeySource.Found
    var keyringFile: KeyringFile

    static func make(_ context: DaemonContext, _ store: ReplicatedStore) throws -> ClusterArea {
        context.identity?.clock.follow(store)
        let file = KeyringFile(path: context.configuration.keyringPath)
        let keys = try keys(context, file)
        let gossip = try gossip(keys.keyring, context, store)
        context.problems.register(.node) { await gossip.problems() }
        return ClusterArea(gossip: gossip, keys: keys, keyringFile: file)
    }

    private static func keys(_ context: DaemonContext, _ file: KeyringFile) throws -> GossipKeySource.Found {
        let found = try GossipKeySource.load(context.configuration.gossipKey, file: file)
        if let warning = found.warning { context.logger("gossip").warning("\(warning)") }
        return found
    }

    private static func gossip(
        _ keyring: Keyring?,
        _ context: DaemonContext,
        _ store: ReplicatedStore
    ) throws -> NodeGossip {
        let records = AccessRecords(store: store)
        let (configuration, logger) = (context.configuration, context.logger("gossip"))
        let announcement = NodeAnnouncement(
            address: configuration.announcedAddress,
            labels: Labels(configuration.nodeLabels)
        )
        let limit = WireLimits.metadata - (context.identity == nil ? 0 : KeyProof.maximumBytes)
        let left = try announcement.metadata(limit: limit).left
        if !left.isEmpty {
            logger.warning(
                "the node labels exceed the gossip size limit (\(limit) bytes); other nodes will not see these labels",
                metadata: ["labels": "\(left.joined(separator: ","))"]
            )
        }
        for warning in configuration.gossipWarnings(isEncrypted: keyring != nil) { logger.warning("\(warning)") }
        return try NodeGossip(
            configuration,
            keyring: keyring,
            announcement: announcement,
            encode: { [identity = context.identity] announcement, host in
                let metadata = try announcement.metadata(limit: limit).bytes
                guard let identity else { return metadata }
                return try KeyProof.append(to: metadata, of: configuration.nodeID, at: host, key: identity.keyPair)
            },
            accepts: { [cluster = context.identity?.own.cluster] claim in
                KeyProof.accepts(claim, keys: cluster.map { records.publicKeys(of: claim.node, in: $0) } ?? [])
            },
            isJoining: { !configuration.peers.isEmpty && !store.hasJoined },
            logger: logger
        )
    }

    /// Creates the runner for cluster-wide operations.
    func operations(_ context: DaemonContext, _ store: ReplicatedStore) throws -> ClusterOperations {
        ClusterOperations(
            own: context.node,
            gossip: gossip,
            keyring: KeyringKeeper(keys.keyring, file: keyringFile, gossip: gossip),
            store: store,
            clients: try Self.clients(context, store),
            clock: context.clock
        )
    }

    /// Creates the store's transport. It has dedicated connections, because a timeout in any other call closes the
    /// shared ones.
    static func storeClients(_ context: DaemonContext, _ cluster: ClusterOperations) throws -> StoreClients {
        StoreClients(cluster: cluster, clients: try clients(context, cluster.store))
    }

    /// Creates the leases that keep a replica from running on two nodes.
    func leases(_ context: DaemonContext, _ disk: StoreArea, _ cluster: ClusterOperations) throws -> Leases {
        Leases(
            own: context.node.id,
            table: disk.leases,
            others: NodeLeases(cluster: cluster, clients: try Self.clients(context, disk.store)),
            nodes: { [store = disk.store] in Set(store.machines) },
            clock: context.clock,
            logger: context.logger("reconcile")
        )
    }

    /// Creates the watcher that detects crashed peer daemons.
    func peerWatcher(_ context: DaemonContext, _ store: any StoreBackend) throws -> PeerWatcher {
        PeerWatcher(gossip: gossip, clients: try Self.clients(context, store), clock: context.clock)
    }

    private static func clients(_ context: DaemonContext, _ store: any StoreBackend) throws -> NodeClients {
        let tls = try context.identity?.client ?? context.configuration.clientTLS()
        let records = AccessRecords(store: store)
        let clients = NodeClients(
            tls: tls,
            isRemoved: records.isRemoved,
            isRevoked: { records.isRevoked($0.keyFingerprint) },
            clock: context.clock,
            logger: context.logger("rpc")
        )
        context.resources.add { await clients.close() }
        return clients
    }

    /// Binds the gossip port, and saves a new keyring.
    func bind(_ context: DaemonContext) async throws {
        try await gossip.bind(context.configuration)
        if keys.isNew, let keyring = keys.keyring { try keyringFile.save(keyring) }
    }
}

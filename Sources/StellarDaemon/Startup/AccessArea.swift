import Glibc
import Logging
import StellarAPI
import StellarCore
import StellarGossip
import StellarNet
import StellarRPC
import StellarState
import StellarStorage
import StellarStore
import StellarSystem

/// This node's place in a secured cluster: it founds one, or has one admit it, when it starts for the first time.
enum AccessArea {
    /// - Returns: nil where the cluster is open, or has certificates that people made.
    static func identity(_ context: DaemonContext) async throws -> NodeIdentity? {
        let (configuration, logger) = (context.configuration, context.logger("access"))
        let known = try NodeIdentity(in: configuration.identityPath)
        let isManual = !configuration.tlsServerCertificate.isEmpty
        guard configuration.security == .cluster, !isManual else {
            guard known == nil else {
                throw StartError(
                    "this node belongs to a secured cluster; start it without \(isManual ? "--tls-cert" : "--insecure")",
                    status: .badConfiguration
                )
            }
            return nil
        }
        if let known {
            // Before its first call. ``AccessKeeper`` tries again, and reports a failure.
            try? known.renewIfDue(now: known.clock.now, logger)
            return known
        }
        if access("\(configuration.dataDirectory)/stellar.db", F_OK) == 0 {
            if let prepared = try await prepared(configuration, logger) { return prepared }
            guard try await wasSecured(configuration, logger) else {
                try refuseToken(configuration)
                return nil
            }
            // The database came back without the identity, as from a backup. Nobody gets in because of that.
            logger.warning(
                "the database is of a secured cluster, and the identity of this node is gone: it needs a new one"
            )
        }
        return try await newIdentity(configuration, logger)
    }

    /// A node of an open cluster would serve everyone, while the person believes that the token has secured it.
    private static func refuseToken(_ configuration: DaemonConfiguration) throws {
        guard !configuration.joinToken.isEmpty else { return }
        throw StartError(
            "--join: \(configuration.dataDirectory) has the data of an open cluster; to join another one, start with an empty "
                + "data directory",
            status: .badConfiguration
        )
    }

    /// Joins the cluster of the peers, or founds one.
    private static func newIdentity(_ configuration: DaemonConfiguration, _ logger: Logger) async throws -> NodeIdentity
    {
        let peers = otherPeers(configuration)
        guard configuration.joinToken.isEmpty || !peers.isEmpty else {
            throw StartError("--join: name a node of the token's cluster with --peer", status: .badConfiguration)
        }
        guard isFirst(configuration), configuration.joinToken.isEmpty else {
            return try await entry(configuration, peers, logger).run()
        }
        // It may have lost its disk, and the cluster goes on.
        let entry = try entry(configuration, peers, logger)
        return await entry.isCluster() ? try await entry.run() : try found(configuration, logger)
    }

    private static func wasSecured(_ configuration: DaemonConfiguration, _ logger: Logger) async throws -> Bool {
        let database = try await Database.open(path: "\(configuration.dataDirectory)/stellar.db")
        let outcome: Result<Bool, any Error>
        do {
            let store = try await ReplicatedStore.open(database, node: configuration.nodeID, logger: logger)
            outcome = .success(!AccessRecords(store: store).allCredentials().isEmpty)
        } catch {
            outcome = .failure(error)
        }
        await database.close()
        return try outcome.get()
    }

    /// The identity of a node that was stopped while its cluster became a secured one (``ClusterSecuring``): it counts if another
    /// node has done the last step.
    private static func prepared(_ configuration: DaemonConfiguration, _ logger: Logger) async throws -> NodeIdentity? {
        let path = configuration.identityPath + ClusterSecuring.suffix
        guard access(path, F_OK) == 0 else { return nil }
        let known = try await KnownPeersFile(path: configuration.knownPeersPath).load().map { "\($0.endpoint)" }
        let peers = otherPeers(configuration) + known.compactMap { HostPort($0) }
        guard try await entry(configuration, peers, logger).isCluster() else { return nil }
        try ClusterSecuring.putInPlace(configuration)
        return try NodeIdentity(in: configuration.identityPath)
    }

    /// Whether this node has no peers, or is the first of them: it founds the cluster. So all nodes can have the same list.
    static func isFirst(_ configuration: DaemonConfiguration) -> Bool {
        configuration.peers.first.map { isOwn($0, configuration) } ?? true
    }

    static func otherPeers(_ configuration: DaemonConfiguration) -> [HostPort] {
        configuration.peers.filter { !isOwn($0, configuration) }.compactMap {
            HostPort($0, defaultPort: DaemonConfiguration.defaultGossipPort)
        }
    }

    private static func isOwn(_ peer: String, _ configuration: DaemonConfiguration) -> Bool {
        let peer = HostPort(peer, defaultPort: DaemonConfiguration.defaultGossipPort)
        return [configuration.advertiseAddress, configuration.clusterAddress].contains { HostPort($0) == peer }
    }

    private static func found(_ configuration: DaemonConfiguration, _ logger: Logger) throws -> NodeIdentity {
        let file = KeyringFile(path: configuration.keyringPath)
        let given = try GossipKeySource.load(configuration.gossipKey, file: file).keyring
        var random = SystemRandomNumberGenerator()
        // The identity comes last: a node that has one has all.
        try file.save(given ?? Keyring(GossipKey(using: &random)))
        var identity = try NodeIdentity.found(node: configuration.nodeID, in: configuration.identityPath)
        identity.isFounder = true
        logger.notice(
            "founded a secured cluster; add nodes with --peer, and approve those that wait with: sctl cluster admit",
            metadata: ["cluster": "\(identity.own.cluster)"]
        )
        return identity
    }

    /// A token, or the path of a file with one.
    private static func token(_ configuration: DaemonConfiguration) throws -> JoinToken? {
        let text = configuration.joinToken
        guard !text.isEmpty else { return nil }
        do {
            return try JoinToken(access(text, R_OK) == 0 ? ProcFile.read(text) ?? "" : text)
        } catch {
            throw StartError("--join: \(error.message)", status: .badConfiguration)
        }
    }

    private static func entry(
        _ configuration: DaemonConfiguration,
        _ peers: [HostPort],
        _ logger: Logger
    ) throws -> ClusterEntry {
        // All nodes of a cluster have their API on the same port.
        let port = HostPort(configuration.grpcAddress)?.port ?? DaemonConfiguration.defaultPort
        return ClusterEntry(
            node: configuration.nodeID,
            addresses: peers.map { HostPort(host: $0.host, port: port).description },
            token: try token(configuration),
            directory: configuration.identityPath,
            keyringFile: KeyringFile(path: configuration.keyringPath),
            logger: logger
        )
    }
}

extension AccessParts {
    /// The parts of a secured cluster; nil for an open one.
    init?(_ context: DaemonContext, _ cluster: ClusterOperations, events: EventLog) {
        guard let identity = context.identity else { return nil }
        let records = AccessRecords(store: cluster.store)
        let bridge = context.configuration.bridge
        context.problems.register(.node) {
            let revoked =
                "this node was removed, or another host took its name; to join again, start it with an empty data directory"
            return records.isRevoked(identity.fingerprint) ? [revoked] : []
        }
        self.init(
            identity: identity,
            records: records,
            admissions: Admissions(
                identity: identity,
                records: records,
                mode: context.configuration.admission,
                keys: { await cluster.keyring.keys },
                state: { name in await cluster.gossip.members().first { $0.name == name }?.state },
                isNear: { NearbyHosts.contain($0, of: AddressDetection.candidates(), excluding: bridge) },
                events: events,
                clock: context.clock,
                logger: context.logger("access")
            ),
            gossipKeys: GossipKeys(
                cluster: cluster,
                records: records,
                port: HostPort(context.configuration.grpcAddress)?.port ?? DaemonConfiguration.defaultPort,
                logger: context.logger("access")
            )
        )
    }
}

/// Who may use the API, and for what.
struct AccessControl: Sendable {
    var authorizer: any RPCAuthorizer
    var permissions = Permissions()
    /// nil in an open cluster.
    var access: AccessParts?
    /// nil in a secured cluster, and in one with certificates that people made.
    var securing: ClusterSecuring?

    /// - Parameter subnet: this node's; nil while it has none.
    init(
        _ context: DaemonContext,
        _ access: AccessParts?,
        _ cluster: ClusterOperations,
        events: EventLog,
        subnet: @escaping @Sendable () -> IPv4Subnet?
    ) {
        let (configuration, logger) = (context.configuration, context.logger("api"))
        guard let access else {
            authorizer = KeepContainersOut(events: events, logger: logger) {
                configuration.containerAccess ? nil : subnet()
            }
            permissions.policy = context.privilegePolicy
            let restart = context.restart
            if configuration.tlsServerCertificate.isEmpty {
                securing = ClusterSecuring(
                    configuration: configuration,
                    cluster: cluster,
                    logger: context.logger("access"),
                    service: { AccessService(parts: $0, cluster: cluster).service },
                    restart: { restart.request() }
                )
            }
            return
        }
        let members = MembersOnly(configuration, access, store: cluster.store, events: events, logger: logger)
        authorizer = members
        // Strangers do not come so far.
        permissions = Permissions(roles: { members.role(of: $0) ?? .view }, policy: context.privilegePolicy)
        self.access = access
    }
}

extension MembersOnly {
    fileprivate init(
        _ configuration: DaemonConfiguration,
        _ access: AccessParts,
        store: ReplicatedStore,
        events: EventLog,
        logger: Logger
    ) {
        self.init(
            cluster: access.identity.own.cluster,
            isRevoked: { access.credentials.refuses($0, $1) },
            acceptedNodes: AcceptedNodes { store.revision },
            isTrustedContainer: { address in
                // Only subnets of nodes: the rest of their network may be other hosts'.
                configuration.containerAccess
                    && store.subnetClaims.contains { $0.subnet.contains(address) && $0.subnet.gateway != address }
            },
            admins: HostGroup(configuration.adminGroup),
            events: events,
            logger: logger
        )
    }
}

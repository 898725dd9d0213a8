import Glibc
import Logging
import StellarAPI
import StellarCore
import StellarGossip
import StellarNet
import StellarPeers
import StellarPlanning
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

/// Loads this node's identity. On the first start, it creates a cluster or joins one.
enum AccessArea {
    static func identity(_ configuration: DaemonConfiguration, logger: Logger) async throws -> NodeIdentity {
        if let known = try NodeIdentity(in: configuration.identityPath) {
            // Renew before the first call. ``AccessKeeper`` retries and reports any failure.
            try? known.renewIfDue(now: known.clock.now, logger)
            return known
        }
        let hasDatabase = access("\(configuration.dataDirectory)/stellar.db", F_OK) == 0
        if hasDatabase { logger.warning("this node has a database, but its identity is missing; it needs a new one") }
        var identity = try await newIdentity(configuration, logger)
        identity.hasEarlierState = hasDatabase
        // A new database gets every key from the peers.
        if !hasDatabase { identity.forgetAdmittingPeer() }
        return identity
    }

    /// Joins the peers' cluster, or creates a new one.
    private static func newIdentity(_ configuration: DaemonConfiguration, _ logger: Logger) async throws -> NodeIdentity
    {
        let peers = otherPeers(configuration)
        guard configuration.joinToken.isEmpty || !peers.isEmpty else {
            throw StartError(
                "--join requires --peer with the address of a node in the token's cluster",
                status: .badConfiguration
            )
        }
        var entry: ClusterJoiner = try Self.entry(configuration, peers, logger)
        let obstacle: String? = try await wireGuardObstacle(configuration)
        entry.supportsWireGuard = obstacle == nil
        guard isFirst(configuration), configuration.joinToken.isEmpty else { return try await entry.run() }
        // The first node may have lost its disk while the cluster kept running.
        if await entry.isCluster() { return try await entry.run() }
        return try found(configuration, wireGuardObstacle: obstacle, logger)
    }

    /// Why a new node cannot use WireGuard; nil if it can.
    ///
    /// - Throws: ``StartError`` if its configuration asks for WireGuard in vain.
    private static func wireGuardObstacle(_ configuration: DaemonConfiguration) async throws -> String? {
        guard configuration.configuredOverlay != .routes else { return "Overlay is routes" }
        guard let obstacle = try await Overlay(bridge: configuration.bridge).wireGuardObstacle() else { return nil }
        guard configuration.configuredOverlay == .wireguard else { return obstacle }
        throw StartError(
            "this host cannot use WireGuard: \(obstacle). A new cluster can instead run unencrypted, with --overlay routes",
            status: .badConfiguration
        )
    }

    /// Whether this node creates the cluster, because it has no peers or is the first in the list. This lets all nodes
    /// share one peer list.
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

    private static func found(
        _ configuration: DaemonConfiguration,
        wireGuardObstacle obstacle: String?,
        _ logger: Logger
    ) throws -> NodeIdentity {
        guard configuration.mayCreateCluster else {
            throw StartError(
                "\(configuration.dataDirectory) lacks this node's keys. If its disk is not mounted, mount it. To create "
                    + "a new cluster or restore one instead, run: \(Remedy("cluster", "init", "USER@HOST"))"
            )
        }
        let file = KeyringFile(path: configuration.keyringPath)
        var random = SystemRandomNumberGenerator()
        // Save the identity last, so that its presence means that the other files exist too.
        if !file.exists { try file.save(Keyring(GossipKey(using: &random))) }
        let overlay: DaemonConfiguration.OverlayKind? = obstacle == nil ? .wireguard : configuration.configuredOverlay
        if overlay == nil, let obstacle {
            logger.warning(
                "this host cannot use WireGuard, so the new cluster does not encrypt traffic between nodes",
                metadata: ["reason": "\(obstacle)"]
            )
        }
        var identity: NodeIdentity = try NodeIdentity.found(
            node: configuration.nodeID,
            overlay: overlay?.rawValue,
            in: configuration.identityPath
        )
        identity.isFounder = true
        logger.notice(
            "created a cluster; add nodes with --peer, and approve waiting nodes with: \(Remedy("cluster", "admit"))",
            metadata: ["cluster": "\(identity.own.cluster)"]
        )
        return identity
    }

    /// Parses `--join`, which is a token or the path of a token file.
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
    ) throws -> ClusterJoiner {
        // All nodes of a cluster have their API on the same port.
        let port = HostPort(configuration.grpcAddress)?.port ?? DaemonConfiguration.defaultPort
        var joiner = ClusterJoiner(
            node: configuration.nodeID,
            addresses: peers.map { HostPort(host: $0.host, port: port).description },
            token: try token(configuration),
            directory: configuration.identityPath,
            keyringFile: KeyringFile(path: configuration.keyringPath),
            logger: logger
        )
        joiner.overlay = configuration.configuredOverlay?.rawValue
        joiner.advertisesNAT = configuration.externalAddress(given: AddressDetection.candidates()) != nil
        return joiner
    }
}

extension AccessParts {
    init(_ context: DaemonContext, _ cluster: ClusterOperations, events: EventLog) {
        let identity = context.identity
        let records = AccessRecords(store: cluster.store)
        let bridge = context.configuration.bridge
        context.problems.register(.node) {
            let revoked =
                "this node was removed or replaced by another node with the same name; "
                + "to join again, start it with an empty data directory"
            return records.isRevoked(identity.fingerprint) ? [revoked] : []
        }
        self.init(
            identity: identity,
            records: records,
            admissions: Admissions(
                identity: identity,
                records: records,
                mode: context.configuration.admission,
                overlay: context.configuration.chosenOverlay?.rawValue,
                keys: { await cluster.keyring.keys },
                members: { await cluster.gossip.members() },
                isNear: { caller in
                    let nodes = await cluster.gossip.members().filter { [.alive, .suspect].contains($0.state) }
                    let own = AddressDetection.candidates()
                    let stored = nodes.compactMap { cluster.store.addresses(of: $0.name) }.flatMap(\.apiAddresses)
                    return NearbyHosts.contain(caller, of: own, excluding: bridge, nodes: nodes.map(\.address) + stored)
                },
                events: events,
                clock: context.clock,
                logger: context.logger("access")
            ),
            gossipKeys: GossipKeys(
                cluster: cluster,
                records: records,
                identity: identity,
                port: HostPort(context.configuration.grpcAddress)?.port ?? DaemonConfiguration.defaultPort,
                seeds: context.configuration.overlay == .wireguard ? context.configuration.peers : [],
                logger: context.logger("access")
            )
        )
        context.problems.register(.node) { [gossipKeys] in gossipKeys.problems }
    }
}

/// The API's authorizer and permission checks.
struct AccessControl: Sendable {
    let access: AccessParts
    let authorizer: ClusterAuthorizer
    let permissions: Permissions

    init(_ context: DaemonContext, _ cluster: ClusterOperations, events: EventLog) {
        let access = AccessParts(context, cluster, events: events)
        let authorizer = ClusterAuthorizer(
            cluster: context.identity.own.cluster,
            isRevoked: { access.credentials.refuses($0, $1) },
            acceptedNodes: AcceptedNodes { [store = cluster.store] in store.revision },
            events: events,
            logger: context.logger("api")
        )
        self.access = access
        self.authorizer = authorizer
        // The authorizer has already rejected unauthenticated clients.
        permissions = Permissions(policy: context.privilegePolicy) { authorizer.role(of: $0) ?? .view }
    }
}

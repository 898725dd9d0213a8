import Glibc
import Logging
import StellarAPI
import StellarCore
import StellarGossip
import StellarPeers
import StellarRPC
import StellarState
import StellarSystem
import SwiftProtobuf

/// Turns an open cluster into a secured one.
///
/// 1. One node creates the CA and admits the others. Each node stages its new files next to the active ones.
/// 2. Once all nodes have them, each activates its files and restarts its daemon. Containers keep running.
///
/// A node that misses step 2 completes it as soon as it finds another secured node, either while it runs or at its next
/// start (``AccessArea``).
struct ClusterSecuring: Sendable {
    /// The suffix of staged files.
    static let suffix = ".next"

    private static let tokenLifetime = Duration.seconds(600)
    /// How often to look for secured nodes. It is far shorter than the delay before a lost node's replicas are
    /// rescheduled.
    static let period = Duration.seconds(3)
    /// The maximum number of nodes to call per round. The staged files of a failed command may remain for a long time.
    private static let maximumCalls = 3

    var configuration: DaemonConfiguration
    var cluster: ClusterOperations
    var logger: Logger
    /// The service that admits nodes.
    var service: @Sendable (AccessParts) -> RPCService
    /// Schedules a restart of the daemon.
    var restart: @Sendable () -> Void

    private var identityPath: String { configuration.identityPath + Self.suffix }
    private var keyringFile: KeyringFile { KeyringFile(path: configuration.keyringPath + Self.suffix) }

    /// Secures the cluster, and returns when all nodes are about to restart.
    func run() async throws {
        try checkFlags()
        let nodes = await cluster.nodes().filter(\.belongs)
        if let unavailable = nodes.first(where: { !$0.isAvailable }) {
            throw StellarError(
                .failedPrecondition,
                "\(unavailable.standing); all nodes must be reachable, so start or forget that node first"
            )
        }
        let parts = try await prepareFirst()
        let members = ClusterAuthorizer(
            cluster: parts.identity.own.cluster,
            isRevoked: { _, _ in false },
            logger: logger
        )
        let admission = service(parts).authorized(by: members)
        let server = RPCServer(services: [admission], configuration: .init(tls: parts.identity.server), logger: logger)
        let host = HostPort(cluster.own.address)?.host ?? "127.0.0.1"
        guard case .tcp(_, let port) = try await server.bind(.tcp(host: host, port: 0)) else { return }
        do {
            try await admitOthers(parts.tokens, count: nodes.count - 1, HostPort(host: host, port: port).description)
        } catch {
            await server.shutdown(grace: .zero)
            throw error
        }
        await server.shutdown(grace: .zero)
        let switched = await cluster.everywhere(here: {}, there: { try await $0.switchToSecured() })
        try switchOver()
        if let failure = switched.firstFailure() {
            throw StellarError(
                .unavailable,
                "the cluster is secured, but a node has not switched yet and will do so when it reaches a secured "
                    + "node: \(failure)"
            )
        }
    }

    private func checkFlags() throws(StellarError) {
        guard configuration.security == .cluster else {
            throw StellarError(
                .failedPrecondition,
                "\(cluster.own.id) was started with --insecure; restart it without that flag"
            )
        }
    }

    /// Creates the CA and stages this node's files.
    private func prepareFirst() async throws -> AccessParts {
        try Disk.removeDirectory(identityPath)
        let identity = try NodeIdentity.found(node: configuration.nodeID, in: identityPath)
        var random = SystemRandomNumberGenerator()
        let known = await cluster.keyring.keys
        let keys = known.isEmpty ? [GossipKey(using: &random)] : known
        try keyringFile.save(try Keyring(keys))
        let records = AccessRecords(store: cluster.store)
        return AccessParts(
            identity: identity,
            records: records,
            admissions: Admissions(
                identity: identity,
                records: records,
                mode: .token,
                keys: { keys },
                // Skip the name check: the joining nodes are this cluster's own live nodes.
                state: { _ in nil },
                isNear: { _ in false },
                clock: cluster.clock,
                logger: logger
            ),
            gossipKeys: GossipKeys(cluster: cluster, records: records, port: 0, logger: logger)
        )
    }

    private func admitOthers(_ tokens: Tokens, count: Int, _ address: String) async throws {
        guard count > 0 else { return }
        let token = try await tokens.create(
            .with { ($0.uses, $0.lifetime) = (UInt32(count), .init(clamping: Self.tokenLifetime)) },
            by: cluster.own.id
        )
        let request = PeerNodeSecureRequest.with { ($0.address, $0.token) = (address, token.text) }
        let shares = await cluster.everywhere(here: {}, there: { try await Self.prepare($0, request) })
        if let failure = shares.firstFailure() {
            try await tokens.records.setToken(token.token.id, nil)
            throw StellarError(.unavailable, "\(failure); nothing has changed, so fix this and run the command again")
        }
    }

    /// Runs step 1 on another node.
    private static func prepare(_ node: APIClient.PeerNode, _ request: PeerNodeSecureRequest) async throws {
        do {
            try await node.secure(request)
        } catch let error as RPCError where error.code == .unimplemented {
            throw StellarError(
                .failedPrecondition,
                "this node's Stellar version does not support secured clusters; upgrade it"
            )
        }
    }

    /// Runs step 1 on this node.
    func prepare(_ request: PeerNodeSecureRequest) async throws {
        try checkFlags()
        try Disk.removeDirectory(identityPath)
        _ = try await entry([request.address], token: JoinToken(request.token)).run()
    }

    private func entry(_ addresses: [String], token: JoinToken?) -> ClusterJoiner {
        ClusterJoiner(
            node: configuration.nodeID,
            addresses: addresses,
            token: token,
            directory: identityPath,
            keyringFile: keyringFile,
            clock: cluster.clock,
            logger: logger
        )
    }

    /// Runs step 2 if the other nodes have completed it without this node.
    func followOthers(with controller: Controller) async {
        await controller.run(waitsFirst: true) {
            guard let prepared = try? NodeIdentity(in: identityPath)?.authority else { return }
            let others = await cluster.nodes().filter { $0.id != cluster.own.id }.shuffled().prefix(Self.maximumCalls)
            guard await entry(others.map(\.address), token: nil).authority()?.fingerprint == prepared.fingerprint else {
                return
            }
            try switchOver()
            controller.stop()
        }
    }

    /// Runs step 2 on this node.
    func switchOver() throws {
        guard access(identityPath, F_OK) == 0 else {
            throw StellarError(.failedPrecondition, "\(cluster.own.id) has no certificate yet")
        }
        try Self.putInPlace(configuration)
        logger.notice("the cluster is now secured; restarting the daemon")
        restart()
    }

    /// Activates the staged files. The identity goes last, because it marks the node as secured.
    static func putInPlace(_ configuration: DaemonConfiguration) throws {
        for path in [configuration.keyringPath, configuration.identityPath] {
            guard rename(path + suffix, path) == 0 || errno == ENOENT else { throw Disk.failure("replace", path) }
        }
    }
}

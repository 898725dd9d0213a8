import FoundationEssentials
package import Logging
import StellarAPI
import StellarCore
import StellarGossip
import StellarRPC
import StellarState
package import StellarSystem
import SwiftProtobuf
import Synchronization

/// Rotates the cluster's gossip key weekly, and fetches keys that this node missed while it was disconnected.
///
/// A node that missed a rotation cannot gossip, but it can still use its certificate to fetch the keys from another
/// node's API. Rotations therefore never wait for nodes that are down.
package struct GossipKeys: Sendable {
    /// The key lifetime in seconds. AES-GCM with random nonces is safe for 2^32 messages per key (NIST SP 800-38D,
    /// section 8.3). A node in a large, busy cluster sends a few thousand messages per second, or about 2^30 per week.
    package static let lifetime: Int64 = 7 * 86_400
    /// The number of peers that an isolated node calls per round.
    private static let maximumCalls = 3
    private static let limit = Duration.seconds(3)

    package var cluster: ClusterOperations
    package var records: AccessRecords
    /// The API port, which is the same on all nodes.
    package var port: Int
    package var logger: Logger

    /// The configured peers that gossip does not know, because it runs inside WireGuard.
    private let seeds: [String]
    private let identity: NodeIdentity
    private let missedRotation = MissedRotation()

    private final class MissedRotation: Sendable {
        let isKnown = Atomic(false)
    }

    package var problems: [String] {
        guard missedRotation.isKnown.load(ordering: .relaxed) else { return [] }
        return [
            "the cluster's CA was replaced while this node was offline. Its apps keep running. To rejoin, an admin must run: "
                + "\(Remedy("node", "add", "USER@HOST"))"
        ]
    }

    private typealias Peer = (address: String, node: String?)

    package init(
        cluster: ClusterOperations,
        records: AccessRecords,
        identity: NodeIdentity,
        port: Int,
        seeds: [String] = [],
        logger: Logger
    ) {
        self.identity = identity
        self.seeds = seeds
        self.cluster = cluster
        self.records = records
        self.port = port
        self.logger = logger
    }

    /// Fetches the keys that this node missed, and rotates the key if that is due.
    ///
    /// - Parameters:
    ///   - tunneled: The nodes that a tunnel reaches but gossip does not. This node may have no record of them.
    ///   - dateCheck: Records whether peers reject this node because its date is wrong.
    package func reconcile(tunneled: [String], dateCheck: Controller) async throws {
        await fetch(tunneled: tunneled, dateCheck: dateCheck)
        guard await isDue(now: WallClock.now()) else { return }
        try await change()
        logger.info("rotated the gossip key on all nodes")
    }

    /// Installs a new key on all reachable nodes, and removes the old keys.
    ///
    /// - Parameter removed: A node that must not get the new key.
    package func change(without removed: String? = nil) async throws {
        let nodes = await cluster.nodes().filter { $0.id != removed }
        var random = RandomSource.system
        let new = GossipKey(using: &random)
        for change in [KeyChange.add, .use] { try await cluster.changeKey(.init(change, new), of: nodes) }
        // Also remove keys that are left over from earlier rotations.
        let held = await cluster.keyrings(of: nodes).flatMap(\.fingerprints)
        let retired = Set(held).subtracting([new.fingerprint]).sorted()
        for old in retired { try await cluster.changeKey(.init(removing: old), of: nodes) }
        try await records.setGossipKeyTime(WallClock.now(), retiring: retired)
        // A node that missed every step later replaces its keys by itself. A node that missed only the last step does
        // not.
        if let keeper = await cluster.keyrings(of: nodes).first(where: { $0.fingerprints.count > 1 }) {
            throw StellarError(
                .unavailable,
                "\(keeper.node) still accepts an old gossip key; run: \(Remedy("cluster", "rotate", "--gossip-key"))"
            )
        }
    }

    /// Whether this node should rotate the key now. Only the first available node by name does so.
    private func isDue(now: Int64) async -> Bool {
        if let last = records.gossipKeyTime {
            guard now - last >= Self.lifetime else { return false }
        } else {
            // Without a recorded time, the key may be of any age.
            guard records.store.hasSynced, await !isAlone() else { return false }
        }
        return await cluster.nodes().availableIDs.min() == cluster.own.id
    }

    private func isAlone() async -> Bool {
        await cluster.gossip.members().allSatisfy { $0.isSelf || $0.state != .alive }
    }

    /// Asks nodes that gossip cannot reach for their keys, and adopts them if they are newer. This node may not be
    /// alone, because several nodes can miss a rotation together.
    private func fetch(tunneled: [String], dateCheck: Controller) async {
        let isAlone = await isAlone()
        let known = await cluster.gossip.peers().filter { isAlone || !$0.isReached && $0.node != nil }
        var peers: [Peer] = known.map { (address: $0.address, node: $0.node) }
        for seed in seeds where isAlone { peers.append((address: seed, node: nil)) }
        // A node that has missed a new CA has no tunnels either.
        for node in known.compactMap(\.node) where isAlone {
            peers += records.store.addresses(of: node)?.apiAddresses.map { (address: $0, node: node) } ?? []
        }
        if !isAlone { await dateCheck.attempt {} }
        guard await cluster.gossip.members().searchesForMissingNodes else { return }
        peers = Array(peers.shuffled().prefix(isAlone ? Self.maximumCalls : 1))
        if let node = tunneled.randomElement() {
            peers.removeAll { $0.node == node }
            peers.insert((address: "\(IPv4Address.tunnel(of: node)):\(port)", node: node), at: 0)
        }
        for peer in peers {
            guard let response = await ask(peer, dateCheck: dateCheck) else { continue }
            let (keys, old) = (response.keys.compactMap { GossipKey(Array($0)) }, await cluster.keyring.keys)
            let changed = records.gossipKeyTime ?? 0
            guard let first = keys.first, first != old.first else { continue }
            // Equal times do not mean equal keys. The store can deliver the time to a node that missed the key.
            let retired = records.retiredGossipKeys
            let isOutdated =
                old.first.map { retired.contains($0.fingerprint) } == true && !retired.contains(first.fingerprint)
            guard response.changed > changed || response.changed == changed && (isAlone || isOutdated) else { continue }
            let steps =
                keys.map { (KeyChange.add, $0) } + [(.use, first)]
                + old.filter { !keys.contains($0) }.map { (.remove, $0) }
            for (change, key) in steps { try? await cluster.keyring.apply(.init(change, key)) }
            logger.notice(
                "fetched the gossip keys that changed while this node was disconnected",
                metadata: ["peer": "\(peer.address)"]
            )
            return
        }
    }

    /// Fetches a peer's keys. Most failures mean that the peer is down and are ignored. Expiry errors are reported:
    /// without gossip this node knows no other clock, so an operator has to fix its date.
    private func ask(_ peer: Peer, dateCheck: Controller) async -> PeerNodeGossipKeysResponse? {
        do {
            return try await keys(of: peer)
        } catch {
            let code = RPCError(of: error).tls?.code
            if [.expired, .refusedAsExpired].contains(code), await isAlone() {
                await dateCheck.attempt { throw error }
            }
            if code == .untrusted, await hasNewerAuthority(peer) {
                missedRotation.isKnown.store(true, ordering: .relaxed)
            }
            return nil
        }
    }

    private func hasNewerAuthority(_ peer: Peer) async -> Bool {
        guard let host = HostPort(peer.address, defaultPort: port)?.host, let own = try? identity.authority else {
            return false
        }
        let rpc = RPCClient(
            address: .tcp(host: host, port: port),
            configuration: .init(tls: .init(skipVerification: true))
        )
        let response = try? await APIClient(rpc, options: RPCCallOptions(timeout: Self.limit)).access.authority(.init())
        await rpc.close()
        return response?.replaces(own.certificate) == true
    }

    private func keys(of peer: Peer) async throws -> PeerNodeGossipKeysResponse? {
        guard let host = HostPort(peer.address, defaultPort: port)?.host else { return nil }
        let address = HostPort(host: host, port: port).description
        let clients = await cluster.clients.restrictedToListedNodes(in: records)
        defer { Task { await clients.close() } }
        var name = peer.node
        // A node lists itself first. The next call verifies that name, which may belong to a removed node.
        if name == nil {
            name = try await clients.client(address, of: "", limit: Self.limit).cluster.nodes().first?.id
        }
        guard let name, !name.isEmpty else { return nil }
        return try await clients.client(address, of: name, limit: Self.limit).peerNode.gossipKeys()
    }
}

import FoundationEssentials
import Logging
import StellarAPI
import StellarCore
import StellarGossip
import StellarRPC
import StellarState
import StellarSystem

/// Keeps the gossip keys of a secured cluster: a new one each week, and those that this node missed while it was disconnected.
///
/// A node that missed a change can take no part in gossip. It still has its certificate, and gets the keys of another node's
/// API. So no change has to wait for a node that is dead.
struct GossipKeys: Sendable {
    /// AES-GCM with random nonces is safe for 2^32 messages of one key (NIST SP 800-38D, section 8.3). A node of a large and busy
    /// cluster sends some thousand messages a second: 2^30 in a week.
    static let lifetime: Int64 = 7 * 86_400
    /// Nodes that a lost one calls in a round.
    private static let maximumCalls = 3
    private static let limit = Duration.seconds(3)

    var cluster: ClusterOperations
    var records: AccessRecords
    /// Of the APIs of all nodes.
    var port: Int
    var logger: Logger

    /// Fetches the keys that this node missed, and rotates the key if that is due.
    ///
    /// - Parameter dateCheck: Records whether peers reject this node because its date is wrong.
    func reconcile(dateCheck: Controller) async throws {
        await fetch(dateCheck: dateCheck)
        guard await isDue(now: WallClock.now()) else { return }
        try await change()
        logger.info("changed the gossip key of all nodes")
    }

    /// Gives the nodes that respond a new key, and takes the old ones from them.
    ///
    /// - Parameter removed: a node that does not get it.
    func change(without removed: String? = nil) async throws {
        let nodes = await cluster.nodes().filter { $0.id != removed }
        var random = RandomSource.system
        let new = GossipKey(using: &random)
        for change in [KeyChange.add, .use] { _ = try await cluster.changeKey(.init(change, new), of: nodes) }
        // Also those that a node has kept from an earlier change.
        let held = await cluster.keys(of: nodes).rings.flatMap { $0.keys.map(\.fingerprint) }
        for old in Set(held).subtracting([new.fingerprint]).sorted() {
            _ = try await cluster.changeKey(.init(removing: old), of: nodes)
        }
        try await records.setGossipKeyTime(WallClock.now())
        // A node that has missed all steps takes the new key in place of its own. One that has missed the last alone does not.
        let rings = await cluster.keys(of: nodes).rings
        if let keeper = rings.first(where: { $0.keys.count > 1 }) {
            throw AccessError(
                .unavailable,
                "\(keeper.node) still accepts an old gossip key; run: sctl cluster keys rotate"
            )
        }
    }

    /// One node changes the key: the first by name of those that are there.
    private func isDue(now: Int64) async -> Bool {
        if let last = records.gossipKeyTime {
            guard now - last >= Self.lifetime else { return false }
        } else {
            // The key of a cluster that was open before has no time.
            guard records.store.hasSynced, await !isAlone() else { return false }
        }
        return await cluster.nodes().availableIDs.min() == cluster.own.id
    }

    private func isAlone() async -> Bool {
        await cluster.gossip.members().allSatisfy { $0.isSelf || $0.state != .alive }
    }

    /// Asks nodes that gossip does not reach, and takes their keys in place of its own if they are newer. Several nodes can have
    /// missed a change together.
    private func fetch(dateCheck: Controller) async {
        let isAlone = await isAlone()
        let peers = await cluster.gossip.peers().filter { isAlone || !$0.isReached && $0.node != nil }
        if !isAlone { await dateCheck.attempt {} }
        for peer in peers.shuffled().prefix(isAlone ? Self.maximumCalls : 1) {
            guard let response = await ask(peer, dateCheck: dateCheck) else { continue }
            let (keys, old) = (response.keys.compactMap { GossipKey(Array($0)) }, await cluster.keyring.keys)
            let changed = records.gossipKeyTime ?? 0
            // A change that people make by hand has no time.
            guard let first = keys.first, first != old.first,
                response.changed > changed || isAlone && response.changed == changed
            else { continue }
            let steps =
                keys.map { (KeyChange.add, $0) } + [(.use, first)]
                + old.filter { !keys.contains($0) }.map { (.remove, $0) }
            for (change, key) in steps { _ = try? await cluster.changeKeyHere(.init(change, key)) }
            logger.notice(
                "took the gossip keys that changed while this node was disconnected",
                metadata: ["peer": "\(peer.address)"]
            )
            return
        }
    }

    /// Most failures mean that the peer is down. Without gossip this node knows no other clock, so a wrong date needs a person.
    private func ask(_ peer: JoinAddress, dateCheck: Controller) async -> PeerNodeGossipKeysResponse? {
        do {
            return try await keys(of: peer)
        } catch {
            if [.expired, .refusedAsExpired].contains(RPCError(of: error).tls?.code), await isAlone() {
                await dateCheck.attempt { throw error }
            }
            return nil
        }
    }

    private func keys(of peer: JoinAddress) async throws -> PeerNodeGossipKeysResponse? {
        guard let host = HostPort(peer.address, defaultPort: port)?.host else { return nil }
        let address = HostPort(host: host, port: port).description
        var name = peer.node
        // A node lists itself first. It must prove that name, which may be that of a removed one.
        if name == nil {
            name = try await cluster.clients.client(address, of: "", limit: Self.limit).cluster.nodes().first?.id
        }
        guard let name, !name.isEmpty else { return nil }
        return try await cluster.clients.client(address, of: name, limit: Self.limit).peerNode.gossipKeys()
    }
}

package import StellarCore

/// Decides how this node reaches each other node through WireGuard: at which endpoint, and directly or through a relay.
///
/// Every pair of nodes tries to connect directly, and both ends ping each other to find out whether that works. The pings also
/// keep NAT mappings open. No node has to know whether it is behind NAT.
///
/// WireGuard accepts a packet only from the peer that it would send the reply to (WireGuard paper, section 2), so both ends must
/// choose the same relay. Each node therefore publishes its ``relays``, and a pair uses the best one on both lists. If that relay
/// dies, both ends move to the next one without having to talk to each other.
package struct TunnelMesh: Sendable {
    /// Another node.
    package struct Peer: Sendable, Hashable {
        package var key: WireGuardKey
        /// The addresses to try, as `host:port`, best first.
        package var endpoints: [String]
        package var isPublic: Bool
        /// The peer's own ``TunnelMesh/relays``.
        package var relays: [String]
        /// Its containers' subnet, once it has one.
        package var subnet: IPv4Subnet?

        package init(key: WireGuardKey, endpoints: [String], isPublic: Bool, relays: [String], subnet: IPv4Subnet?) {
            (self.key, self.endpoints, self.isPublic) = (key, endpoints, isPublic)
            (self.relays, self.subnet) = (relays, subnet)
        }
    }

    /// The state of the direct path to a peer.
    private struct Path {
        var isUp = false
        /// The number of pings since the last reply, or since the path went down.
        var unanswered = 0
        /// The time of the last ping; nil if the next one is due now.
        var lastPing: Duration?
        var endpointIndex = 0
        /// Whether the path has worked before, and so probably will again.
        var hasFailed = false
    }

    /// Below the 30 seconds after which many routers forget a UDP mapping.
    static let idleInterval = Duration.seconds(20)
    /// A relay is checked more often, because its failure interrupts the traffic of healthy nodes.
    static let relayInterval = Duration.seconds(5)
    static let retryInterval = Duration.seconds(1)
    static let maximumUnanswered = 8
    /// WireGuard repeats a handshake after 5 seconds, so each endpoint gets at least one.
    static let (searchInterval, pingsPerEndpoint) = (Duration.seconds(2), 3)
    /// While a relay works, the search for a direct path to a hidden node pauses after this many tries of each endpoint.
    static let (searchRounds, searchPause) = (3, Duration.seconds(900))
    /// Replaces ``searchPause`` on a metered node. A search costs about 4 kB for each hidden node.
    static let meteredSearchPause = Duration.seconds(12 * 3600)
    /// The number of public nodes that a metered node keeps paths to. Each path costs about 60 MB a month.
    static let meteredRelays = 2
    /// Replaces ``maximumUnanswered`` for a path that the peer has probably closed.
    static let maximumUnansweredIfClosed = 3
    package static let maximumRelays = 8

    private let name: String
    package private(set) var peers: [String: Peer] = [:]
    private var paths: [String: Path] = [:]
    /// The best of the nodes that this one reaches directly. All nodes use the same order: public nodes first, then by name.
    package private(set) var relays: [String] = []
    /// The nodes that pay for their traffic, which may include this one.
    package var meteredNodes: Set<String> = []
    /// The peers that this metered node has removed from its device, so that their pings get no reply.
    private var closed: Set<String> = []

    package init(node: String) { name = node }

    /// Replaces the peers. Of several with one key, only the first is kept, because WireGuard identifies peers by key.
    package mutating func setPeers(_ all: [String: Peer]) {
        var keys: Set<WireGuardKey> = []
        let unique = all.sorted { $0.key < $1.key }.filter { $0.key != name && keys.insert($0.value.key).inserted }
        let (oldPeers, oldPaths) = (peers, paths)
        (peers, paths) = ([:], [:])
        for (node, peer) in unique {
            var path = (oldPeers[node]?.key == peer.key ? oldPaths[node] : nil) ?? Path()
            if oldPeers[node]?.endpoints != peer.endpoints { path = Path(isUp: path.isUp) }
            (peers[node], paths[node]) = (peer, path)
        }
        rankRelays()
    }

    /// Records that a peer answered a ping.
    package mutating func receiveReply(from node: String) {
        let wasUp = isDirect(node)
        paths[node]?.isUp = true
        paths[node]?.unanswered = 0
        if !wasUp { rankRelays() }
    }

    /// Whether the direct path to a node works.
    package func isDirect(_ node: String) -> Bool { paths[node]?.isUp ?? false }

    /// The node that forwards the traffic to `node`; nil if it is sent directly.
    package func relay(to node: String) -> String? {
        // A node on the peer's list may be relaying for others. It never uses a second relay, so packets cannot loop.
        // After closing a path, this node needs the relay to receive the peer's new list.
        guard !isDirect(node), let theirs = peers[node]?.relays else { return nil }
        guard !theirs.contains(name) || closed.contains(node) else { return nil }
        return relays.first(where: theirs.contains)
    }

    /// Advances the time, and returns the nodes to ping. Call it about once per second.
    ///
    /// - Parameter alive: The nodes that gossip reaches, by any path.
    package mutating func pings(at now: Duration, alive: Set<String>) -> [String] {
        let isMetered = meteredNodes.contains(name)
        closed = isMetered ? Set(peers.keys.filter(isSpare)) : []
        for node in closed { paths[node] = Path() }
        if !closed.isEmpty { rankRelays() }
        let inUse = isMetered ? [] : Set(peers.keys.compactMap(relay))
        var due: [String] = []
        for (node, var path) in paths where !closed.contains(node) {
            let seemsClosed = seemsClosed(by: node)
            let upInterval = inUse.contains(node) ? Self.relayInterval : Self.idleInterval
            var interval = path.unanswered > 0 || seemsClosed ? Self.retryInterval : upInterval
            if !path.isUp {
                // Other sites are often offline, and start their own search when they return.
                let canWait = alive.contains(node) || isMetered && relay(to: node) != nil
                let pause = isMetered ? Self.meteredSearchPause : Self.searchPause
                interval = canWait && isExhausted(path, to: node) ? pause : Self.searchInterval
            }
            if let last = path.lastPing, now - last < interval { continue }
            let limit = seemsClosed ? Self.maximumUnansweredIfClosed : Self.maximumUnanswered
            let hasFailed = path.isUp && path.unanswered >= limit
            if hasFailed { path = Path(hasFailed: !seemsClosed) }
            if !path.isUp { path.endpointIndex = path.unanswered / Self.pingsPerEndpoint }
            path.unanswered += 1
            path.lastPing = now
            paths[node] = path
            if hasFailed { rankRelays() }
            due.append(node)
        }
        return due.sorted()
    }

    /// Whether a public node ranks below the first ``meteredRelays``, and one of those can relay to it.
    private func isSpare(_ node: String) -> Bool {
        let kept = relays.prefix(Self.meteredRelays)
        guard let peer = peers[node], peer.isPublic, kept.count == Self.meteredRelays else { return false }
        return kept.allSatisfy { $0 < node && peers[$0]?.isPublic == true }
            && kept.contains(where: peer.relays.contains)
    }

    /// Whether a metered peer no longer lists this node. The list may be out of date, so only pings can confirm that.
    private func seemsClosed(by node: String) -> Bool {
        guard meteredNodes.contains(node), let theirs = peers[node]?.relays else { return false }
        return theirs.count < Self.maximumRelays && !theirs.contains(name)
    }

    private func isExhausted(_ path: Path, to node: String) -> Bool {
        guard let peer = peers[node], !peer.isPublic || meteredNodes.contains(node), !path.hasFailed else {
            return false
        }
        return path.unanswered.isMultiple(of: Self.searchRounds * Self.pingsPerEndpoint * max(peer.endpoints.count, 1))
    }

    private mutating func rankRelays() {
        let ranked = peers.filter { isDirect($0.key) }.map { ($0.value.isPublic ? 0 : 1, $0.key) }.sorted(by: <)
        relays = ranked.prefix(Self.maximumRelays).map(\.1)
    }

    /// The settings of the WireGuard device's peers, ordered by node name.
    package var devicePeers: [WireGuardPeer] {
        var networks: [String: Set<String>] = [:]
        for (node, peer) in peers {
            let nextHop = relay(to: node) ?? node
            networks[node, default: []].insert("\(IPv4Address.tunnelProbe(of: node))/32")
            networks[nextHop, default: []].insert("\(IPv4Address.tunnel(of: node))/32")
            if let subnet = peer.subnet { networks[nextHop]?.insert(subnet.description) }
        }
        return peers.filter { !closed.contains($0.key) }.sorted { $0.key < $1.key }.map { node, peer in
            let index = paths[node]?.endpointIndex ?? 0
            return WireGuardPeer(
                key: peer.key,
                endpoint: peer.endpoints.isEmpty ? nil : peer.endpoints[index % peer.endpoints.count],
                answers: isDirect(node),
                networks: networks[node] ?? []
            )
        }
    }
}

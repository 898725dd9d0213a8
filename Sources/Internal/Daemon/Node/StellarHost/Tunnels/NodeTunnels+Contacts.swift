import Logging
package import StellarAPI
import StellarCore
import StellarNet
import StellarPeers
import StellarRPC
import StellarState
import StellarStore
import StellarSystem
import SwiftProtobuf

/// A node's tunnel settings, as it reported them in a call outside the tunnel.
struct TunnelIntroduction {
    /// Long enough for the store to deliver the node's record.
    static let lifetime = Duration.seconds(600)

    var status: TunnelStatus
    /// The addresses to try until the store has the node's own list.
    var hosts: [String]
    /// The stamp of the stored record when the call was made.
    var replaces: StoreStamp?
    var time: Duration
    /// The number of calls that got through since gossip last reached the node.
    var calls: Int
}

/// Reconnects to the nodes that gossip does not reach.
///
/// Keys are replicated through the tunnels, so a node that is new or has a new key needs another way in. It calls the API of
/// another node directly, and the two exchange their settings. That needs only an outbound connection.
extension NodeTunnels {
    enum Contact: Hashable {
        /// Join gossip through a tunnel. The relay is part of the value, so that a new path is tried at once.
        case gossip(node: String, relay: String?)
        /// Exchange settings with a known node.
        case node(String)
        /// Exchange settings with whichever node has a configured address.
        case seed(String)
    }

    private static let callLimit = Duration.seconds(8)
    /// With the backoff between them, this many calls take about half a minute.
    private static let callsUntilBlocked = 8
    private static let maximumAddresses = 16

    func contactMissingNodes() async {
        await withDiscardingTaskGroup { group in
            repeat {
                await renewCallers()
                let wanted = await wantedContacts()
                for contact in contacts.start(wanted, at: now) { group.addTask { await self.make(contact) } }
            } while (try? await clock.sleep(for: .seconds(1))) != nil
        }
        if let clients = callers?.clients { await clients.close() }
    }

    /// A configured peer may be a removed node, and whoever answers gets a tunnel. Keys are checked only in a handshake, so
    /// a removal also ends the open connections.
    private func renewCallers() async {
        let removed = Set(store.keys(in: Tables.removedNodes))
        guard callers?.removed != removed else { return }
        let old = callers?.clients
        let clients = await cluster.clients.restrictedToListedNodes(in: AccessRecords(store: store))
        callers = (clients, removed)
        await old?.close()
    }

    private func wantedContacts() async -> [Contact] {
        let alive = await aliveNodes()
        for node in introductions.keys where alive.contains(node) || mesh.isDirect(node) {
            introductions[node]?.calls = 0
        }
        guard await cluster.gossip.members().searchesForMissingNodes else { return [] }
        let known = Set(store.keys(in: Tables.nodeAddresses)).union(mesh.peers.keys).subtracting([cluster.own.id])
        let missing = known.subtracting(alive)
        let indirect = missing.filter { !mesh.isDirect($0) }
        var wanted = missing.subtracting(indirect).map { Contact.gossip(node: $0, relay: nil) }
        // A tunnel outlives its daemon, so even a missing node that answers pings may never come back.
        if known.isEmpty || !missing.isEmpty { wanted += settings.seeds.map(Contact.seed) }
        wanted += indirect.compactMap { node in mesh.relay(to: node).map { .gossip(node: node, relay: $0) } }
        return wanted + indirect.map(Contact.node)
    }

    private func make(_ contact: Contact) async {
        defer { contacts.finish(contact, at: now) }
        switch contact {
        case .gossip(let node, _):
            if let status = status(of: node) { await join("\(IPv4Address.tunnel(of: node)):\(status.gossipPort)") }
        case .node(let node):
            guard let addresses = store.addresses(of: node) else { return }
            for host in endpointOrder.hosts(of: addresses) {
                let address = HostPort(host: host, port: Int(addresses.apiPort))
                if (try? await introduce(at: address, to: node)) != nil { return }
            }
        case .seed(let seed):
            guard let address = HostPort(seed) else { return }
            do { try await introduce(at: address, to: "") } catch {
                let reason = RPCError(of: error).message
                guard !Task.isCancelled, seedErrors.updateValue(reason, forKey: seed) != reason else { return }
                logger.notice("cannot reach a configured peer", metadata: ["peer": "\(seed)", "reason": "\(reason)"])
            }
        }
    }

    /// - Parameter node: The name that must be on the certificate, or empty for any node of the cluster.
    private func introduce(at address: HostPort, to node: String) async throws {
        guard let clients = callers?.clients else { return }
        let client = try await clients.client(address.description, of: node, limit: Self.callLimit)
        let answer = try await client.peerNode.exchangeTunnels(introduction)
        let hosts = await HostResolver.addresses(of: address.host, includesIPv6: true, clock: clock)
        try await record(answer, reachedAt: hosts.sorted())
    }

    /// Handles another node's call, and returns this node's settings.
    package func exchange(_ message: PeerNodeTunnel) async throws -> PeerNodeTunnel {
        try await record(message, reachedAt: nil)
        return introduction
    }

    private var introduction: PeerNodeTunnel {
        var message = PeerNodeTunnel()
        (message.node, message.key) = (cluster.own.id, status.key)
        (message.port, message.gossipPort) = (UInt32(status.port), UInt32(status.gossipPort))
        message.addresses = store.addresses(of: cluster.own.id).map { $0.public + $0.local } ?? []
        return message
    }

    /// - Parameter reachedAt: The addresses that this node called; nil if the other node called.
    private func record(_ message: PeerNodeTunnel, reachedAt: [String]?) async throws {
        guard !message.node.isEmpty, WireGuardKey(message.key) != nil, let port = UInt16(exactly: message.port),
            port > 0,
            let gossipPort = UInt16(exactly: message.gossipPort)
        else { throw StellarError(.invalidArgument, "a tunnel needs a node name, a WireGuard key and valid ports") }
        guard message.node != cluster.own.id else { return }
        let earlier = introductions[message.node]
        guard earlier != nil || introductions.count < IPv4Subnet.maximumNodes else {
            throw StellarError(.resourceExhausted, "too many nodes are connecting")
        }
        introductions[message.node] = TunnelIntroduction(
            status: TunnelStatus(key: message.key, port: port, gossipPort: gossipPort),
            hosts: (reachedAt ?? []) + message.addresses.prefix(Self.maximumAddresses),
            replaces: store.entry(message.node, in: Tables.nodeTunnels)?.stamp,
            time: now,
            calls: (earlier?.calls ?? 0) + (reachedAt == nil ? 0 : 1)
        )
        loadPeers()
        try await applyPeers()
    }

    /// Describes the nodes whose API answers although no tunnel comes up.
    func blockedTunnels() -> [String] {
        introductions.filter { $0.value.calls >= Self.callsUntilBlocked }.map { node, introduction in
            "\(node) answers on its API port, but not through WireGuard; allow \(introduction.status.port)/udp in the "
                + "firewalls between the two nodes"
        }.sorted()
    }
}

import StellarSystem

/// The identity, addresses, encryption settings and peers of a ``GossipNode``.
package struct GossipNodeConfiguration: Sendable {
    /// The node's name, unique in the cluster: 1 to 255 bytes, without control characters.
    package var name: String
    /// The local UDP and TCP address. Defaults to all IPv4 addresses; `[::]` listens on both IPv4 and IPv6. Port 0
    /// selects a port that is free for both protocols.
    package var bind = GossipEndpoint(address: .wildcard, port: PeerAddress.defaultPort)
    /// The address that peers use to reach this node. Set it if the node is behind NAT.
    ///
    /// If nil, the bind address is used. With a wildcard bind address, the node uses the source address of the route to
    /// its first peer. Port 0 means the bound port.
    package var advertise: GossipEndpoint?
    package var timing = GossipTiming.lan
    /// The cluster name that prefixes every datagram and stream, at most 255 bytes. Messages with a different label are
    /// dropped. Leave it empty to interoperate with memberlist before 0.3.
    package var label = ""
    /// The encryption keys. If nil, gossip is not encrypted and any host can send messages.
    package var keyring: Keyring?
    /// Whether unencrypted messages are dropped when a keyring is set.
    ///
    /// To enable encryption on a running cluster, do three rolling restarts: with the key and with this flag and
    /// ``encryptsOutgoing`` off, then with ``encryptsOutgoing`` on, then with both on.
    package var verifiesIncoming = true
    /// Whether outgoing messages are encrypted when a keyring is set.
    package var encryptsOutgoing = true
    /// Whether outgoing messages are compressed. Compressed incoming messages are always accepted.
    package var compresses = true
    /// Application metadata for this node, replicated to all members. At most 512 bytes.
    package var metadata: [UInt8] = []
    /// See ``MembershipMachine/accepts``.
    package var accepts: (@Sendable (Alive) -> Bool)?
    /// The protocol versions that the node announces. Peers reject a push/pull if the application version range is
    /// incompatible with the other nodes (Serf uses 2 to 5).
    package var versions = ProtocolVersions.ours
    /// Seed peers, retried for as long as the node runs. See ``PeerAddress`` for the format.
    package var peers: [String] = []
    package var rejoin = RejoinConfiguration()

    package init(name: String) {
        self.name = name
    }

    /// Validates the configuration and returns the parsed peer addresses.
    ///
    /// - Throws: ``GossipNodeError`` with code `invalid`.
    func checked() throws -> [PeerAddress] {
        guard WireLimits.isSound(name: name) else {
            throw GossipNodeError(
                .invalid,
                "invalid node name \(String(reflecting: name)): it must have 1 to \(WireLimits.name) bytes "
                    + "and no control characters"
            )
        }
        guard label.utf8.count <= WireLimits.label else {
            throw GossipNodeError(
                .invalid,
                "the cluster name has \(label.utf8.count) bytes; at most \(WireLimits.label) are allowed"
            )
        }
        guard metadata.count <= WireLimits.metadata else { throw Self.metadataTooLong(metadata.count) }
        return try peers.map { text in
            guard let peer = PeerAddress(text) else {
                throw GossipNodeError(
                    .invalid,
                    "invalid peer \(String(reflecting: text)): it must be HOST, HOST:PORT, an IPv6 address "
                        + "or [IPv6]:PORT"
                )
            }
            return peer
        }
    }

    static func metadataTooLong(_ count: Int) -> GossipNodeError {
        GossipNodeError(
            .invalid,
            "the node's metadata has \(count) bytes; at most \(WireLimits.metadata) are allowed"
        )
    }
}

extension WireLimits {
    /// Returns whether `name` is a valid node name, which is safe to display, log and compare.
    static func isSound(name: String) -> Bool {
        NodeName.isValid(name)
    }
}

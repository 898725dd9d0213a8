import StellarCore
import StellarSystem

/// The identity, addresses, encryption settings and peers of a ``GossipNode``.
public struct GossipNodeConfiguration: Sendable {
    /// The node's name, unique in the cluster: 1 to 255 bytes, without control characters.
    public var name: String
    /// The local UDP and TCP address. Defaults to `0.0.0.0:7946`; `[::]` listens on both IPv4 and IPv6. Port 0
    /// selects a port that is free for both protocols.
    public var bind = GossipEndpoint(address: .wildcard, port: PeerAddress.defaultPort)
    /// The address that peers use to reach this node. Set it if the node is behind NAT.
    ///
    /// If nil, the bind address is used. With a wildcard bind address, the node uses the source address of the route to
    /// its first peer. Port 0 means the bound port.
    public var advertise: GossipEndpoint?
    /// The intervals and timeouts of the protocol. Defaults to ``GossipTiming/lan``.
    public var timing = GossipTiming.lan
    /// The cluster name that prefixes every datagram and stream, at most 255 bytes. Messages with a different label are
    /// dropped. Leave it empty to interoperate with memberlist before 0.3.
    public var label = ""
    /// The encryption keys. If nil, gossip is not encrypted and any host can send messages.
    public var keyring: Keyring?
    /// Whether unencrypted messages are dropped when a keyring is set.
    ///
    /// To enable encryption on a running cluster, do three rolling restarts: with the key and with this flag and
    /// ``encryptsOutgoing`` off, then with ``encryptsOutgoing`` on, then with both on.
    public var verifiesIncoming = true
    /// Whether outgoing messages are encrypted when a keyring is set.
    public var encryptsOutgoing = true
    /// Whether outgoing messages are compressed. Compressed incoming messages are always accepted.
    package var compresses = true
    /// Application metadata for this node, replicated to all members. At most 512 bytes.
    public var metadata: [UInt8] = []
    /// See ``MembershipMachine/accepts``.
    package var accepts: (@Sendable (Alive) -> Bool)?
    /// The protocol versions that the node announces. Peers reject a push/pull if the application version range is
    /// incompatible with the other nodes (Serf uses 2 to 5).
    package var versions = ProtocolVersions.ours
    /// Seed peers, retried for as long as the node runs. Each is `HOST`, `HOST:PORT`, an IPv6 address or
    /// `[IPv6]:PORT`. The default port is 7946.
    public var peers: [String] = []
    /// A file in which the node saves the members that it has seen, so that it finds them again after a restart.
    ///
    /// The directory must exist. Read and write errors are only logged. If nil, a restarted node knows only ``peers``.
    public var knownPeersPath: String?
    package var rejoin = RejoinConfiguration()

    /// Creates a configuration for an unencrypted node that listens on `0.0.0.0:7946`.
    public init(name: String) {
        self.name = name
    }

    /// Validates the configuration and returns the parsed peer addresses.
    ///
    /// - Throws: `StellarError` with code `invalidArgument`.
    func checked() throws -> [PeerAddress] {
        guard NodeName.isValid(name) else {
            throw StellarError(
                .invalidArgument,
                "invalid node name \(String(reflecting: name)): it must have 1 to \(WireLimits.name) bytes "
                    + "and no control characters"
            )
        }
        guard label.utf8.count <= WireLimits.label else {
            throw StellarError(
                .invalidArgument,
                "the cluster name has \(label.utf8.count) bytes; at most \(WireLimits.label) are allowed"
            )
        }
        guard metadata.count <= WireLimits.metadata else { throw Self.metadataTooLong(metadata.count) }
        if let advertise, advertise.address.isWildcard {
            throw StellarError(.invalidArgument, "cannot advertise \(advertise): use an address that peers can reach")
        }
        try timing.validate()
        return try peers.map { text in
            guard let peer = PeerAddress(text) else {
                throw StellarError(
                    .invalidArgument,
                    "invalid peer \(String(reflecting: text)): it must be HOST, HOST:PORT, an IPv6 address "
                        + "or [IPv6]:PORT"
                )
            }
            return peer
        }
    }

    static func metadataTooLong(_ count: Int) -> StellarError {
        StellarError(
            .invalidArgument,
            "the node's metadata has \(count) bytes; at most \(WireLimits.metadata) are allowed"
        )
    }
}

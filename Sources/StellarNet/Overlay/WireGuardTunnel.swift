import FoundationEssentials
package import StellarCore

/// A WireGuard public key: a 32-byte Curve25519 point (RFC 7748), in base64.
package struct WireGuardKey: Sendable, Hashable, LosslessStringConvertible {
    package let description: String

    private static let bytes = 32

    /// Returns nil unless the text is canonical base64 of 32 bytes. One malformed peer key would make `wg` reject the
    /// whole command.
    package init?(_ text: String) {
        guard let data = Data(base64Encoded: text), data.count == Self.bytes, data.base64EncodedString() == text else {
            return nil
        }
        description = text
    }
}

/// A remote host's WireGuard key and port.
package struct WireGuardEnd: Sendable, Hashable {
    package var key: WireGuardKey
    package var port: UInt16

    package init(key: WireGuardKey, port: UInt16) {
        self.key = key
        self.port = port
    }
}

/// This host's end of its encrypted tunnels: one device for all other nodes.
package struct WireGuardTunnel: Sendable, Hashable {
    /// Another node. Only packets from its subnet are accepted.
    package struct Peer: Sendable, Hashable {
        package var key: WireGuardKey
        package var address: IPv4Address
        package var port: UInt16
        package var subnet: IPv4Subnet
        package var mtu: UInt32?
    }

    /// The UDP port.
    package var port: UInt16
    /// Whether other nodes can reach this host only after it has sent to them.
    package var isBehindNAT = false
    package var peers: [Peer] = []

    init(port: UInt16) { self.port = port }

    /// The encapsulation overhead: the outer IPv4 (20), UDP (8) and WireGuard (16) headers, and the tag (16).
    static let overheadBytes: UInt32 = 60

    /// Adds a peer. Returns false if another peer has the same key, because the kernel identifies peers by key and
    /// would drop one of the subnets.
    mutating func add(_ peer: OverlayPeer, _ end: WireGuardEnd) -> Bool {
        guard !peers.contains(where: { $0.key == end.key }) else { return false }
        peers.append(Peer(key: end.key, address: peer.address, port: end.port, subnet: peer.subnet, mtu: peer.mtu))
        return true
    }
}

/// The state of a WireGuard device, parsed from `wg show NAME dump` (wg(8)).
struct WireGuardState: Hashable {
    struct Peer: Hashable {
        /// The peer's `address:port`, which WireGuard updates if the peer roams.
        var endpoint: String
        var networks: String
        /// The time of the last handshake, in seconds since 1970; 0 without one.
        var handshake: Int
        var keepalive: String
    }

    var publicKey = ""
    var port: UInt16 = 0
    var peers: [String: Peer] = [:]

    /// The session lifetime (`REJECT_AFTER_TIME`, WireGuard paper, section 6.1). An older handshake means that the peer
    /// is not answering at its endpoint.
    private static let sessionSeconds = 180
    /// The keepalive interval in seconds, which keeps NAT mappings open (wg(8)).
    private static let keepaliveSeconds = 25

    /// Parses a dump. The first line describes the device, even if it is unconfigured.
    init(dump: String) {
        for (index, line) in dump.split(separator: "\n").enumerated() {
            let fields = line.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
            if index == 0, fields.count >= 3 {
                (publicKey, port) = (fields[1], UInt16(fields[2]) ?? 0)
            } else if fields.count >= 8 {
                peers[fields[0]] = Peer(
                    endpoint: fields[2],
                    networks: fields[3],
                    handshake: Int(fields[4]) ?? 0,
                    keepalive: fields[7]
                )
            }
        }
    }

    /// Returns the arguments for `wg set NAME` that bring the device up to date, or none if nothing differs.
    ///
    /// - Parameters:
    ///   - ownKey: The public key for the private key in `keyPath`.
    ///   - earlier: The previously applied tunnel, or nil after the daemon starts.
    ///   - now: The current time in seconds since 1970.
    func changes(
        to tunnel: WireGuardTunnel,
        ownKey: WireGuardKey,
        keyPath: String,
        earlier: WireGuardTunnel?,
        now: Int
    ) -> [String] {
        var arguments: [String] = []
        if publicKey != ownKey.description { arguments += ["private-key", keyPath] }
        if port != tunnel.port { arguments += ["listen-port", "\(tunnel.port)"] }
        let keys = Set(tunnel.peers.map(\.key.description))
        for key in peers.keys.sorted() where !keys.contains(key) { arguments += ["peer", key, "remove"] }
        let keepalive = tunnel.isBehindNAT ? "\(Self.keepaliveSeconds)" : "off"
        for peer in tunnel.peers {
            let present = peers[peer.key.description]
            var changes: [String] = []
            let endpoint = "\(peer.address):\(peer.port)"
            let answers = now - (present?.handshake ?? 0) < Self.sessionSeconds
            let hasMoved = earlier?.peers.contains {
                $0.key == peer.key && ($0.address, $0.port) != (peer.address, peer.port)
            }
            if present?.endpoint != endpoint, !answers || hasMoved ?? false { changes += ["endpoint", endpoint] }
            if present?.networks != peer.subnet.description { changes += ["allowed-ips", peer.subnet.description] }
            if present?.keepalive ?? "off" != keepalive { changes += ["persistent-keepalive", keepalive] }
            if !changes.isEmpty { arguments += ["peer", peer.key.description] + changes }
        }
        return arguments
    }
}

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

/// The settings of one peer of a WireGuard device.
package struct WireGuardPeer: Sendable, Hashable {
    var key: WireGuardKey
    /// The `host:port` to send to; nil if only the peer can start the connection.
    var endpoint: String?
    /// Whether the peer answers. If so, it keeps the endpoint that WireGuard has learned from its packets.
    var answers: Bool
    /// The networks that are sent to the peer and accepted from it, in CIDR notation.
    var networks: Set<String>
}

/// The state of a WireGuard device, parsed from `wg show NAME dump` (wg(8)).
package struct WireGuardState: Sendable, Hashable {
    struct Peer: Hashable {
        var presharedKey: String
        /// The peer's `address:port`, which WireGuard updates if the peer roams.
        var endpoint: String
        var networks: Set<String>
        /// The time of the last handshake, in seconds since 1970; 0 without one.
        var handshake: Int
    }

    var publicKey = ""
    var port: UInt16 = 0
    var peers: [String: Peer] = [:]

    /// The session lifetime (`REJECT_AFTER_TIME`, WireGuard paper, section 6.1). An older handshake means that the peer
    /// is not answering at its endpoint.
    private static let sessionSeconds = 180

    /// Parses a dump. The first line describes the device, even if it is unconfigured.
    init(dump: String) {
        for (index, line) in dump.split(separator: "\n").enumerated() {
            let fields = line.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
            if index == 0, fields.count >= 3 {
                (publicKey, port) = (fields[1], UInt16(fields[2]) ?? 0)
            } else if fields.count >= 8 {
                peers[fields[0]] = Peer(
                    presharedKey: fields[1],
                    endpoint: fields[2],
                    networks: Set(fields[3].split(separator: ",").map(String.init)),
                    handshake: Int(fields[4]) ?? 0
                )
            }
        }
    }

    /// Whether the device sends the packets for an address to this peer, and has a session with it.
    ///
    /// - Parameter now: The current time in seconds since 1970.
    package func carries(_ address: IPv4Address, to key: WireGuardKey, now: Int) -> Bool {
        guard let peer = peers[key.description] else { return false }
        return peer.networks.contains("\(address)/32") && now - peer.handshake < Self.sessionSeconds
    }

    /// Returns the input for `wg addconf NAME` that sets the preshared key of the peers that lack it; empty if none does.
    func configuration(giving wanted: [WireGuardPeer], presharedKey: String) -> String {
        wanted.filter { peers[$0.key.description]?.presharedKey != presharedKey }.map { peer in
            // A section replaces the peer's networks, so it must repeat them.
            "[Peer]\nPublicKey = \(peer.key)\nPresharedKey = \(presharedKey)\n"
                + peer.networks.sorted().map { "AllowedIPs = \($0)\n" }.joined()
        }.joined()
    }

    /// Returns the arguments for `wg set NAME` that bring the peers up to date, or none if nothing differs.
    func changes(to wanted: [WireGuardPeer]) -> [String] {
        var arguments: [String] = []
        let keys = Set(wanted.map(\.key.description))
        for key in peers.keys.sorted() where !keys.contains(key) { arguments += ["peer", key, "remove"] }
        for peer in wanted {
            let present = peers[peer.key.description]
            var changes: [String] = []
            let keepsEndpoint = peer.answers && present?.endpoint ?? "(none)" != "(none)"
            if let endpoint = peer.endpoint, present?.endpoint != endpoint, !keepsEndpoint {
                changes += ["endpoint", endpoint]
            }
            if present?.networks != peer.networks {
                changes += ["allowed-ips", peer.networks.sorted().joined(separator: ",")]
            }
            if !changes.isEmpty { arguments += ["peer", peer.key.description] + changes }
        }
        return arguments
    }
}

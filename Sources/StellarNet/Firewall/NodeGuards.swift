package import StellarCore

/// Firewall settings that keep containers away from the daemons, and outside hosts out of the overlay.
///
/// Containers cannot reach the API or gossip ports of any node. This includes containers on other nodes that connect to
/// this node's gateway address:
///
///     -A INPUT -i stellar0 -j STELLAR-stellar0-own
///     -A INPUT -s 172.16.4.0/22 -j STELLAR-stellar0-own
///     -A STELLAR-stellar0-own -p tcp -m tcp --dport 9000 -j REJECT --reject-with tcp-reset
///     -A FORWARD -i stellar0 -m conntrack --ctstate NEW -j STELLAR-stellar0-api
///     -A STELLAR-stellar0-api -d 10.0.0.2/32 -p tcp -m tcp --dport 9000 -j REJECT --reject-with tcp-reset
///
/// With an encrypted overlay, the `mangle` table drops unencrypted packets that have a container's source address:
///
///     -A PREROUTING -j STELLAR-stellar0-wg
///     -A STELLAR-stellar0-wg -i wg-stellar0 -j RETURN
///     -A STELLAR-stellar0-wg -s 172.16.0.0/21 -j DROP
package struct NodeGuards: Sendable, Hashable {
    /// The ports of this host that containers may not use; nil allows all.
    package var own: GuardedHost?
    /// The blocked ports of the other nodes.
    package var others: [GuardedHost]
    /// The API port at each address that a node reports. The IPv6 rules guard these addresses.
    package var apiPorts: [String: UInt16] = [:]
    /// The subnets of the other nodes, including those without a route.
    package var otherSubnets: [IPv4Subnet]
    /// The host's own networks inside the cluster network. Their hosts are not containers, even if another node claimed
    /// the range.
    package var foreign: [ForeignNetwork]
    /// Whether traffic from containers on other nodes must arrive through WireGuard.
    package var isEncrypted: Bool
    /// The UDP port of the WireGuard overlay.
    package var wireguardPort: UInt16?
    /// Whether containers are denied access to link-local addresses, where clouds serve instance metadata and credentials.
    package var blocksMetadata = false
    /// The interfaces that the operator exempts from ``NetworkBoundary``.
    package var trustedInterfaces: [String] = []

    package init(
        own: GuardedHost? = nil,
        others: [GuardedHost] = [],
        otherSubnets: [IPv4Subnet] = [],
        foreign: [ForeignNetwork] = [],
        isEncrypted: Bool = false
    ) {
        (self.own, self.others, self.otherSubnets) = (own, others, otherSubnets)
        (self.foreign, self.isEncrypted) = (foreign, isEncrypted)
    }
}

/// Each jump comes first in its chain, so that the host's own ACCEPT rules cannot bypass it.
extension NodeFirewall {
    private var exceptions: [String] {
        guards.foreign.filter { network in guards.otherSubnets.contains { $0.overlaps(network.subnet) } }.map {
            "-s \($0.subnet) -i \($0.link) -j RETURN"
        }
    }

    /// RFC 3927. Most clouds use 169.254.169.254, and some use other addresses in this range.
    private static let linkLocal = "169.254.0.0/16"

    /// Masquerading keeps the source port if it can. From the overlay's port, a container would get the overlay's packets.
    var overlayPortRemapping: [String] {
        guards.wireguardPort.map {
            ["-p udp -m udp --sport \($0) -j MASQUERADE --to-ports 61000-65535"]
        } ?? []
    }

    var portGuards: [FirewallChain] {
        let forwarded = "-i \(bridge) -m conntrack --ctstate NEW"
        let metadata =
            guards.blocksMetadata ? ["-d \(Self.linkLocal) -j REJECT --reject-with icmp-admin-prohibited"] : []
        let wireguard = guards.others.compactMap { node in
            guards.wireguardPort.map { "-d \(node.address)/32 -p udp -m udp --dport \($0) -j DROP" }
        }
        let own = guards.own?.rules("") ?? []
        let sources = ["-i \(bridge)"] + IPv4Subnet.merged(guards.otherSubnets).map { "-s \($0)" }
        return [
            FirewallChain(
                name: "\(chain)-own",
                rules: own.isEmpty ? [] : exceptions + own,
                jumps: sources.map { .init(builtin: "INPUT", condition: $0, position: 1) },
                stays: .first
            ),
            FirewallChain(
                name: "\(chain)-api",
                rules: guards.others.flatMap { $0.rules("-d \($0.address)/32 ") } + wireguard + metadata,
                jumps: [.init(builtin: "FORWARD", condition: forwarded, position: 1)],
                stays: .first
            ),
        ]
    }

    var sourceGuard: FirewallChain {
        let fromNodes = [Overlay(bridge: bridge).wireguardName, "lo"].map { "-i \($0) -j RETURN" }
        // Only nodes may use tunnel addresses, because the host's own firewall does not apply to them.
        let tunnels = ["-s", "-d"].map { "\($0) \(IPv4Subnet.tunnels) -j DROP" }
        let trusted = fromNodes + tunnels + ["-i \(bridge) -j RETURN"] + exceptions
        let forged = IPv4Subnet.merged(guards.otherSubnets + [subnet]).map { "-s \($0) -j DROP" }
        return FirewallChain(
            name: "\(chain)-wg",
            rules: guards.isEncrypted ? trusted + forged : [],
            jumps: [.init(builtin: "PREROUTING", position: 1)],
            stays: .first
        )
    }
}

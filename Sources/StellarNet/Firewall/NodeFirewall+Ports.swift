import StellarCore

/// The rules for published ports. Changing them does not affect established connections, because the kernel applies the
/// `nat` table only to a connection's first packet.
///
/// Packets to any address of this host, including packets from the host itself, are forwarded to a container. The
/// gateway address is excluded because the nameserver listens there:
///
///     -A PREROUTING ! -d 172.16.0.1/32 -m addrtype --dst-type LOCAL -j STELLAR-stellar0-pub
///     -A OUTPUT ! -d 172.16.0.1/32 -m addrtype --dst-type LOCAL -j STELLAR-stellar0-pub
///     -A STELLAR-stellar0-pub -p tcp -m tcp --dport 8080 -j DNAT --to-destination 172.16.0.2:80
///
/// Replies must return through this host. A container therefore sees the gateway as the source if the client is
/// 127.0.0.1 or a container on this node. ``ClientAddress`` explains the sources for containers on other nodes:
///
///     -A POSTROUTING -m conntrack --ctstate DNAT -j STELLAR-stellar0-src
///     -A STELLAR-stellar0-src -s 127.0.0.0/8 -d 172.16.0.0/22 -j SNAT --to-source 172.16.0.1
///     -A STELLAR-stellar0-src -d 172.16.4.0/22 -g STELLAR-stellar0-far
///     -A STELLAR-stellar0-far -s 10.0.0.0/8 -j SNAT --to-source 172.16.0.1
///     -A STELLAR-stellar0-far -j SNAT --to-source 172.16.0.0
///
/// Connections from 127.0.0.1 need `route_localnet` (ip-sysctl.rst) on the interfaces that lead to containers. That
/// would expose the host's loopback services to containers and neighbours (CVE-2020-8558), so the `mangle` table drops
/// such packets:
///
///     -A PREROUTING -d 127.0.0.0/8 ! -i lo -j STELLAR-stellar0-lo
///     -A STELLAR-stellar0-lo -j DROP
extension NodeFirewall {
    private static let loopback = "127.0.0.0/8"

    var hasPorts: Bool { forwards?.isEmpty == false }

    /// The container subnets of other nodes.
    var remoteSubnets: [IPv4Subnet] { IPv4Subnet.merged(reachable.filter { network.contains($0) && $0 != subnet }) }

    /// Masquerades a container's connections to its own node's published ports. Otherwise the reply would come from an
    /// unexpected address, and another node would take the connection for a direct one and apply ``NetworkPolicy``.
    var hairpin: [String] {
        guard hasPorts else { return [] }
        return ["-d \(subnet) -m conntrack --ctstate DNAT -j MASQUERADE"]
            + remoteSubnets.map {
                "-d \($0) -m conntrack --ctstate DNAT ! --ctorigdst \(subnet) -j SNAT --to-source \(gateway)"
            }
    }

    /// Accepts published-port traffic on a host that drops forwarded packets by default.
    var forwardedPorts: [String] {
        guard hasPorts else { return [] }
        return ([subnet] + remoteSubnets).flatMap { subnet in
            ["-d", "-s"].map { "\($0) \(subnet) -m conntrack --ctstate DNAT -j ACCEPT" }
        }
    }

    func portChains(_ forwards: [PortForward]) -> [FirewallChain] {
        let local = "! -d \(gateway)/32 -m addrtype --dst-type LOCAL"
        let translated = "-m conntrack --ctstate DNAT"
        let remoteSources = FirewallChain(
            name: "\(chain)-far",
            rules: forwards.isEmpty ? [] : remoteSourceRules,
            jumps: []
        )
        var sources = ["-s \(Self.loopback) -d \(subnet) -j SNAT --to-source \(gateway)", "-s \(subnet) -j RETURN"]
        // With `-j`, ``FirewallChain`` would take these rules for outdated jumps and delete them.
        sources += remoteSubnets.map { "-d \($0) -g \(remoteSources.name)" }
        // The host's own masquerading, such as a VPN's, would give the client the gateway's address.
        sources.append("-d \(subnet) -j ACCEPT")
        let chains = [
            relayedClientChain,
            FirewallChain(
                name: "\(chain)-src",
                rules: forwards.isEmpty ? [] : sources,
                jumps: [.init(builtin: "POSTROUTING", condition: translated, position: 1)]
            ),
            FirewallChain(
                name: "\(chain)-pub",
                rules: forwards.flatMap(\.rules),
                jumps: ["PREROUTING", "OUTPUT"].map { .init(builtin: $0, condition: local, position: 1) }
            ),
        ]
        // A chain must exist for as long as a rule refers to it.
        return forwards.isEmpty ? chains + [remoteSources] : [remoteSources] + chains
    }

    /// Chooses the source of a connection that is forwarded to another node.
    private var remoteSourceRules: [String] {
        ([Self.loopback] + ClientAddress.privateRanges).map { "-s \($0) -j SNAT --to-source \(gateway)" }
            + ["-j SNAT --to-source \(ClientAddress.anonymous(from: subnet))"]
    }

    var loopbackGuard: FirewallChain {
        FirewallChain(
            name: "\(chain)-lo",
            rules: hasPorts ? ["-j DROP"] : [],
            jumps: [.init(builtin: "PREROUTING", condition: "-d \(Self.loopback) ! -i lo", position: 1)]
        )
    }
}

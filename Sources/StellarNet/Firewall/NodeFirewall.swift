import StellarCore

/// The host firewall rules that all of a node's containers share.
///
/// The `nat` table masquerades traffic to external networks. Traffic to node subnets, to the targets of user-defined
/// routes and to multicast addresses (RFC 5771) keeps its source, so containers see each other's real addresses. The
/// rest of the cluster network is masqueraded too, because it may be in use by Docker's bridge or a cloud network:
///
///     -A POSTROUTING -s 172.16.0.0/22 -j STELLAR-stellar0
///     -A STELLAR-stellar0 -d 172.16.0.0/21 -j ACCEPT
///     -A STELLAR-stellar0 -d 224.0.0.0/4 -j ACCEPT
///     -A STELLAR-stellar0 -j MASQUERADE
///
/// The `mangle` table clamps the TCP MSS to the path MTU (RFC 879), which works even if a firewall drops ICMP:
///
///     -A FORWARD -j STELLAR-stellar0
///     -A STELLAR-stellar0 -i stellar0 -p tcp -m tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu
///     -A STELLAR-stellar0 -o stellar0 -p tcp -m tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu
///
/// If the host drops forwarded packets by default, as it does with Docker installed, the `filter` table accepts
/// container traffic and its replies. These rules come last, so the host's explicit DROP and REJECT rules still apply:
///
///     -A FORWARD -j STELLAR-stellar0
///     -A STELLAR-stellar0 -i stellar0 -j ACCEPT
///     -A STELLAR-stellar0 -s 172.16.0.0/21 -o stellar0 -j ACCEPT
///     -A STELLAR-stellar0 -o stellar0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
///
/// The other rules are in `NodeFirewall+Ports.swift`, `NodeFirewall+Filter.swift`, `NodeGuards.swift`,
/// `ClientAddress.swift`, `ProxyDetour.swift` and `ServiceForward.swift`.
///
/// ## Design
/// This type is a pure function from the output of `iptables-save` to the input of `iptables-restore --noflush`, so
/// each table changes atomically. Chain names include the bridge name, so two daemons can share a host. The jump comes
/// first in `POSTROUTING`, because a catch-all masquerade rule on the host would otherwise hide container addresses.
struct NodeFirewall: Sendable, Hashable {
    var bridge: String
    /// The node's subnet.
    var subnet: IPv4Subnet
    /// The cluster's network.
    var network: IPv4Subnet
    /// The subnets other than ``subnet`` that containers reach without masquerading.
    var reachable: [IPv4Subnet] = []
    var guards = NodeGuards()
    /// The published ports; nil leaves their rules as they are.
    var forwards: [PortForward]?
    /// The service addresses; nil leaves their rules as they are.
    var services: [ServiceForward]?
    /// The interfaces that did not forward packets until Stellar enabled IP forwarding.
    var closedInterfaces: [String] = []
    /// The subnets of nodes whose machines are down.
    var unreachable: [IPv4Subnet] = []
    /// nil leaves its rules as they are.
    var detour: ProxyDetour?

    /// One invocation of `iptables-restore`.
    struct Change: Sendable, Hashable {
        /// The input for `iptables-restore --noflush`.
        var text: String
        /// Whether a failure is tolerated, because some kernels lack the required module.
        var isOptional = false
    }

    /// The main chain's name. It fits the iptables limit of 28 characters, because an interface name has at most 15.
    var chain: String { "STELLAR-\(bridge)" }

    var gateway: IPv4Address { subnet.gateway ?? subnet.network }

    private static let multicast = "224.0.0.0/4"

    private var containers: [IPv4Subnet] { IPv4Subnet.merged(reachable + [subnet]) }

    private var masquerade: [String] {
        [serviceExemption] + hairpin + containers.map { "-d \($0) -j ACCEPT" } + [
            "-d \(Self.multicast) -j ACCEPT"
        ] + overlayPortRemapping + ["-j MASQUERADE"]
    }

    private var forwarding: [String] {
        ["-i \(bridge) -j ACCEPT"] + containers.map { "-s \($0) -o \(bridge) -j ACCEPT" }
            + ["-o \(bridge) -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"] + forwardedPorts
    }

    private var segmentSizes: [String] {
        // A connection that is forwarded to another node does not cross the bridge.
        let devices = [bridge] + (guards.isEncrypted ? [Overlay(bridge: bridge).wireguardName] : [])
        return devices.flatMap { device in
            ["-i", "-o"].map { "\($0) \(device) -p tcp -m tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu" }
        }
    }

    /// Returns the changes that turn the current rules into the desired ones.
    func changes(from saved: FirewallTables) -> [Change] {
        let unserved = services.map { [unservedChain($0)] } ?? []
        let filters = portGuards + [dnsChain, tunnelChain, forwardChain, unreachableChain] + unserved
        let detoured: [String] = detourChains?.filter.steps(from: saved.filter) ?? []
        let ports = filters.flatMap { $0.steps(from: saved.filter) } + detoured
        let sizes = FirewallChain(name: chain, rules: segmentSizes, jumps: [.init(builtin: "FORWARD")])
        let mangle = sizes.steps(from: saved.mangle)
        let drops = ([sourceGuard] + (forwards == nil ? [] : [loopbackGuard])).flatMap { $0.steps(from: saved.mangle) }
        var changes: [Change] = []
        // Install these before the rules that depend on them.
        if !drops.isEmpty { changes.append(Change(text: Self.section("mangle", drops))) }
        if let change = change(from: saved) { changes.append(Change(text: change)) }
        if !ports.isEmpty { changes.append(Change(text: Self.section("filter", ports))) }
        if !mangle.isEmpty { changes.append(Change(text: Self.section("mangle", mangle), isOptional: true)) }
        return changes
    }

    /// Returns the required changes as `iptables-restore` input, or nil if there are none.
    func change(from saved: FirewallTables) -> String? {
        var sections: [String] = []
        let leaving = FirewallChain.Jump(builtin: "POSTROUTING", condition: "-s \(subnet)", position: 1)
        var nat = FirewallChain(name: chain, rules: masquerade, jumps: [leaving]).steps(from: saved.nat)
        nat += forwardedClientChain.steps(from: saved.nat)
        nat += forwards.map { portChains($0).flatMap { $0.steps(from: saved.nat) } } ?? []
        nat += services.map { serviceChains($0).flatMap { $0.steps(from: saved.nat) } } ?? []
        nat += detourChains?.nat.steps(from: saved.nat) ?? []
        if !nat.isEmpty { sections.append(Self.section("nat", nat)) }
        if saved.filter.forwardsOnlyWhatIsAllowed {
            let last = saved.filter.catchAll(of: "FORWARD")
            let jump = FirewallChain.Jump(builtin: "FORWARD", position: last)
            let filter = FirewallChain(name: chain, rules: forwarding, jumps: [jump]).steps(from: saved.filter)
            if !filter.isEmpty { sections.append(Self.section("filter", filter)) }
        }
        return sections.isEmpty ? nil : sections.joined()
    }

    /// Returns the `iptables-restore` input that removes all rules, or nil if there are none.
    func removal(from saved: FirewallTables) -> String? {
        let suffixes = [
            "own", "api", "pub", "src", "far", "lo", "wg", "tun", "dns", "fwd", "out", "svc", "self", "host", "ext",
            "six", "web",
        ]
        let names = [""] + suffixes.map { "-\($0)" }
        let tables = [("nat", saved.nat), ("filter", saved.filter), ("mangle", saved.mangle)]
        let sections = tables.compactMap { name, table -> String? in
            let steps = names.flatMap { FirewallChain.removal(of: chain + $0, from: table) }
            return steps.isEmpty ? nil : Self.section(name, steps)
        }
        return sections.isEmpty ? nil : sections.joined()
    }

    static func section(_ table: String, _ steps: [String]) -> String {
        "*\(table)\n" + steps.map { "\($0)\n" }.joined() + "COMMIT\n"
    }
}

import StellarCore

/// The node's rules in the host's firewall: one set for all its containers.
///
/// Table `nat` masquerades packets that leave for other networks. Packets to the subnets of nodes, and to those that people
/// added routes to, keep their source, so that a container sees the address of the other container; so does multicast (RFC
/// 5771). What else is in the cluster's network may be a host's, such as Docker's bridge or a cloud's default network:
///
///     -A POSTROUTING -s 172.16.0.0/22 -j STELLAR-stellar0
///     -A STELLAR-stellar0 -d 172.16.0.0/21 -j ACCEPT
///     -A STELLAR-stellar0 -d 224.0.0.0/4 -j ACCEPT
///     -A STELLAR-stellar0 -j MASQUERADE
///
/// Table `mangle` keeps TCP connections within the smallest packet on their way (RFC 879), also where a firewall drops the
/// messages that would say it:
///
///     -A FORWARD -j STELLAR-stellar0
///     -A STELLAR-stellar0 -i stellar0 -p tcp -m tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu
///     -A STELLAR-stellar0 -o stellar0 -p tcp -m tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu
///
/// Where the host forwards nothing unless a rule allows it (Docker sets such a policy), table `filter` allows the containers'
/// packets and their responses. Packets that the host forbids by a rule of its own stay forbidden, as ours come behind those.
///
///     -A FORWARD -j STELLAR-stellar0
///     -A STELLAR-stellar0 -i stellar0 -j ACCEPT
///     -A STELLAR-stellar0 -s 172.16.0.0/21 -o stellar0 -j ACCEPT
///     -A STELLAR-stellar0 -o stellar0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
///
/// The other rules are in `NodeFirewall+Ports.swift`, `NodeFirewall+Filter.swift`, `NodeGuards.swift` and
/// `ServiceForward.swift`.
///
/// ## Design
/// The bridge's name is in the chain's name, so two daemons on one host have rules of their own. It is a pure function from the
/// output of `iptables-save` to the input of `iptables-restore --noflush`: a table changes in one step or not at all. The jump
/// comes first in `POSTROUTING`, as a rule of the host that masquerades everything would hide the containers' addresses.
struct NodeFirewall: Sendable, Hashable {
    var bridge: String
    /// The node's part of the network.
    var subnet: IPv4Subnet
    /// The cluster's network.
    var network: IPv4Subnet
    /// The subnets that are reached without masquerade, beside ``subnet``.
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

    /// One change of a table.
    struct Change: Sendable, Hashable {
        /// For `iptables-restore --noflush`.
        var text: String
        /// Whether containers can do without: not every kernel has the module.
        var isOptional = false
    }

    /// Within the 28 characters that iptables takes: the interface's name has at most 15.
    var chain: String { "STELLAR-\(bridge)" }

    private static let multicast = "224.0.0.0/4"

    private var containers: [IPv4Subnet] { IPv4Subnet.merged(reachable + [subnet]) }

    private var masquerade: [String] {
        [serviceExemption] + hairpin + containers.map { "-d \($0) -j ACCEPT" } + [
            "-d \(Self.multicast) -j ACCEPT", "-j MASQUERADE",
        ]
    }

    private var forwarding: [String] {
        ["-i \(bridge) -j ACCEPT"] + containers.map { "-s \($0) -o \(bridge) -j ACCEPT" }
            + ["-o \(bridge) -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"] + forwardedPorts
    }

    private var segmentSizes: [String] {
        ["-i", "-o"].map { "\($0) \(bridge) -p tcp -m tcp --tcp-flags SYN,RST SYN -j TCPMSS --clamp-mss-to-pmtu" }
    }

    /// The changes from the present rules to the wanted ones; none where they are equal.
    func changes(from saved: FirewallTables) -> [Change] {
        let unserved = services.map { [unservedChain($0)] } ?? []
        let filters = portGuards + [dnsChain, forwardChain, unreachableChain] + unserved
        let ports = filters.flatMap { $0.steps(from: saved.filter) }
        let sizes = FirewallChain(name: chain, rules: segmentSizes, jumps: [.init(builtin: "FORWARD")])
        let mangle = sizes.steps(from: saved.mangle)
        let drops = ([sourceGuard] + (forwards == nil ? [] : [loopbackGuard])).flatMap { $0.steps(from: saved.mangle) }
        var changes: [Change] = []
        // Before the rules that need them.
        if !drops.isEmpty { changes.append(Change(text: Self.section("mangle", drops))) }
        if let change = change(from: saved) { changes.append(Change(text: change)) }
        if !ports.isEmpty { changes.append(Change(text: Self.section("filter", ports))) }
        if !mangle.isEmpty { changes.append(Change(text: Self.section("mangle", mangle), isOptional: true)) }
        return changes
    }

    /// The steps that containers need; nil where there are none.
    func change(from saved: FirewallTables) -> String? {
        var sections: [String] = []
        let leaving = FirewallChain.Jump(builtin: "POSTROUTING", condition: "-s \(subnet)", position: 1)
        var nat = FirewallChain(name: chain, rules: masquerade, jumps: [leaving]).steps(from: saved.nat)
        nat += forwards.map { portChains($0).flatMap { $0.steps(from: saved.nat) } } ?? []
        nat += services.map { serviceChains($0).flatMap { $0.steps(from: saved.nat) } } ?? []
        if !nat.isEmpty { sections.append(Self.section("nat", nat)) }
        if saved.filter.forwardsOnlyWhatIsAllowed {
            let last = saved.filter.catchAll(of: "FORWARD")
            let jump = FirewallChain.Jump(builtin: "FORWARD", position: last)
            let filter = FirewallChain(name: chain, rules: forwarding, jumps: [jump]).steps(from: saved.filter)
            if !filter.isEmpty { sections.append(Self.section("filter", filter)) }
        }
        return sections.isEmpty ? nil : sections.joined()
    }

    /// The steps that remove all rules; nil where there are none.
    func removal(from saved: FirewallTables) -> String? {
        let names =
            [""]
            + ["own", "api", "pub", "src", "lo", "wg", "dns", "fwd", "out", "svc", "self", "host"].map { "-\($0)" }
        let tables = [("nat", saved.nat), ("filter", saved.filter), ("mangle", saved.mangle)]
        let sections = tables.compactMap { name, table -> String? in
            let steps = names.flatMap { FirewallChain.removal(of: chain + $0, from: table) }
            return steps.isEmpty ? nil : Self.section(name, steps)
        }
        return sections.isEmpty ? nil : sections.joined()
    }

    private static func section(_ table: String, _ steps: [String]) -> String {
        "*\(table)\n" + steps.map { "\($0)\n" }.joined() + "COMMIT\n"
    }
}

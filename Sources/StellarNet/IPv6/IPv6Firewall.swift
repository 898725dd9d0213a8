import StellarCore

/// The ip6tables rules that let containers out, and keep the host from routing for others. They work with the host's own rules
/// in the same way as those of ``NodeFirewall``. ``NetworkPolicy`` isolates the containers.
struct IPv6Firewall: Sendable {
    var node: NodeFirewall
    var closedInterfaces: [(name: String, isBridge: Bool)]
    /// One of the host's addresses, to which the ``ProxyDetour`` leads.
    var hostAddress: IPv6Address?

    func changes(from saved: FirewallTables) -> [NodeFirewall.Change] {
        let range = node.subnet.ipv6Range
        let replies = "-m conntrack --ctstate RELATED,ESTABLISHED"
        let own = ["-s \(range) -i \(node.bridge)", "-d \(range) \(replies)"]
        let accepted = FirewallChain(
            name: node.chain,
            rules: saved.filter.forwardsOnlyWhatIsAllowed ? own.map { "\($0) -j ACCEPT" } : [],
            jumps: [.init(builtin: "FORWARD", position: saved.filter.catchAll(of: "FORWARD"))]
        )
        // With br_netfilter, traffic within one of the host's bridges also passes through FORWARD.
        let drops = closedInterfaces.map { "-i \($0.name) \($0.isBridge ? "! -o \($0.name) " : "")-j DROP" }
        let closed = FirewallChain(
            name: "\(node.chain)-fwd",
            rules: ["\(replies),DNAT -j RETURN", "\(own[0]) -j RETURN", "-d \(range) -j DROP"] + drops,
            jumps: [.init(builtin: "FORWARD")],
            stays: .last
        )
        let masquerade = FirewallChain(
            name: node.chain,
            rules: node.overlayPortRemapping + ["-j MASQUERADE"],
            jumps: [.init(builtin: "POSTROUTING", condition: "-s \(range)", position: 1)]
        )
        var filter: [String] = accepted.steps(from: saved.filter) + closed.steps(from: saved.filter)
        var nat: [String] = masquerade.steps(from: saved.nat)
        if let detour = detourChains {
            filter += detour.filter.steps(from: saved.filter)
            nat += detour.nat.steps(from: saved.nat)
        }
        return [("filter", filter), ("nat", nat)].compactMap { table, steps in
            steps.isEmpty ? nil : NodeFirewall.Change(text: NodeFirewall.section(table, steps))
        }
    }
}

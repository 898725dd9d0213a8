import StellarCore

/// Over IPv6, a container can only call its host and outside hosts. Containers never reach each other, so their networks need
/// no rules. The bridge rules and the guards change in one transaction, so no container has IPv6 without the guards.
extension NetworkPolicy {
    /// The instance metadata of AWS, Google Cloud, Oracle Cloud, Linode and Scaleway. Other clouds use link-local addresses.
    private static let metadata = "fd00:ec2::/32, fd20:ce::254, fd00:c1::a9fe:a9fe, fd00:a9fe:a9fe::1, fd00:42::42"

    /// Lets each container use its one address, unless all of its networks are internal.
    func addingIPv6Bindings(to table: NFTable) -> NFTable {
        guard ipv6Guards != nil else { return table }
        let bindings = local.filter { !$0.value.isInternal }.keys.map {
            "\($0.rawValue) . \(Link.text(ofMAC: $0.containerMAC)) . \(IPv6Address(container: $0))"
        }
        var table = table
        table.sets["bindings6"] = .init(type: "devgroup . ether_addr . ipv6_addr", elements: Set(bindings))
        let sent = "ether type ip6 meta pkttype host iifgroup . ether saddr . ip6 saddr @bindings6 accept"
        let received = "ether type ip6 oifgroup . ether daddr . ip6 daddr @bindings6 accept"
        table.chains[Self.mainChain]?.rules.insert(sent, at: 0)
        table.chains["to-containers"]?.rules.insert(received, at: 1)
        return table
    }

    func addingIPv6Guards(to table: NFTable, bridge: String) -> NFTable {
        guard let guards = ipv6Guards else { return table }
        let range = subnet.ipv6Range
        let nodes = guards.apiPorts.keys.compactMap { IPv6Address($0)?.description }
        var table = table
        table.sets["nodes6"] = .init(type: "ipv6_addr", elements: Set(nodes))
        // Before masquerading is undone, so no reply has a container's address yet.
        table.chains[Self.mainChain]?.rules += [
            "ip6 daddr \(range) drop",
            "ip6 saddr \(range) iifname != \"\(bridge)\" drop",
            "ip6 saddr \(range) ip6 daddr { \(IPv6Address.containers)/96, fe80::/10, ff00::/8 } drop",
        ]
        table.chains["node-ports6"] = .init(rules: Self.nodePortRules(guards))
        table.chains["to-node6"] = .init(
            hook: "input priority 10",
            // Neighbour discovery (RFC 4861).
            rules: ["icmpv6 type 133-137 drop", "jump node-ports6"].map { "ip6 saddr \(range) \($0)" }
        )
        // Packets without a connection would not be masqueraded.
        var leaving = ["ct state invalid,untracked drop", "ip6 daddr @nodes6 jump node-ports6"]
        if guards.blocksMetadata {
            leaving.append("ip6 daddr { \(Self.metadata) } reject with icmpv6 type admin-prohibited")
        }
        table.chains["to-outside6"] = .init(
            hook: "forward priority 10",
            rules: leaving.map { "ip6 saddr \(range) \($0)" }
        )
        return table
    }

    /// A port that is guarded on one node is guarded on all.
    private static func nodePortRules(_ guards: NodeGuards) -> [String] {
        var tcp: Set<UInt16> = []
        var udp = Set([guards.wireguardPort].compactMap(\.self))
        if let own = guards.own {
            tcp.formUnion(guards.apiPorts.values)
            for host in guards.others + [own] {
                tcp.formUnion([host.apiPort, host.gossipPort, host.gatewayPort].compactMap(\.self))
                udp.insert(host.gossipPort)
            }
        }
        return tcp.sorted().map { "tcp dport \($0) reject with tcp reset" }
            + udp.sorted().map { "udp dport \($0) reject" }
    }
}

import StellarCore

/// The nftables rules that confine a node's containers to their networks. They are on the host, out of a container's reach.
///
/// ## Design
/// The `bridge` table ties each bridge port to one IP and MAC address, and lets it talk only to the gateway. So a source address
/// identifies a container, and all traffic between containers passes through the `ip` table.
///
/// Both nodes of a connection check it, because either may have stale information:
///
/// - The client's node allows only destinations that it knows to share a network with the client. It always knows its own
///   containers, so a new replica can connect at once, even while the daemon on the server's node is down.
/// - The server's node drops the sources that it knows not to share one. That protects a container whose address the
///   client's node still attributes to its previous owner.
///
/// Every packet is checked, so leaving a network also ends established connections. The cost is a few hash lookups, whatever
/// the size of the cluster. ``NetworkBoundary`` covers the traffic that is not between two containers.
struct NetworkPolicy: Sendable, Hashable {
    /// This node's subnet.
    var subnet: IPv4Subnet
    var otherSubnets: [IPv4Subnet]
    /// The containers of all nodes.
    var containers: [IPv4Address: NetworkAccess]
    var boundary = NetworkBoundary()
    /// nil if containers have no IPv6.
    var ipv6Guards: NodeGuards?
    /// Whether to include the rules of ``ClientAddress``.
    var carriesClientAddresses = true

    /// The chain that all tables have, by which a removal of the rules is noticed.
    static let mainChain = "from-containers"

    func tables(bridge: String) -> [NFTable] {
        let shared = addingBoundary(to: portTable(name: "inet stellar-\(bridge)"), bridge: bridge)
        return [
            addingIPv6Bindings(to: bridgeTable(name: "bridge stellar-\(bridge)")),
            ipTable(name: "ip stellar-\(bridge)", tunnel: Overlay(bridge: bridge).wireguardName),
            addingIPv6Guards(to: addingClientAddresses(to: shared), bridge: bridge),
        ]
    }

    var gateway: IPv4Address { subnet.gateway ?? subnet.network }

    private var groups: String { "\(subnet.network.rawValue)-\(subnet.broadcast.rawValue)" }

    var local: [IPv4Address: NetworkAccess] {
        containers.filter { subnet.contains($0.key) && !$0.value.isOnHost }
    }

    /// The other nodes' subnets in sets, one per prefix length, so that a new node changes no rule and needs no nft process.
    var subnetSets: [(name: String, mask: IPv4Address, set: NFTable.Collection)] {
        Set((otherSubnets + [subnet]).map(\.netmask)).sorted().map { mask in
            let networks = otherSubnets.filter { $0.netmask == mask }.map(\.network.description)
            return ("subnets-\(mask.rawValue.nonzeroBitCount)", mask, NFTable.Collection(elements: Set(networks)))
        }
    }

    /// The table applies to all bridges of the host. A container's port is recognized by its interface group, which is the
    /// container's IP address as a number. So the rules can be written before the port exists.
    private func bridgeTable(name: String) -> NFTable {
        let bindings = local.keys.map { "\($0.rawValue) . \(Link.text(ofMAC: $0.containerMAC)) . \($0)" }
        var table = NFTable(name: name)
        table.sets["bindings"] = .init(type: "devgroup . ether_addr . ipv4_addr", elements: Set(bindings))
        let isOwnARP: String =
            "iifgroup . ether saddr . arp saddr ip @bindings iifgroup . arp saddr ether . arp saddr ip @bindings"
        // Before br_netfilter, which has priority 0.
        table.chains[Self.mainChain] = .init(
            hook: "prerouting priority -200",
            rules: [
                "ether type ip meta pkttype host iifgroup . ether saddr . ip saddr @bindings accept",
                "ether type arp arp daddr ip \(gateway) \(isOwnARP) accept",
                // The host asks from the source address of its waiting packet, which may be any of its addresses.
                "ether type arp arp operation reply meta pkttype host \(isOwnARP) accept",
                "iifgroup \(groups) drop",
            ]
        )
        // A bridge floods a frame to all ports if it has forgotten the destination.
        table.chains["to-containers"] = .init(
            hook: "postrouting priority -200",
            rules: [
                "ether type ip oifgroup . ether daddr . ip daddr @bindings accept",
                "ether type arp iifgroup \(groups) drop",
                "ether type != arp oifgroup \(groups) drop",
            ]
        )
        return table
    }

    /// Frames for the link-local addresses of IEEE 802.1D skip the bridge and its rules, and reach the host on the port itself.
    private func portTable(name: String) -> NFTable {
        var table = NFTable(name: name)
        table.chains[Self.mainChain] = .init(hook: "prerouting priority -450", rules: ["iifgroup \(groups) drop"])
        for (name, _, networks) in subnetSets { table.sets[name] = networks }
        return table
    }

    private func ipTable(name: String, tunnel: String) -> NFTable {
        func set(_ addresses: some Sequence<IPv4Address>) -> NFTable.Collection {
            .init(elements: Set(addresses.map(\.description)))
        }
        let local = local
        // A node without containers has nothing to protect. Its first one gets these sets in the same transaction as its binding.
        let containers = self.containers.keys.contains { subnet.contains($0) } ? self.containers : [:]
        var table = NFTable(name: name)
        table.sets["containers"] = set(containers.filter { !$0.value.isOnHost }.keys)
        table.sets["nodes"] = set(containers.filter(\.value.isOnHost).keys + otherSubnets.compactMap(\.gateway))
        table.sets["internal-only"] = set(local.filter(\.value.isInternal).keys)

        var toOtherNodes: [String] = []
        for (name, mask, networks) in subnetSets {
            table.sets[name] = networks
            toOtherNodes.append("ip daddr & \(mask) == @\(name)")
        }

        var members: [String: [IPv4Address]] = [:]
        for (address, access) in containers {
            for name in access.networks { members[name, default: []].append(address) }
        }
        // Containers with the same networks share a set of peers, which is named after the first of them.
        var jumps: Set<String> = []
        for (networks, group) in Dictionary(grouping: local.sorted { $0.key < $1.key }, by: \.value.networks) {
            let peers = "peers-\(group[0].key)"
            table.sets[peers] = set(networks.flatMap { members[$0] ?? [] })
            table.chains[peers] = .init(rules: ["ip saddr @\(peers) ip daddr @\(peers) accept"])
            jumps.formUnion(group.map { "\($0.key) : jump \(peers)" })
        }
        table.sets["peers"] = .init(type: "ipv4_addr : verdict", elements: jumps)

        // After iptables, which refuses connections to dead nodes and holds those to services that are starting.
        table.chains[Self.mainChain] = .init(
            hook: "forward priority 10",
            rules: forwardRules(tunnel: tunnel, toOtherNodes: toOtherNodes)
        )
        // A relay may see only part of a connection, so it cannot track it. The nodes at both ends enforce the policy.
        table.chains["relayed"] = .init(
            hook: "prerouting priority -300",
            rules: toOtherNodes.map { "iifname \"\(tunnel)\" \($0) notrack" }
        )
        table.chains["to-node"] = .init(
            hook: "input priority 10",
            rules: [
                "ip saddr != @internal-only accept",
                "ct direction reply accept",
                "ip daddr \(gateway) meta l4proto { tcp, udp } th dport 53 accept",
                "reject with icmp type net-unreachable",
            ]
        )
        return table
    }

    /// Packets between containers are dropped instead of rejected, so that a retransmission succeeds if a node was merely late
    /// to learn about a container.
    private func forwardRules(tunnel: String, toOtherNodes: [String]) -> [String] {
        var rules = [
            "ct state untracked iifname \"\(tunnel)\" ip daddr != \(subnet) accept",
            "ip saddr vmap @peers",
            "ip daddr vmap @peers",
            "ip saddr @internal-only ct state invalid,untracked drop",
        ]
        for match in toOtherNodes + ["ip daddr \(subnet)"] {
            rules.append("ip saddr @internal-only ct direction original \(match) drop")
        }
        rules += [
            "ip saddr @internal-only ct direction original reject with icmp type net-unreachable",
            // A reply that comes after its flow has expired must not go to the internet.
            "ip saddr \(subnet) ip daddr \(ClientAddress.placeholder) reject",
            // A published port. Service addresses are in the subnet.
            "ct status dnat ct original ip daddr != \(subnet) accept",
            "ip saddr @containers ip daddr @containers drop",
            "ct state established,related accept",
        ]
        return rules + toOtherNodes.map { "ip saddr @containers ip daddr != @nodes \($0) drop" }
    }
}

extension IPv4Address {
    /// The MAC address of the container with this address. The first byte marks it as locally administered (IEEE 802).
    var containerMAC: [UInt8] { [0x0a, 0x73] + octets }
}

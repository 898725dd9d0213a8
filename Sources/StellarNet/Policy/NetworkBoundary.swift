import StellarCore
import StellarSystem

/// The exceptions to the rules that separate the cluster's network from everything else on a host.
///
/// - Only nodes, their containers and the clients of published ports get into the cluster's network.
/// - Containers reach the bridges of other container engines only through published ports.
/// - At another node's gateway address, containers reach only the services on the host network.
///
/// ## Design
/// A packet must pass every nftables base chain, so another program's `ACCEPT` cannot override these rules. Bridges are closed
/// unless they are listed, so a new Docker network is covered at once, even while the daemon is stopped.
struct NetworkBoundary: Sendable, Hashable {
    /// The bridges that lead to a LAN or to virtual machines.
    var openBridges: Set<String> = []
    /// The interfaces whose traffic, in both directions, is left to the host's iptables rules.
    var trustedInterfaces: Set<String> = []
    /// The API ports, if the operator lets containers use them.
    var apiPorts: Set<UInt16> = []
    /// The ports of this node's containers on the host network.
    var hostPorts: Set<ListeningPort> = []

    /// Returns the bridges that do more than connect containers. Names do not tell: `br-lan` could be Docker's or an uplink.
    static func openBridges(among links: [Link], routes: [Route]) -> Set<String> {
        let withDevices = links.filter { $0.kind != "veth" && $0.kind != "dummy" }.compactMap(\.master)
        // If the host is itself a container, its uplink is a veth too.
        let uplinks = routes.filter { $0.destination.prefixLength == 0 || $0.origin == OverlayState.origin }
        let open = Set(withDevices + uplinks.compactMap(\.link))
        return Set(links.filter { $0.kind == "bridge" && open.contains($0.index) }.map(\.name))
    }
}

extension NetworkPolicy {
    /// Adds the rules of ``NetworkBoundary`` to the `inet` table. The rules about bridges apply to IPv6 too.
    func addingBoundary(to table: NFTable, bridge: String) -> NFTable {
        let tunnel = Overlay(bridge: bridge).wireguardName
        func interfaces(_ names: Set<String>) -> NFTable.Collection {
            // nft cannot quote these characters.
            let quotable = names.filter { !$0.utf8.contains(where: #""\*"#.utf8.contains) }
            return .init(type: "ifname", elements: Set(quotable.map { "\"\($0)\"" }))
        }
        var table = addingNodeGuards(to: table)
        table.sets["open-bridges"] = interfaces(boundary.openBridges.union([bridge]))
        table.sets["trusted"] = interfaces(boundary.trustedInterfaces)

        var rules = ["ct direction reply accept", "ct state related accept"]
        // Docker publishes its ports on the gateway address too.
        rules += remote("saddr", isGateway: false).map { "ct original ip daddr \(gateway) \($0) drop" }
        rules += [
            "ct status dnat accept",
            "iifname \"\(bridge)\" goto leaving",
            "oifname \"\(bridge)\" goto entering",
            "iifname \"\(tunnel)\" oifname \"\(tunnel)\" accept",
        ]
        rules += remote("daddr").map { "\($0) goto entering" }
        table.chains["boundary"] = .init(hook: "forward priority 15", rules: rules)
        table.chains["leaving"] = .init(
            rules: ["meta oifkind \"bridge\" oifname != @open-bridges oifname != @trusted drop"]
                + remote("daddr", isGateway: true).map { "\($0) goto to-other-node" }
        )

        let sources = remote("saddr")
        // Docker's containers can forge their source addresses.
        let forged = "meta iifkind \"bridge\" iifname != @open-bridges drop"
        table.chains["entering"] = .init(
            rules: ["iifname @trusted accept", forged] + sources.map { "\($0) accept" } + ["drop"]
        )
        return table
    }

    /// Keeps containers from the host services of other nodes. Both the sending and the receiving node check.
    private func addingNodeGuards(to table: NFTable) -> NFTable {
        // Only a SYN opens a connection. Other segments may belong to one of the proxy's that conntrack has lost.
        let allowed =
            ["ct direction reply accept", "meta l4proto icmp accept", "tcp flags & (syn | ack) != syn accept"]
            + boundary.apiPorts.sorted().map { "tcp dport \($0) accept" }
        var table = table
        table.sets["host-ports"] = .init(
            type: "inet_proto . inet_service",
            elements: Set(boundary.hostPorts.map { "\($0.transport) . \($0.number)" })
        )
        table.chains["to-other-node"] = .init(rules: allowed + ["meta l4proto tcp reject with tcp reset", "reject"])
        // After a drop, the client's retransmission succeeds if the port has only just opened.
        table.chains["from-other-node"] = .init(
            rules: allowed + ["ct status dnat meta l4proto . th dport @host-ports accept", "drop"]
        )
        table.chains["node-boundary"] = .init(
            hook: "input priority 15",
            rules: remote("saddr", isGateway: false).map { "ip daddr \(subnet) \($0) goto from-other-node" }
        )
        return table
    }

    /// Returns alternative matches for an address in another node's subnet.
    ///
    /// - Parameters:
    ///   - field: `saddr` or `daddr`.
    ///   - isGateway: Whether the address must be that of the node itself, or must not be; nil for either.
    private func remote(_ field: String, isGateway: Bool? = nil) -> [String] {
        subnetSets.map { name, mask, _ in
            let inSubnet = "ip \(field) & \(mask) == @\(name)"
            guard let isGateway else { return inSubnet }
            return
                "\(inSubnet) ip \(field) & \(IPv4Address(rawValue: ~mask.rawValue)) \(isGateway ? "==" : "!=") 0.0.0.1"
        }
    }
}

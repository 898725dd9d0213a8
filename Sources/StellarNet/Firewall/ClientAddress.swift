import StellarCore

/// The source address that a replica sees for a client of a published port. Many apps trust private addresses, so a public
/// client must never get one.
///
/// ## Design
/// A node that forwards a connection to another node has to use a source in its own subnet: replies must return through it,
/// and WireGuard accepts no other. It uses one of two addresses that no container can send from, and the replica's node
/// translates the source a second time:
///
/// | between the nodes | used for | the replica sees |
/// |---|---|---|
/// | ``carrying(from:)`` | public TCP clients | the client's address |
/// | ``anonymous(from:)`` | other public clients | ``placeholder`` |
///
/// The client's address travels in the acknowledgment number of the SYN, which has no meaning without the ACK flag (RFC 9293,
/// section 3.1). So it needs no second tunnel and no extra bytes. UDP has no such field.
///
/// A forged SYN and RST can leave a half-open connection on the replica's node that the forwarding node has forgotten. The next
/// client with that source port would take it over, along with the forged address. So the SYN-ACK returns the address in its
/// urgent pointer and IP ID, and the forwarding node resets the connection unless that is its client's. As a second defense,
/// private addresses are never carried.
///
/// iptables applies the placeholder, and nftables, which runs first, the real address. If either node lacks the nftables
/// rules, the replica therefore sees the placeholder.
enum ClientAddress {
    /// Stands for a public client whose address is lost. This former 6to4 relay address (RFC 7526) belongs to nobody. Common
    /// libraries count the other unassigned ranges, such as 100.64.0.0/10, 192.0.2.0/24 and 240.0.0.0/4, as private.
    static let placeholder = IPv4Address(192, 88, 99, 1)

    /// The source of ``PortRelay``'s connections for public clients. Without the firewall's translation, they fail.
    static let relaySource = IPv4Address(127, 88, 99, 1)

    /// The clients that may appear as a node's gateway: RFC 1918, and RFC 6598, which VPNs use.
    static let privateRanges = ["10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16"]

    static func anonymous(from subnet: IPv4Subnet) -> IPv4Address { subnet.network }
    static func carrying(from subnet: IPv4Subnet) -> IPv4Address { subnet.broadcast }
}

extension NodeFirewall {
    /// Gives the placeholder to the clients that other nodes forward to this one.
    var forwardedClientChain: FirewallChain {
        let sources = guards.otherSubnets.sorted().flatMap {
            [ClientAddress.anonymous(from: $0), ClientAddress.carrying(from: $0)]
        }
        return FirewallChain(
            name: "\(chain)-ext",
            rules: sources.map { "-s \($0)/32 -j SNAT --to-source \(ClientAddress.placeholder)" },
            jumps: [.init(builtin: "POSTROUTING", condition: "-o \(bridge)", position: 1)]
        )
    }

    /// Translates the source of ``PortRelay``'s connections for public clients.
    var relayedClientChain: FirewallChain {
        let rules = [
            "-d \(subnet) -j SNAT --to-source \(ClientAddress.placeholder)",
            "-j SNAT --to-source \(ClientAddress.anonymous(from: subnet))",
        ]
        let condition = "-s \(ClientAddress.relaySource)/32 -d \(network)"
        return FirewallChain(
            name: "\(chain)-six",
            rules: hasPorts ? rules : [],
            jumps: [.init(builtin: "POSTROUTING", condition: condition, position: 1)]
        )
    }
}

extension NetworkPolicy {
    /// Adds the rules that carry the addresses of public TCP clients between nodes.
    ///
    /// The rule that writes the address and the rule that announces it must have the same match, and be in the same table.
    /// Otherwise a client could choose its own address.
    func addingClientAddresses(to table: NFTable) -> NFTable {
        guard carriesClientAddresses else { return table }
        let syn = "tcp flags & (syn | ack) == syn"
        let local = ["\(subnet)", "0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "\(IPv4Subnet.tunnels)"]
        let client = (local + ClientAddress.privateRanges).map { "ip saddr != \($0)" }.joined(separator: " ")
        let privateClient = "ip saddr != \(subnet) ip saddr { \(ClientAddress.privateRanges.joined(separator: ", ")) }"
        var table = table
        var writes: [String] = []
        var echoes: [String] = []
        // Docker 28 drops the replies to its containers, unless their connections are masqueraded.
        var translations = [
            "ct status dnat ct original ip daddr != \(subnet) \(privateClient) ip daddr \(subnet) "
                + "meta iifkind \"bridge\" iifname != @open-bridges snat ip to \(gateway)"
        ]
        for (name, mask, _) in subnetSets {
            let forwarded = "\(syn) ct status dnat \(client) ip daddr & \(mask) == @\(name)"
            let hostBits = IPv4Address(rawValue: ~mask.rawValue)
            func carrying(_ source: String) -> String {
                "\(source) & \(mask) == @\(name) \(source) & \(hostBits) == \(hostBits)"
            }
            echoes.append(
                "\(Self.synAck) ct direction reply ip daddr != \(ClientAddress.placeholder) "
                    + "\(carrying("ct original ip saddr")) jump echo-client"
            )
            writes.append("\(forwarded) jump write-client")
            translations += [
                // Docker puts its masquerading before our iptables rules, and the other node would refuse that source.
                "ct status dnat \(privateClient) ip daddr & \(mask) == @\(name) snat ip to \(gateway)",
                "\(forwarded) snat ip to \(ClientAddress.carrying(from: subnet))",
                "\(syn) ip daddr \(subnet) \(carrying("ip saddr")) tcp ackseq != 0 jump read-client",
            ]
        }
        // The raw expression is the source address. In a rule that is known to be IPv4, `nft list ruleset` would print it in
        // a form that nft cannot load again.
        table.chains["write-client"] = .init(rules: ["tcp ackseq set @nh,96,32"])
        table.chains["read-client"] = .init(rules: Self.sourceFromAcknowledgment + ["snat ip to ip saddr"])
        // The kernel translates sources at priority 100, which is also the priority of iptables.
        table.chains["forwarded-clients"] = .init(hook: "postrouting priority 90", rules: writes)
        table.chains["client-sources"] = .init(type: "nat", hook: "postrouting priority 90", rules: translations)
        // The two halves of the destination address, before the translation is undone at priority -100.
        table.chains["echo-client"] = .init(rules: ["tcp urgptr set @nh,128,16", "ip id set @nh,144,16"])
        table.chains["client-echoes"] = .init(hook: "prerouting priority -150", rules: echoes)
        table.chains["check-client"] = .init(rules: Self.echoComparison)
        table.chains["client-replies"] = .init(hook: "forward priority 5", rules: replyChecks)
        return table
    }

    /// Copies the acknowledgment number to the source address, because nftables 1.1 translates only to a value of type address.
    ///
    /// Only a raw write converts the type, and it does not update the checksums. So the first raw write replaces the destination's
    /// value with the client's, and the second does the reverse in another field, which leaves the sums unchanged.
    private static let sourceFromAcknowledgment = [
        "ip saddr set ip daddr", "@nh,96,32 set @th,64,32",
        "tcp ackseq set @nh,128,32", "ip daddr set ip saddr", "@nh,128,32 set @th,64,32",
    ]

    private static let synAck = "tcp flags & (syn | ack) == (syn | ack)"

    /// Keeps a client from learning the sequence numbers of a connection that has another client's address.
    private var replyChecks: [String] {
        let early = "ct status & assured == 0 tcp flags & (syn | rst) == 0"
        return [
            // A node that has not restored an address returns none.
            "\(Self.synAck) tcp urgptr != 0 jump check-client",
            // An empty ACK comes from an old connection, which the client would reset too (RFC 9293, section 3.5.1).
            "\(early) ip length <= 52 tcp flags == ack reject with tcp reset",
            "\(early) drop",
        ].map { "ct direction reply ct reply ip daddr \(ClientAddress.carrying(from: subnet)) \($0)" }
    }

    /// Compares the returned address with the destination bit by bit, because nftables cannot compare two fields.
    private static let echoComparison: [String] = (0..<32).flatMap { (bit: Int) -> [String] in
        let echoed = "\(bit < 16 ? "ip id" : "tcp urgptr") & \(1 << (bit % 16))"
        let actual = "ip daddr & \(IPv4Address(rawValue: 1 << UInt32(bit)))"
        return ["\(echoed) == 0 \(actual) != 0.0.0.0", "\(echoed) != 0 \(actual) == 0.0.0.0"].map {
            "\($0) reject with tcp reset"
        }
    }
}

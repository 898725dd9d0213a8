import StellarSystem

/// The nftables rules that keep one container's connections from exhausting its node.
///
/// Connections to the node itself cost the proxy and other host processes memory. All connections take an entry in the
/// conntrack table, and a full table drops new connections, including SSH.
///
/// `ct count` walks a list for each connection that it counts, so only a random sample is counted. While a container is
/// over its limit, each of its new connections is checked.
struct ConnectionLimit {
    /// The number of sampled connections at the limit. The standard error of the limit is about 6%.
    private static let samples = 256
    /// A quarter of the conntrack table of a 1 GB server.
    private static let minimum = 2048

    /// The size of this host's conntrack table; 0 if it is unknown or unlimited.
    static var tableSize: Int { ProcFile.number(in: "/proc/sys/net/netfilter/nf_conntrack_max") ?? 0 }

    var name: String
    var hook: String
    var connections: Int
    var match = "meta l4proto tcp"
    var verdict = "reject with tcp reset"

    /// Returns the limits for each container.
    ///
    /// - Parameter tableSize: `nf_conntrack_max`, or 0 if it is unknown or unlimited.
    static func all(tableSize: Int) -> [Self] {
        let node = Self(name: "node", hook: "input", connections: max(minimum, tableSize / 32))
        guard tableSize > 0 else { return [node] }
        let share = max(minimum, tableSize / 4)
        return [
            node,
            Self(name: "tcp", hook: "forward", connections: share),
            // A finished UDP flow counts until it expires, so the limit is higher, and DNS is exempt.
            Self(name: "udp", hook: "forward", connections: 2 * share, match: "udp dport != 53", verdict: "reject"),
        ]
    }

    /// Returns the nft(8) commands that add the rules to the `inet` table of ``NetworkPolicy``.
    func commands(bridge: String) -> [String] {
        let table = "inet stellar-\(bridge)"
        // Every packet of an unanswered flow is new, but only the first is unconfirmed.
        let select =
            "add rule \(table) limit-\(name) iifname \"\(bridge)\" ct state new ct status & confirmed == 0 \(match)"
        let count = "add rule \(table) count-\(name)"
        var commands = [
            "add chain \(table) limit-\(name) { type filter hook \(hook) priority 20; }",
            "add chain \(table) count-\(name)",
        ]
        for (family, type) in [("ip", "ipv4_addr"), ("ip6", "ipv6_addr")] {
            let (sampled, full, source) = ("open-\(name)-\(family)", "full-\(name)-\(family)", "\(family) saddr")
            let isOver = "add @\(sampled) { \(source) ct count over \(Self.samples) }"
            commands += [
                "add set \(table) \(sampled) { type \(type); flags dynamic; }",
                "add set \(table) \(full) { type \(type); flags dynamic; }",
                "\(select) \(source) @\(full) goto count-\(name)",
                "\(count) \(isOver) add @\(full) { \(source) } \(match) \(verdict)",
                "\(count) delete @\(full) { \(source) }",
            ]
        }
        return commands + ["\(select) numgen random mod \(connections / Self.samples) == 0 goto count-\(name)"]
    }
}

/// The temporary limits on the proxy's clients. The kernel ends each in time, even if the daemon has stopped.
struct ClientLimit: Sendable {
    struct Entry: Sendable {
        /// How many connections the client has kept. It may open as many new ones, because `ct count` sees only those.
        var kept: Int
        var end: ContinuousClock.Instant
    }

    static let duration = Duration.seconds(60)
    private static let table = "inet stellar-clients"
    /// Deleting a missing table is an error, but adding an existing one is not.
    static let removal = ["add table \(table)", "delete table \(table)"]

    /// Keyed by ``ProxyClient/group``.
    var clients: [ProxyClient: Entry] = [:]
    /// QUIC connections are invisible to the kernel, so HTTP/3 can only be closed for everyone. Browsers then use TCP.
    var quicClosedUntil: ContinuousClock.Instant?

    /// Returns the nft(8) commands that replace any earlier limits with these.
    ///
    /// - Parameter exempt: CIDR ranges, which may lie within a limited prefix.
    func commands(httpPort: Int, httpsPort: Int, exempt: [String], now: ContinuousClock.Instant) -> [String] {
        let table = Self.table
        let rule = "add rule \(table) input"
        func expiringSet(_ name: String, type: String, ends: [(String, ContinuousClock.Instant)]) -> String {
            let elements = ends.map { "\($0) timeout \(max(1, ($1 - now).components.seconds))s" }.joined(
                separator: ", "
            )
            return "add set \(table) \(name) { type \(type); flags timeout; elements = { \(elements) }; }"
        }
        var commands =
            Self.removal + ["add table \(table)", "add chain \(table) input { type filter hook input priority 20; }"]
        commands += exempt.map { "\(rule) \($0.contains(":") ? "ip6" : "ip") saddr \($0) accept" }
        if let end = quicClosedUntil, end > now {
            commands.append(expiringSet("quic", type: "inet_service", ends: [("\(httpsPort)", end)]))
            commands.append("\(rule) udp dport @quic reject")
        }
        let isNew = "tcp dport { \(httpPort), \(httpsPort) } tcp flags & (syn | ack) == syn"
        let prefix = "ip6 saddr & \(ProxyClient(rawValue: ProxyClient.ipv6Mask))"
        for (family, source) in [("ipv4", "ip saddr"), ("ipv6", prefix)] {
            let members = clients.filter { ($0.key.ipv4 != nil) == (family == "ipv4") }
            for (kept, entries) in Dictionary(grouping: members, by: \.value.kept) {
                let name = "\(family)-\(kept)"
                let isOver = kept == 0 ? "" : "add @open-\(name) { \(source) ct count over \(kept) }"
                commands += [
                    expiringSet(
                        "limited-\(name)",
                        type: "\(family)_addr",
                        ends: entries.map { ("\($0.key)", $0.value.end) }
                    ),
                    "add set \(table) open-\(name) { type \(family)_addr; flags dynamic; }",
                    "\(rule) \(isNew) \(source) @limited-\(name) \(isOver) reject with tcp reset",
                ]
            }
        }
        return commands
    }
}

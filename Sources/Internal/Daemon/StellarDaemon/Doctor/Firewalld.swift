/// What firewalld keeps from a node, judging by its nftables table. Stellar's own rules cannot override that table.
///
/// Zones are not told apart, so a port that any zone allows counts as open.
struct Firewalld: Sendable, Hashable {
    /// The node's own interfaces that no zone names.
    private(set) var blockedInterfaces: [String] = []
    /// Such as `80/tcp`.
    private(set) var closedPorts: [String] = []

    /// - Parameter table: The output of `nft --numeric-protocol list table inet firewalld`.
    init(table: String, interfaces: [String], ports: [(number: Int, transport: String)]) {
        let rules = table.split(separator: "\n").map { $0.split { $0.isWhitespace || "{},\"".contains($0) } }
        // The default zone's rules have no condition.
        guard !rules.contains(where: { $0.count == 2 && $0[0] != "chain" && $0[1] == "filter_IN_trusted" }) else {
            return
        }
        blockedInterfaces = interfaces.filter { name in !rules.contains { $0.contains(name[...]) } }
        closedPorts = ports.filter { port in
            !rules.contains { rule in
                guard rule.last == "accept", let start = rule.firstRange(of: [port.transport[...], "dport"]) else {
                    return false
                }
                return rule[start.upperBound...].contains { word in
                    let bounds = word.split(separator: "-").compactMap { Int($0) }
                    return bounds.first ?? .max <= port.number && port.number <= bounds.last ?? 0
                }
            }
        }.map { "\($0.number)/\($0.transport)" }
    }

    /// The commands that open all that is closed. They leave the owner's other rules alone.
    var remedy: String {
        let trust =
            blockedInterfaces.isEmpty ? [] : [["--zone=trusted"] + blockedInterfaces.map { "--add-interface=\($0)" }]
        let open = closedPorts.isEmpty ? [] : [closedPorts.map { "--add-port=\($0)" }]
        let commands = (trust + open).map { ["--permanent"] + $0 } + [["--reload"]]
        return commands.map { (["firewall-cmd"] + $0).joined(separator: " ") }.joined(separator: " && ")
    }
}

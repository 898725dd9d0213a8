import CStellarPackaging

/// Tests which ports of a server can be reached. A port counts as open only if a random token arrives on that server, so
/// another machine with the same address does not pass.
struct PortProbe {
    static let gossip = ["7946/tcp", "7946/udp"]
    static let advice = "Allow these ports in the servers' and the provider's firewalls, and run this command again."

    let ports: [String]
    /// The server's addresses, the preferred one first.
    let addresses: [String]
    /// Lines such as `10.0.0.2 9000/tcp`.
    var received: [String] = []

    /// - Parameter sender: nil for this machine.
    func run(from sender: RemoteHost?, to server: RemoteHost) throws -> PortProbe {
        guard !addresses.isEmpty else { return self }
        let token = "stellar-probe-\(UInt64.random(in: 0...UInt64.max))"
        let arguments = [addresses.joined(separator: ","), token] + ports
        try server.run("listen", [token] + ports)
        if let sender {
            try sender.run("send", arguments)
        } else {
            _ = try Program("sh").run(["-c", String(cString: stellar_node_script()), "node.sh", "send"] + arguments)
        }
        var result = self
        result.received += try server.run("received").split(separator: "\n").map { String($0) }
        return result
    }

    private func blocked(at address: String) -> [String] { ports.filter { !received.contains("\(address) \($0)") } }

    /// The first address at which all ports are open.
    var openAddress: String? { addresses.first { blocked(at: $0).isEmpty } }
    /// The first address at which any port is open.
    var respondingAddress: String? { addresses.first { blocked(at: $0) != ports } }

    /// Names the blocked ports; nil if an address has none.
    func problem(from sender: String, to server: String) -> String? {
        guard openAddress == nil else { return nil }
        guard let address = respondingAddress ?? addresses.first else { return "\(server) has reported no address" }
        return "\(sender) cannot reach \(server) (\(address)) on \(blocked(at: address).joined(separator: ", "))"
    }
}

package import StellarCore

/// The firewall rules that isolate a container from other apps.
///
/// The rules live in the container's network namespace, and the container lacks the capability to change them. They
/// therefore apply to neighbours on the bridge without `br_netfilter`, survive a flush of the host's rules, and
/// disappear with the container.
package struct ContainerFirewall: Sendable, Hashable {
    private var rules: [String]

    /// - Parameter trusted: The addresses that may reach every port: those of the same app and of the node.
    package init(_ service: Service, trusted: Set<IPv4Address>) {
        rules = ["-i lo", "-m conntrack --ctstate RELATED,ESTABLISHED"]
        rules += service.endpoints.map { "-p \($0.protocol == .udp ? "udp" : "tcp") --dport \($0.port)" }
        rules += service.ports.map { port in
            let last = Int(port.containerPort) + port.ports.count - 1
            return "-p \(port.transport == .udp ? "udp" : "tcp") --dport \(port.containerPort):\(last)"
        }
        rules += trusted.sorted().map { "-s \($0)" }
    }

    /// The input for `iptables-restore`. It uses DROP instead of REJECT so that a new replica on another node can
    /// connect on a TCP retransmission, once this node has learned its address.
    var text: String {
        "*filter\n:INPUT DROP [0:0]\n" + rules.map { "-A INPUT \($0) -j ACCEPT\n" }.joined() + "COMMIT\n"
    }
}

extension ContainerNetwork {
    /// Atomically replaces the rules in a container's namespace.
    package func apply(_ firewall: ContainerFirewall, to id: String) async throws {
        try await restoreRules(firewall.text, in: id)
    }

    /// Replaces the tables that `text` names in a container's namespace.
    func restoreRules(_ text: String, in id: String) async throws {
        let program = try await BlockingThreads.run { try HostPrograms.requireIptables() + "-restore" }
        try await run([program, "--wait=5"], in: id, input: text)
    }

    /// Disables IPv6 on a container's new interfaces, so that neighbours cannot reach their link-local addresses.
    /// Loopback keeps IPv6.
    package func disableIPv6(of id: String) async throws {
        try await run(["sysctl", "--ignore", "--write", "net.ipv6.conf.default.disable_ipv6=1"], in: id, input: "")
    }

    private func run(_ command: [String], in id: String, input: String) async throws {
        let arguments = ["--net=\(namespacePath(id))"] + command
        _ = try await HostPrograms.run("/usr/bin/nsenter", arguments, input: input, command: "\(command[0]) for \(id)")
    }
}

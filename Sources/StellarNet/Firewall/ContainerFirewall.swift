package import StellarCore

/// The rules that keep other apps from a container.
///
/// They are in the container's own network namespace, where it has no right to change them. So they hold for neighbours on the
/// bridge without `br_netfilter`, outlive a flush of the host's rules, and go with the container.
package struct ContainerFirewall: Sendable, Hashable {
    private var rules: [String]

    /// - Parameter trusted: the addresses that reach all ports: those of its app, and its node's.
    package init(_ service: Service, trusted: Set<IPv4Address>) {
        rules = ["-i lo", "-m conntrack --ctstate RELATED,ESTABLISHED"]
        rules += service.endpoints.map { "-p \($0.protocol == .udp ? "udp" : "tcp") --dport \($0.port)" }
        rules += service.ports.map { port in
            let last = Int(port.containerPort) + port.ports.count - 1
            return "-p \(port.transport == .udp ? "udp" : "tcp") --dport \(port.containerPort):\(last)"
        }
        rules += trusted.sorted().map { "-s \($0)" }
    }

    /// For `iptables-restore`. It drops instead of refusing: the first connection of a new replica on another node then goes
    /// through with TCP's second try, when this node knows its address.
    var text: String {
        "*filter\n:INPUT DROP [0:0]\n" + rules.map { "-A INPUT \($0) -j ACCEPT\n" }.joined() + "COMMIT\n"
    }
}

extension ContainerNetwork {
    /// Replaces the rules in a container's namespace, in one step.
    package func apply(_ firewall: ContainerFirewall, to id: String) async throws {
        try await restoreRules(firewall.text, in: id)
    }

    /// Replaces the tables that `text` names in a container's namespace.
    func restoreRules(_ text: String, in id: String) async throws {
        let program = try await BlockingThreads.run { try HostPrograms.requireIptables() + "-restore" }
        try await run([program, "--wait=5"], in: id, input: text)
    }

    /// Gives new interfaces of a container no IPv6: neighbours would reach their link-local addresses. Loopback keeps it.
    package func disableIPv6(of id: String) async throws {
        try await run(["sysctl", "--ignore", "--write", "net.ipv6.conf.default.disable_ipv6=1"], in: id, input: "")
    }

    private func run(_ command: [String], in id: String, input: String) async throws {
        let arguments = ["--net=\(namespacePath(id))"] + command
        _ = try await HostPrograms.run("/usr/bin/nsenter", arguments, input: input, command: "\(command[0]) for \(id)")
    }
}

import ArgumentParser
import StellarAPI
import StellarCore

struct ClusterEncrypt: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "encrypt",
        abstract: "Switch all nodes to WireGuard over SSH.",
        usage: "sctl [global options] cluster encrypt",
        discussion: """
            Use this command for a cluster whose overlay is 'routes'. WireGuard encrypts the traffic between nodes, and \
            lets machines behind NAT join. One node must accept connections from all others on 9000/tcp and on its \
            WireGuardPort, which is 7947/udp by default.

            All daemons restart together, which briefly interrupts traffic between nodes. Containers keep running. \
            If the command is interrupted, run it again.

            EXAMPLES:
              sctl cluster encrypt
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let hosts = try await ClusterHosts(self, context: try globals.managedContext())
        guard try await hosts.switchToWireGuard() else {
            return report("", "unchanged", "The cluster already uses WireGuard.")
        }
        report("", "encrypted", "The cluster now uses WireGuard.")
    }
}

extension ClusterHosts {
    /// Switches the nodes that use another overlay, and returns whether there were any.
    ///
    /// Nodes with and without WireGuard see each other as down. All checks therefore come first, and the nodes restart together.
    @discardableResult
    func switchToWireGuard() async throws -> Bool {
        let names = nodes.map(\.id).filter { !["", "wireguard"].contains(claim(of: $0)?.overlay ?? "") }
        guard !names.isEmpty else { return false }
        do {
            let hosts = try names.map { try connect(to: $0) }
            try checkOneNodeIsReachable(from: names)
            Console.current.note("Switching \(names.joined(separator: ", ")) to WireGuard".singleLine)
            for host in hosts {
                var configuration = try host.facts().configuration
                configuration["Overlay"] = "wireguard"
                try host.write(configuration)
            }
            for host in hosts { try host.run("restart") }
            for host in hosts { try host.run("start", ["start"]) }
            try await waitUntilUp(names)
        } catch var failure as Failure {
            failure.notes.append(
                "The switch to WireGuard needs every node. To finish it, run: \(Remedy("cluster", "encrypt"))"
            )
            throw failure
        }
        return true
    }

    /// One reachable node is enough, because it can relay for the others.
    private func checkOneNodeIsReachable(from names: [String]) throws {
        var problems: [String] = []
        candidates: for node in nodes {
            guard let server = try connectIfReachable(to: node.id) else { continue }
            let ports = try server.facts().configuration.tunnelPorts
            let probe = PortProbe(ports: ports, addresses: node.publicAddresses + node.localAddresses)
            for name in names where name != node.id {
                if let problem = try probe.run(from: connect(to: name), to: server).problem(from: name, to: node.id) {
                    problems.append(problem)
                    continue candidates
                }
            }
            return
        }
        throw Failure(problems, status: .unavailable, notes: [PortProbe.advice])
    }
}

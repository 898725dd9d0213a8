import ArgumentParser
import StellarAPI
import StellarCore

struct NodeAdd: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "add",
        abstract: "Install Stellar on a server over SSH, and add it to the cluster.",
        usage: "sctl [global options] node add [--name <name>] [--advertise-addr <ip>] [--binary <file>] <[user@]host>",
        discussion: """
            The nodes must be able to reach each other on ports 9000/tcp, 7946/tcp and 7946/udp. Unless they all \
            share a private network, they also need 51820/udp. In that case the whole cluster switches to WireGuard, \
            which interrupts traffic between nodes for a few seconds.

            It is safe to run this command again. If the server is already in the cluster, it only saves the SSH \
            address.

            EXAMPLES:
              sctl node add root@203.0.113.8
              sctl node add ubuntu@203.0.113.9 --name node-3
            """
    )

    @OptionGroup var options: InstallOptions
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        var enrollment = try await Enrollment(self, context: try globals.managedContext())
        try await enrollment.run()
        let installer = enrollment.installer
        let outcome =
            installer.isNew ? "joined the cluster" : "is already in the cluster, and its SSH address is recorded"
        let network = enrollment.overlay == "routes" ? "direct routing" : "overlay \(enrollment.overlay)"
        let text = "\(installer.name) \(outcome) (address \(installer.address), \(network))."
        report(installer.name, installer.isNew ? "added" : "unchanged", text.singleLine)
    }
}

/// The steps of `node add`.
private struct Enrollment {
    private static let ports = ["9000/tcp", "7946/tcp", "7946/udp"]
    private static let wireGuardPort = "51820/udp"

    private let command: NodeAdd
    private let context: SavedContext
    /// The node through which the new one joins.
    private let peer: NetworkClaim
    /// The other nodes' subnets, addresses and overlays.
    private let others: [NetworkClaim]
    private var connections: [String: RemoteHost] = [:]
    private(set) var installer: NodeInstaller
    private(set) var overlay: String

    /// Connects to the new server and to one node, and checks them.
    init(_ command: NodeAdd, context: SavedContext) async throws {
        (self.command, self.context) = (command, context)
        let (nodes, network) = try await command.withClient(context.endpoint()) {
            (try await $0.cluster.nodes(), try await $0.network.overview())
        }
        let live = Set(nodes.filter { $0.nodeStatus == .alive }.map(\.id))
        let candidates = network.claims.filter { live.contains($0.node) && context.nodes[$0.node] != nil }
        let target = try SSHHost(argument: command.options.host)
        guard let peer = candidates.first(where: { context.nodes[$0.node] != target }) ?? candidates.first,
            let address = IPv4Address(peer.address)
        else { throw Failure("no node with a known SSH address is up; see: sctl cluster health", status: .unavailable) }
        let connection = try RemoteHost.connect(to: try context.host(of: peer.node))
        let cluster = try connection.facts()
        try cluster.checkIsNode(peer.node, at: peer.address)
        let installer = try NodeInstaller(command.options, joining: (address, cluster.configuration))
        (self.peer, self.installer, connections[peer.node]) = (peer, installer, connection)
        others = network.claims.filter { $0.node != installer.name }
        let isListed = nodes.contains { $0.id == installer.name }
        if !installer.isNew, installer.facts.cluster != cluster.cluster || !isListed {
            throw Failure(
                "\(installer.host.name) belongs to another cluster, or was removed from this one",
                status: .conflict,
                notes: [
                    "Take it out of that cluster first: sctl --context CLUSTER node remove --uninstall \(installer.name)",
                    "Or run there: systemctl stop stellar && mv /var/lib/stellar /var/lib/stellar.old",
                ]
            )
        }
        if installer.isNew, isListed {
            let name = installer.name
            let advice = live.contains(name) ? "" : ", or remove that node with: sctl node remove --gone \(name)"
            throw Failure(
                "the cluster already has a node \(name); choose another name with --name\(advice)",
                status: .conflict
            )
        }
        let isDirect = installer.facts.sharesPrivateLink(
            installer.address,
            with: others.compactMap { IPv4Address($0.address) }
        )
        // An interrupted switch to WireGuard leaves nodes with both overlays.
        let isRouted = network.claims.allSatisfy { $0.overlay == "routes" }
        overlay =
            network.claims.contains { $0.overlay == "wireguard" } || isRouted && installer.isNew && !isDirect
            ? "wireguard" : network.overlay
    }

    private var console: Console { command.console }

    mutating func run() async throws {
        try installer.install()
        if installer.isNew {
            console.note("Checking the ports between \(installer.name) and \(peer.node)".singleLine)
            try check(Self.ports + (overlay == "wireguard" ? [Self.wireGuardPort] : []), with: peer)
            installer.configuration["JoinToken"] = try await command.withClient(context.endpoint()) {
                try await $0.access.createToken(lifetime: .seconds(3600), uses: 1, login: nil).text
            }
        }
        try applyOverlay()
        try context.setHost(installer.host.target, of: installer.name)
        installer.configuration["JoinToken"] = nil
        try installer.save()
        guard peer.node != installer.name, try await !containersReachPeer() else { return }
        let advice = "\(installer.name) has joined. To keep apps off it meanwhile: sctl node drain \(installer.name)"
        if overlay == "routes" {
            // Many cloud networks drop packets from addresses that they did not assign.
            console.note("This network cannot route container traffic directly")
            overlay = "wireguard"
            do { try applyOverlay() } catch var failure as Failure {
                failure.notes.append(advice)
                throw failure
            }
            guard try await !containersReachPeer() else { return }
        }
        throw Failure(
            "containers on \(installer.name) cannot reach containers on \(peer.node); see: sctl cluster health",
            status: .unavailable,
            notes: [advice]
        )
    }

    /// Runs the new node with the chosen overlay, after switching the nodes that use another one.
    private mutating func applyOverlay() throws {
        let outdated = others.filter { $0.overlay != overlay }
        // Check every node before changing the first, because nodes with different overlays cannot reach each other.
        for node in outdated { try check([Self.wireGuardPort], with: node) }
        for node in outdated {
            console.note("Switching \(node.node) to the overlay \(overlay)".singleLine)
            let host = try connection(to: node.node)
            let facts = try host.facts()
            try facts.checkIsNode(node.node, at: node.address)
            var configuration = facts.configuration
            configuration["Overlay"] = overlay
            try host.write(configuration)
            try host.run("start", ["restart"])
        }
        if installer.configuration["Overlay"] ?? "routes" != overlay { installer.configuration["Overlay"] = overlay }
        try installer.start()
    }

    /// Tests ports between the new node and another one, in both directions.
    private mutating func check(_ ports: [String], with node: NetworkClaim) throws {
        let other = (host: try connection(to: node.node), name: node.node, address: IPv4Address(node.address))
        let new = (host: installer.host, name: installer.name, address: Optional(installer.address))
        var problems: [String] = []
        for (from, to) in [(new, other), (other, new)] {
            guard let address = to.address else { continue }
            let blocked = try from.host.blockedPorts(ports, of: to.host, at: address)
            guard !blocked.isEmpty else { continue }
            problems.append("\(from.name) cannot reach \(to.name) (\(address)) on \(blocked.joined(separator: ", "))")
        }
        guard !problems.isEmpty else { return }
        throw Failure(
            problems,
            status: .unavailable,
            notes: [
                "Allow these ports in the servers' and the provider's firewalls, and run this command again.",
                "For a node behind NAT, set its public address with: sctl node add USER@HOST --advertise-addr IP",
            ]
        )
    }

    private mutating func connection(to node: String) throws -> RemoteHost {
        let host = try connections[node] ?? RemoteHost.connect(to: try context.host(of: node))
        connections[node] = host
        return host
    }

    /// Waits until the new node has a subnet, and then pings the peer's subnet from it.
    private func containersReachPeer() async throws -> Bool {
        for _ in 0..<60 {
            let claims = try await command.withClient(context.endpoint()) { try await $0.network.overview().claims }
            if let own = claims.first(where: { $0.node == installer.name && $0.claimState == .held }) {
                return try installer.host.run("reach", [own.gateway, peer.gateway]).hasSuffix("yes\n")
            }
            try await Task.sleep(for: .seconds(1))
        }
        throw Failure("\(installer.name) has no subnet yet; see: sctl network list", status: .timedOut)
    }
}

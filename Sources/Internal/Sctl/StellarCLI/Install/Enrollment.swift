import StellarAPI
import StellarClient
import StellarCore

/// Installs Stellar on a server and joins it to the cluster, or repairs and reconnects a server that is a member.
struct Enrollment {
    private typealias Peer = PeerSearch.Peer

    private let command: any Verb
    private let context: SavedContext
    /// Whether the user has answered all questions in advance.
    private let isAccepted: Bool
    private let hosts: ClusterHosts
    private var ports: NewPorts
    private(set) var installer: NodeInstaller
    let overlay: String
    private(set) var isReconnected = false
    private let hasMissedRotation: Bool

    /// Connects to the server, and checks it.
    init(_ options: InstallOptions, by command: any Verb, context: SavedContext, isAccepted: Bool) async throws {
        self.command = command
        self.context = context
        self.isAccepted = isAccepted
        ports = NewPorts(command, context: context)
        let hosts = try await ClusterHosts(command, context: context)
        let installer = try NodeInstaller(options)
        self.hosts = hosts
        self.installer = installer
        hasMissedRotation = installer.isNew ? false : try await hosts.hasMissedRotation(installer.facts)
        if !installer.isNew, !hasMissedRotation { try await Self.checkMembership(of: installer, in: hosts) }
        if installer.isNew, hosts.nodes.contains(where: { $0.id == installer.name }) {
            let name = installer.name
            let advice =
                hosts.live.map(\.id).contains(name)
                ? "" : ", or remove that node with: \(Remedy("node", "remove", "--gone", name))"
            throw Failure(
                "the cluster already has a node \(name); choose another name with --name\(advice)",
                status: .conflict
            )
        }
        overlay = hosts.overlay
        hosts.use(installer.host, for: installer.name)
    }

    private static func checkMembership(of installer: NodeInstaller, in hosts: ClusterHosts) async throws {
        let (name, host) = (installer.name, installer.host.name)
        guard installer.facts.cluster == hosts.cluster else {
            throw Failure(
                "\(host) belongs to another cluster, or was removed from this one",
                status: .conflict,
                notes: [
                    "Take it out of that cluster first: \(Remedy("--context", "CLUSTER", "node", "remove", "--uninstall", name))",
                    "Or run there: systemctl stop stellar && mv /var/lib/stellar /var/lib/stellar.old",
                ]
            )
        }
        try await hosts.preferPublicSide(over: name)
        if try await hosts.isMember(name) { return }
        throw Failure(
            "the nodes that are up do not list \(name); nothing was changed",
            status: .conflict,
            notes: [
                "If it joined while a site was cut off, first run this command for an older node at that site.",
                "If you removed it, uninstall it before you add it again: \(Remedy("node", "remove", "--uninstall", "--force", host))",
            ]
        )
    }

    private var console: Console { command.console }
    private var peers: PeerSearch { PeerSearch(hosts: hosts, overlay: overlay) }

    mutating func run() async throws {
        if installer.isNew { try await join() } else { try await repair() }
    }

    private mutating func join() async throws {
        try adoptClusterPorts()
        try installer.install()
        let peer: Peer = try configureNewNode()
        try await confirmPorts()
        // This only finishes an interrupted switch.
        if overlay == "wireguard" { try await hosts.switchToWireGuard() }
        try await addJoinToken()
        try await start(joining: peer)
        try removeJoinToken()
        try await checkContainersReach(peer.name)
        try await PlacementAdvice(command: command, context: context, hosts: hosts).explain(installer.name)
        try await ports.listRemaining(of: installer)
    }

    private mutating func repair() async throws {
        if hasMissedRotation { try confirmReadmission() }
        try installer.install()
        let other: String? = hosts.live.map(\.id).first { [name = installer.name] in $0 != name }
        installer.configuration.stopUsingForward()
        installer.setAddress(nil)
        try installer.findPublicAddress()
        try await confirmPorts()
        let peer: Peer? = hasMissedRotation ? try await prepareReadmission() : nil
        try await start(joining: peer)
        if let peer {
            try await waitForContact(with: peer)
            isReconnected = true
        }
        try removeJoinToken()
        if overlay == "wireguard" {
            try await hosts.switchToWireGuard()
            if try await !comesUp(within: .seconds(10)) { try await reconnect() }
        }
        if let other { try await checkContainersReach(other) }
    }

    private mutating func confirmPorts() async throws {
        try await ports.confirm(of: installer, needsTunnel: overlay == "wireguard", isAccepted: isAccepted)
    }

    /// Starts the daemon, and records the server's SSH address.
    private mutating func start(joining peer: Peer?) async throws {
        installer.noteAddresses()
        if let peer, peer.isHidden { try await introduceOverSSH(to: peer) }
        try installer.start()
        try context.setHost(installer.host.target, of: installer.name)
    }

    private mutating func removeJoinToken() throws {
        installer.configuration["JoinToken"] = nil
        try installer.save()
    }

    private mutating func addJoinToken() async throws {
        installer.configuration["JoinToken"] = try await command.withClient(context.endpoint()) {
            try await $0.access.createToken(lifetime: .seconds(3600), uses: 1).text
        }
    }

    /// The node has accepted the old keys all along. If a thief used them there, it would bring the thief's changes with it.
    private func confirmReadmission() throws {
        let (name, commands) = (installer.name, try installer.host.run("recent_commands").split(separator: "\n"))
        console.note("\(name) missed a rotation of the cluster's CA, so the old keys still work there.".singleLine)
        console.note(
            commands.isEmpty ? "It has no record of any command." : "The last commands that it received (UTC):"
        )
        for line in commands { console.note("  " + String(line).singleLine) }
        console.note("If a thief could reach its ports 9000 or 7946, reinstall it: this list may be incomplete.")
        let question = "It would get the new keys, and its changes would apply to the whole cluster. Do you trust it?"
        if isAccepted || console.isInteractive && console.confirm(question) { return }
        throw Failure(
            "\(name) was not added again, and nothing was changed",
            status: .conflict,
            notes: [
                "If only your team has used it, add --yes. It then gets the new keys, and its changes apply to the whole cluster.",
                "Otherwise save its data, reinstall the machine, and run: \(Remedy("node", "remove", "--gone", name))",
            ]
        )
    }

    /// Makes a node with an old CA ask to join at its next start. Its containers keep running, and it keeps its data.
    private mutating func prepareReadmission() async throws -> Peer {
        guard
            let peer = overlay == "wireguard"
                ? try peers.tunnelPeer(for: &installer) : try peers.directPeer(for: &installer)
        else {
            throw Failure(
                "\(installer.name) cannot reach any node that is up",
                status: .unavailable,
                notes: [PortProbe.advice]
            )
        }
        // Its other peers may include the stolen node.
        let name = overlay == "wireguard" ? try peer.host.facts().configuration.publicName : nil
        installer.configuration.setPeer(peer.address, name: name)
        try await addJoinToken()
        // Without the token and the peer, a node that has no identity would create a cluster.
        try installer.save()
        try installer.host.run("retire_identity")
        return peer
    }

    // MARK: Finding a way into the cluster

    /// Reads the ports from another node. Public nodes come first, because they are the most likely to answer.
    private mutating func adoptClusterPorts() throws {
        for node in hosts.live.sorted(by: { !$0.publicAddresses.isEmpty && $1.publicAddresses.isEmpty }) {
            guard let host = try hosts.connectIfReachable(to: node.id) else { continue }
            return installer.configuration.usePorts(of: try host.facts().configuration)
        }
    }

    /// Gives a member that has lost contact the address of a node that is up.
    private mutating func reconnect() async throws {
        console.note("\(installer.name) has no contact with the cluster; looking for a peer".singleLine)
        let peer = try peers.tunnelPeer(for: &installer)
        installer.configuration["PeerCredential"] = try await hosts.credential(of: peer.name)
        defer {
            installer.configuration["PeerCredential"] = nil
            try? installer.save()
        }
        if peer.isHidden {
            try await introduceOverSSH(to: peer)
        } else {
            let name = try peer.host.facts().configuration.publicName
            installer.configuration.addPeer(peer.address, name: name)
        }
        try installer.start()
        try await waitForContact(with: peer)
        isReconnected = true
    }

    /// Runs the daemon with an SSH forward as its peer, for the calls that admit it and exchange tunnel keys. The hidden
    /// peer then opens the tunnel, and stores the node's address. The caller must start the daemon again.
    private mutating func introduceOverSSH(to peer: Peer) async throws {
        console.note("No public node is up, so \(installer.name) contacts \(peer.name) through SSH".singleLine)
        let (host, settings) = (installer.host, installer.configuration)
        installer.configuration.useForward()
        do {
            defer {
                host.cancelAPIForward(port: settings.apiPort)
                installer.configuration = settings
            }
            // A running daemon has to release the port first.
            if !installer.isNew { try installer.start() }
            try host.forwardAPI(to: peer.host, port: settings.apiPort)
            try installer.start()
            try await waitForContact(with: peer)
        } catch {
            try? installer.save()
            _ = try? host.run("restart")
            throw error
        }
    }

    private func waitForContact(with peer: Peer) async throws {
        if try await comesUp(within: .seconds(120)) { return }
        throw Failure(
            "\(installer.name) has not connected to \(peer.name); see its log: journalctl -u stellar",
            status: .timedOut
        )
    }

    /// Whether the cluster sees the node, and has its records.
    private func comesUp(within limit: Duration) async throws -> Bool {
        let (name, end) = (installer.name, ContinuousClock.now + limit)
        repeat {
            try await hosts.refresh()
            if hosts.live.contains(where: { $0.id == name }), hosts.claim(of: name) != nil { return true }
            try await Task.sleep(for: .seconds(1))
        } while ContinuousClock.now < end
        return false
    }

    /// Chooses the addresses and a peer.
    private mutating func configureNewNode() throws -> Peer {
        console.note("Checking the ports between \(installer.name) and the cluster".singleLine)
        let peer: Peer
        var shared: IPv4Address?
        if overlay == "wireguard" {
            peer = try peers.tunnelPeer(for: &installer)
            if !peer.isHidden { shared = installer.facts.network.privateAddress(inSubnetOf: [peer.address]) }
            installer.setAddress(shared)
        } else if let direct = try peers.directPeer(for: &installer) {
            peer = direct
        } else {
            let ports: String = "\(installer.configuration.apiPort)/tcp, " + PortProbe.gossip.joined(separator: " and ")
            throw Failure(
                "\(installer.name) cannot join: the cluster's overlay is routes, so the server must share a private "
                    + "subnet with the nodes, and reach them on \(ports)",
                status: .unavailable,
                notes: [
                    "WireGuard works on any network. Run \(Remedy("cluster", "encrypt")), and then this command again."
                ]
            )
        }
        let settings = try peer.host.facts().configuration
        let peerName = overlay == "wireguard" ? settings.publicName : nil
        installer.configuration.inherit(from: settings)
        installer.configuration.setPeer(peer.address, name: peerName)
        if installer.configuration["Overlay"] ?? "routes" != overlay { installer.configuration["Overlay"] = overlay }
        try installer.findPublicAddress(witness: peer.host)
        guard overlay == "wireguard", !peer.isHidden else { return peer }
        let inbound = PortProbe(
            ports: installer.configuration.tunnelPorts,
            addresses: installer.publicAddresses + [installer.localAddress]
        )
        let result = try inbound.run(from: peer.host, to: installer.host)
        if let problem = result.problem(from: peer.name, to: installer.name) {
            // Closed ports are only unexpected on a public address, or in the peer's own subnet.
            let reason = installer.publicAddresses.isEmpty && shared == nil ? "." : ": \(problem)"
            let outcome = "Other nodes cannot open a tunnel to \(installer.name), so it joins as a hidden node"
            console.note((outcome + reason).singleLine)
            try installer.dropUnreachablePublicAddresses(witness: peer.host)
        }
        return peer
    }

    // MARK: Checking the container network

    private func checkContainersReach(_ peer: String) async throws {
        guard try await !containersReach(peer) else { return }
        var notes: [String] = [
            "\(installer.name) has joined. To keep apps off it meanwhile: \(Remedy("node", "drain", installer.name))"
        ]
        if overlay == "routes" {
            notes.append(
                "Many cloud networks drop directly routed traffic. To use WireGuard instead: \(Remedy("cluster", "encrypt"))"
            )
        }
        throw Failure(
            "containers on \(installer.name) cannot reach containers on \(peer); see: \(Remedy("cluster", "health"))",
            status: .unavailable,
            notes: notes
        )
    }

    /// Waits until the new node has a subnet, and then pings the peer's subnet from it.
    private func containersReach(_ peer: String) async throws -> Bool {
        for _ in 0..<60 {
            try await hosts.refresh()
            if let own = hosts.claim(of: installer.name), own.claimState == .held, let other = hosts.claim(of: peer) {
                return try installer.host.run("reach", [own.gateway, other.gateway]).hasSuffix("yes\n")
            }
            try await Task.sleep(for: .seconds(1))
        }
        throw Failure(
            "\(installer.name) has no subnet yet; see: \(Remedy("node", "list", "--network"))",
            status: .timedOut
        )
    }
}

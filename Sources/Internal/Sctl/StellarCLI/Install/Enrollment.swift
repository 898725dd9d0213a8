import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore

struct NodeAdd: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "add",
        abstract: "Install Stellar on a server over SSH, and add it to the cluster.",
        usage: "sctl [global options] node add [options] <[user@]host>",
        discussion: """
            The server uses the cluster's overlay. With WireGuard, which is the default, it needs no inbound ports, \
            but must reach one node on 9000/tcp and 7947/udp. If no public node is up, the nodes may reach the server \
            on these ports instead. With 'routes', all nodes must share a private subnet, and reach each other on \
            9000/tcp, 7946/tcp and 7946/udp.

            The command lists each port that becomes public on the server. It asks first if a port has been private \
            so far.

            It is safe to run this command again. If the server is already in the cluster, it saves the SSH address, \
            and reinstalls missing packages and services. \
            If the server has lost contact with a WireGuard cluster, it also gives it a current peer.

            EXAMPLES:
              sctl node add root@203.0.113.8
              sctl node add ubuntu@203.0.113.9 --name node-3
            """
    )

    @OptionGroup var options: InstallOptions
    @Flag(
        name: .shortAndLong,
        help: "Do not ask before a private port becomes public, or a node rejoins after a rotation."
    ) var yes = false
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        var enrollment = try await Enrollment(self, context: try globals.managedContext())
        try await enrollment.run()
        try await enrollment.listRemainingPorts()
        // Connecting tells the cluster the new SSH address.
        try? await withClient { _ in }
        let installer = enrollment.installer
        try installer.noteProblems()
        if enrollment.isReconnected {
            return report(
                installer.name,
                "reconnected",
                "\(installer.name) is connected to the cluster again.".singleLine
            )
        }
        if installer.isRepaired { return report(installer.name, "repaired", "Repaired \(installer.name).".singleLine) }
        if installer.isNew, installer.configuration["Overlay"] == nil {
            console.note("Traffic between the nodes is not encrypted. To encrypt it: \(Remedy("cluster", "encrypt"))")
        }
        let network = enrollment.overlay == "routes" ? "direct routing" : "overlay \(enrollment.overlay)"
        let (outcome, text) =
            installer.isNew
            ? ("added", "joined the cluster (\(network)).")
            : ("unchanged", "is already in the cluster (\(network)). Its SSH address is recorded.")
        report(installer.name, outcome, "\(installer.name) \(text)".singleLine)
    }
}

extension NodeAdd {
    /// - Parameter groups: The group of each node.
    fileprivate static func placementNotes(for node: String, groups: [String: String]) -> [String] {
        guard let own = groups[node], let first = NodeGroups.ranked(Array(groups.values)).first else { return [] }
        let members = groups.filter { $0.value == first }.keys.sorted().joined(separator: ", ")
        let start = "New apps run in the group \(first) (\(members))."
        func label(_ group: String) -> Remedy { Remedy("node", "label", node, "\(NodeGroups.label)=\(group)") }
        guard own != first else {
            return [
                "\(node) can now get new replicas and global services. To move running replicas there: \(Remedy("node", "rebalance"))"
            ]
        }
        return [
            "\(start) \(node) is in the group \(own), so it gets only services that ask for it.",
            "To run a service there, give it \"x-stellar: {node: \(node)}\". To let all apps use it: \(label(first))",
        ]
    }
}

/// The steps of `node add`.
private struct Enrollment {
    private let command: NodeAdd
    private let context: SavedContext
    private let hosts: ClusterHosts
    private(set) var installer: NodeInstaller
    let overlay: String
    private(set) var isReconnected = false
    private let hasMissedRotation: Bool
    /// The messages about ports that the user has seen.
    private var listedPorts: Set<String> = []

    /// Connects to the new server, and checks it.
    init(_ command: NodeAdd, context: SavedContext) async throws {
        (self.command, self.context) = (command, context)
        let hosts = try await ClusterHosts(command, context: context)
        let installer = try NodeInstaller(command.options)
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

    mutating func run() async throws {
        if installer.isNew { try adoptClusterPorts() }
        if hasMissedRotation { try confirmReadmission() }
        try installer.install()
        let name = installer.name
        var peer = hosts.live.first { $0.id != name }?.id
        var entry: Peer?
        if installer.isNew {
            entry = try configureNewNode()
            peer = entry?.name
            try await confirmPorts()
            // This only finishes an interrupted switch.
            if overlay == "wireguard" { try await hosts.switchToWireGuard() }
            try await addJoinToken()
        } else {
            installer.configuration.stopUsingForward()
            installer.setAddress(nil)
            try installer.findPublicAddress()
            try await confirmPorts()
            if hasMissedRotation { entry = try await prepareReadmission() }
        }
        installer.noteAddresses()
        if let entry, entry.isHidden { try await introduceOverSSH(to: entry) }
        try installer.start()
        try context.setHost(installer.host.target, of: installer.name)
        if hasMissedRotation, let entry {
            try await waitForContact(with: entry)
            isReconnected = true
        }
        installer.configuration["JoinToken"] = nil
        try installer.save()
        if !installer.isNew, overlay == "wireguard" {
            try await hosts.switchToWireGuard()
            if try await !comesUp(within: .seconds(10)) { try await reconnect() }
        }
        if let peer { try await checkContainersReach(peer) }
        if installer.isNew { try await explainGroup() }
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
        if command.yes || console.isInteractive && console.confirm(question) { return }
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
        guard let peer = overlay == "wireguard" ? try findTunnelPeer() : try findDirectPeer() else {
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

    /// Waits until the new node has chosen its group, and says what will run on it.
    private func explainGroup() async throws {
        var groups: [String: String] = [:]
        for _ in 0..<60 {
            try await hosts.refresh()
            for node in hosts.nodes { groups[node.id] = Labels(node.labels).group }
            guard groups[installer.name] == NodeGroups.pending else { break }
            try await Task.sleep(for: .seconds(1))
        }
        for line in NodeAdd.placementNotes(for: installer.name, groups: groups) { console.note(line.singleLine) }
        let apps = try await command.withClient(context.endpoint()) { try await $0.application.list() }
        let copied = apps.filter { app in
            app.replicas.contains { service in
                guard let group = groups[service.node], group != groups[installer.name] else { return false }
                return (service.decodedSpec?.standby?.copies ?? 0) >= groups.values.count(where: { $0 == group })
            }
        }
        for app in copied {
            console.note(
                "\(installer.name) may get standby copies of \(app.name), whose group has too few nodes for them."
                    .singleLine
            )
        }
    }

    // MARK: Ports that become public

    /// Lists the ports that the server is expected to make public, and asks if one of them has been private so far.
    private mutating func confirmPorts() async throws {
        guard !installer.publicAddresses.isEmpty else { return }
        var change = NetworkNodeChange()
        change.isPublic = true
        change.needsTunnel = overlay == "wireguard"
        let preview = try await listPorts(after: change)
        let advice =
            "To keep them private, name their nodes with x-machines, remove any \"mode: ingress\", and deploy again."
        if !command.yes {
            try command.confirmExposure(of: preview.exposedServices, on: installer.name, advice: [advice])
        }
    }

    /// Lists the ports that could not be predicted, now that the cluster knows the node's addresses, labels and group.
    mutating func listRemainingPorts() async throws {
        if installer.isNew { _ = try await listPorts(after: NetworkNodeChange()) }
    }

    private mutating func listPorts(after change: NetworkNodeChange) async throws -> NetworkPortPreview {
        var change = change
        change.node = installer.name
        change.isNew = installer.isNew
        let preview = try await command.withCluster(context.endpoint()) { [change] in
            try await $0.previewPorts(after: change)
        }
        for message in preview.messages where listedPorts.insert(message).inserted { console.note(message.singleLine) }
        return preview
    }

    // MARK: Finding a way into the cluster

    /// A node through which the new one can join.
    private struct Peer {
        let name: String
        let host: RemoteHost
        let address: String
        /// Whether only the peer can open a connection between the two.
        var isHidden = false
    }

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
        let peer = try findTunnelPeer()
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
            peer = try findTunnelPeer()
            if !peer.isHidden { shared = installer.facts.network.privateAddress(inSubnetOf: [peer.address]) }
            installer.setAddress(shared)
        } else if let direct = try findDirectPeer() {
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

    /// Returns a peer if the new node can join without WireGuard, and then also sets the new node's address.
    private mutating func findDirectPeer() throws -> Peer? {
        let others = hosts.claims.map(\.address).filter { !$0.isEmpty }
        let shared = installer.facts.network.privateAddress(inSubnetOf: others)
        if overlay == "routes", shared == nil || installer.chosenAddress ?? shared != shared { return nil }
        let ports = ["\(installer.configuration.apiPort)/tcp"] + PortProbe.gossip
        for node in hosts.live {
            guard let address = hosts.claim(of: node.id)?.address, let host = try hosts.connectIfReachable(to: node.id)
            else { continue }
            let outbound = try PortProbe(ports: ports, addresses: [address]).run(from: installer.host, to: host)
            // The server may be at another site that uses the same private range.
            guard outbound.respondingAddress != nil else { return nil }
            let own = try shared ?? installer.host.facts(reaching: IPv4Address(address)).network.source
            installer.setAddress(own)
            let inbound = try PortProbe(ports: ports, addresses: [installer.localAddress]).run(
                from: host,
                to: installer.host
            )
            guard inbound.respondingAddress != nil else { return nil }
            let problems = [
                outbound.problem(from: installer.name, to: node.id), inbound.problem(from: node.id, to: installer.name),
            ].compactMap { $0 }
            guard problems.isEmpty else { throw Failure(problems, status: .unavailable, notes: [PortProbe.advice]) }
            return Peer(name: node.id, host: host, address: address)
        }
        return nil
    }

    /// Returns a node that accepts a tunnel from the new one. If no public node is up, a node that can open one will do.
    private mutating func findTunnelPeer() throws -> Peer {
        // A hidden node on the same LAN would respond, but does not connect the new one to the rest of the cluster.
        let live = hosts.live.filter { $0.id == hosts.onlyPeer ?? $0.id }
        let exposed = live.filter { !$0.publicAddresses.isEmpty }
        var problems: [String] = []
        var hidden: [Peer] = []
        for node in exposed.isEmpty ? live : exposed {
            guard let host = try hosts.connectIfReachable(to: node.id) else {
                problems.append(
                    "cannot connect to \(node.id) over SSH; to record its address, run: \(Remedy("node", "add", "USER@HOST"))"
                )
                continue
            }
            let near = node.localAddresses.filter { installer.facts.network.privateAddress(inSubnetOf: [$0]) != nil }
            let probe = try PortProbe(
                ports: host.facts().configuration.tunnelPorts,
                addresses: near + node.publicAddresses + node.localAddresses
            )
            .run(from: installer.host, to: host)
            if let address = probe.openAddress { return Peer(name: node.id, host: host, address: address) }
            if let problem = probe.problem(from: installer.name, to: node.id) { problems.append(problem) }
            if exposed.isEmpty, let address = node.localAddresses.first {
                hidden.append(Peer(name: node.id, host: host, address: address, isHidden: true))
            }
        }
        if let first = hidden.first { try installer.findPublicAddress(witness: first.host) }
        let inbound = PortProbe(ports: installer.configuration.tunnelPorts, addresses: installer.publicAddresses)
        for peer in hidden where !inbound.addresses.isEmpty {
            let result = try inbound.run(from: peer.host, to: installer.host)
            guard let problem = result.problem(from: peer.name, to: installer.name) else { return peer }
            problems = [problem]
        }
        var notes = [PortProbe.advice]
        if exposed.isEmpty, installer.publicAddresses.isEmpty {
            problems.append("neither \(installer.name) nor any node that is up has a public address")
            let ports = inbound.ports.joined(separator: " and ")
            notes = [
                "Add a public server first.",
                "Or forward \(ports) to one node, and run: \(Remedy("node", "add", "USER@NODE", "--public-addr", "ADDRESS"))",
            ]
        }
        throw Failure(problems, status: .unavailable, notes: notes)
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

import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform

/// The arguments that `cluster init` and `node add` share.
struct InstallOptions: ParsableArguments {
    @Argument(help: ArgumentHelp("The server: [USER@]HOST[:PORT], or a host from your SSH config.", valueName: "host"))
    var host: String

    @Option(help: ArgumentHelp("The node's name. (default: the server's host name)", valueName: "name"))
    var name: String?

    @Option(
        help: ArgumentHelp(
            "The IPv4 address that nearby nodes use to reach this node. (default: detected)",
            valueName: "ip"
        )
    )
    var advertiseAddr: String?

    @Option(
        help: ArgumentHelp(
            "The IP address or DNS name at which visitors, clients and distant nodes reach this node, or 'none'. "
                + "(default: detected)",
            valueName: "address"
        )
    )
    var publicAddr: String?

    @OptionGroup var binary: BinaryOption

    func validate() throws {
        if let advertiseAddr, IPv4Address(advertiseAddr) == nil {
            throw ValidationError("--advertise-addr: \(quoted(advertiseAddr)) is not an IPv4 address")
        }
        if let publicAddr,
            publicAddr.wholeMatch(of: /[A-Za-z0-9][A-Za-z0-9.-]*|(?:[0-9A-Fa-f]*:){2,7}[0-9A-Fa-f]*/) == nil
        {
            throw ValidationError("--public-addr: \(quoted(publicAddr)) is not an IP address, a DNS name or 'none'")
        }
        if let name, name.wholeMatch(of: /[A-Za-z0-9][A-Za-z0-9._-]{0,62}/) == nil {
            throw ValidationError("invalid node name \(quoted(name)): use letters, digits and hyphens")
        }
    }
}

/// Turns a server into a node. On a server that already is one, it restores missing parts and gives the SSH user access.
struct NodeInstaller {
    let host: RemoteHost
    let facts: HostDescription
    /// The settings that ``start()`` writes.
    var configuration: NodeConfiguration
    /// The value of `--advertise-addr`.
    let chosenAddress: IPv4Address?
    /// nil if the server keeps the binary that it has.
    private let binary: NodeBinary?
    /// Whether ``install()`` has restored parts of an existing node.
    private(set) var isRepaired = false
    private var installed: NodeConfiguration
    private var console: Console { Console.current }

    var name: String { configuration["NodeID"] ?? facts.nodeName }
    var isNew: Bool { facts.cluster == nil }

    /// Connects to the server and checks it, without changing it.
    init(_ options: InstallOptions) throws {
        host = try RemoteHost.connect(to: SSHHost(argument: options.host))
        facts = try host.facts()
        (configuration, installed) = (facts.configuration, facts.configuration)
        guard facts.obstacles.isEmpty else { throw Failure(facts.obstacles, status: .conflict) }
        let isNew = facts.cluster == nil
        var binaries = try NodeBinaries(options.binary)
        // This sctl's own version may be older than the node's data.
        guard isNew || facts.checksum != nil || binaries.chosen != nil else {
            throw Failure(
                "\(host.name) has a node's data but no stellar binary, so its version is unknown",
                status: .conflict,
                notes: [
                    "Run this command again with --binary FILE. Use another node's /usr/local/bin/stellar, or the "
                        + "binary from the release that the node last ran."
                ]
            )
        }
        binary = (isNew || facts.checksum == nil) && !facts.isPackaged ? try binaries.binary(for: facts) : nil
        if binary == nil, let chosen = binaries.chosen, chosen.checksum != facts.checksum {
            let advice =
                facts.isPackaged
                ? "upgrade its package with apt" : "use: \(Remedy("cluster", "upgrade", "--binary", "FILE"))"
            throw Failure("\(host.name) has another version of Stellar; to replace it, \(advice)", status: .conflict)
        }
        guard isNew || options.name ?? facts.nodeName == facts.nodeName else {
            throw Failure(
                "\(host.name) is already the node \(facts.nodeName), which cannot be renamed",
                status: .conflict
            )
        }
        chosenAddress = options.advertiseAddr.flatMap { IPv4Address($0) }
        if let address = options.publicAddr { configuration["PublicAddress"] = address }
        if isNew {
            configuration["NodeID"] = options.name ?? facts.nodeName
            configuration.setPeer(nil)
            configuration["JoinToken"] = nil
        }
        if isNew || !facts.isRoot { configuration["AdminGroup"] = configuration["AdminGroup"] ?? "stellar" }
    }

    /// Chooses the settings of a new cluster.
    ///
    /// - Parameter overlay: The value of `--overlay`.
    mutating func configureFirstNode(overlay: String?) throws {
        guard isNew else {
            guard let overlay, overlay != configuration["Overlay"] else { return }
            throw Failure(
                "\(host.name) is already a node, and --overlay applies only to a new cluster",
                status: .conflict,
                notes: ["Leave it out. To switch a cluster to WireGuard: \(Remedy("cluster", "encrypt"))"]
            )
        }
        configuration.setMayCreateCluster(true)
        // Nodes join with tokens, so no join window is needed. They may be in other data centers.
        configuration["Admission"] = configuration["Admission"] ?? "approve"
        configuration["ConnectionType"] = configuration["ConnectionType"] ?? "lan"
        // With this setting, a server that cannot use WireGuard fails instead of creating an unencrypted cluster.
        configuration["Overlay"] = overlay ?? configuration["Overlay"] ?? "wireguard"
        if configuration["Overlay"] == "routes", facts.network.detected == nil {
            throw Failure(
                "\(host.name) has no IPv4 address, which the overlay routes needs; use --overlay wireguard",
                status: .conflict
            )
        }
    }

    var publicAddresses: [String] {
        guard let setting = configuration["PublicAddress"], !setting.isEmpty else {
            return facts.network.publicAddresses
        }
        return setting == "none" ? [] : [setting]
    }

    /// The address at which nearby nodes reach this one.
    var localAddress: String { configuration.address?.description ?? facts.network.addresses.first ?? "none" }
    /// The address for clients.
    var address: String { publicAddresses.first ?? localAddress }

    /// Sets the address that the user chose, or else, on a new node, the suggested one. nil leaves the choice to the daemon.
    mutating func setAddress(_ suggested: IPv4Address?) {
        guard isNew || chosenAddress != nil else { return }
        configuration.setAddress(chosenAddress ?? suggested, isChosen: chosenAddress != nil, on: facts.network)
    }

    /// Looks for a public address behind 1:1 NAT, which the daemon cannot detect.
    ///
    /// - Parameter witness: Another node, which a firewall may admit although it blocks this machine.
    mutating func findPublicAddress(witness: RemoteHost? = nil) throws {
        guard configuration["PublicAddress"] == nil, publicAddresses.allSatisfy({ IPv4Address($0) == nil }) else {
            return
        }
        var candidates = try SocketLink.resolve(SSHSettings(of: host.target).hostName).sorted()
        if let chosenAddress { candidates.insert("\(chosenAddress)", at: 0) }
        candidates = candidates.filter { IPv4Address($0) != nil && PublicIP.contains($0) }
        guard let first = candidates.first else { return }
        if let address = try respondingAddress(among: candidates, witness: witness) {
            configuration["PublicAddress"] = address
        } else if isNew, witness == nil {
            // Only the first node is expected to be public.
            console.note(
                "\(first) does not lead to this server on port 80, 443 or \(configuration.apiPort), so it is not its public address."
            )
            console.note("If a firewall blocks these ports, open them and run this command again.")
        }
    }

    /// Keeps the daemon from announcing the public addresses of its interfaces if nobody can connect to them.
    mutating func dropUnreachablePublicAddresses(witness: RemoteHost) throws {
        guard configuration["PublicAddress"] == nil, let first = publicAddresses.first,
            try respondingAddress(among: publicAddresses, witness: witness) == nil
        else { return }
        configuration["PublicAddress"] = "none"
        console.note("If you open its firewall later, run this command again with --public-addr \(first)")
    }

    /// A working SSH connection proves nothing, because it may use a port forward or a jump host.
    private func respondingAddress(among addresses: [String], witness: RemoteHost?) throws -> String? {
        let probe = PortProbe(ports: ["\(configuration.apiPort)/tcp", "80/tcp", "443/tcp"], addresses: addresses)
        if let witness, let address = try probe.run(from: witness, to: host).respondingAddress { return address }
        return try probe.run(from: nil, to: host).respondingAddress
    }

    func noteAddresses() {
        let outer =
            publicAddresses.isEmpty
            ? "has no public address" : "is on the internet at \(publicAddresses.joined(separator: " and "))"
        let inner = PublicIP.contains(localAddress) ? "" : ". Its private address is \(localAddress)"
        console.note("\(name) \(outer)\(inner)".singleLine)
        guard !publicAddresses.isEmpty else { return }
        console.note("Stellar's own ports on \(name): \(configuration.portSummary)".singleLine)
    }

    /// Installs the dependencies, the binary and the service. It does not start the service.
    mutating func install() throws {
        if isNew {
            try checkWebPorts()
            if let binary { try host.upload(binary) }
            try host.run("install", binary.map { [$0.checksum] } ?? [])
            try host.run("firewall", ["\(configuration.apiPort)", "\(configuration.wireguardPort)"])
            try SavedContext.forget(host.target)
        } else {
            try repair()
        }
        if isNew || !facts.isRoot { try host.run("grant") }
    }

    private mutating func repair() throws {
        if let binary {
            try host.upload(binary)
            try host.run("install", [binary.checksum])
        } else {
            try host.uploadUnit()
        }
        isRepaired = try host.run("repair").contains("repaired") || binary != nil
    }

    private func checkWebPorts() throws {
        if facts.runsCaddy {
            let problem = "\(host.name) has its own Caddy (caddy.service), but Stellar needs ports 80 and 443"
            guard console.isInteractive, console.confirm("\(problem). Stop and disable that Caddy?") else {
                throw Failure("\(problem); to free them, run there: systemctl disable --now caddy", status: .conflict)
            }
        } else if let process = facts.listener(on: 80) ?? facts.listener(on: 443) {
            let message =
                process.hasPrefix("docker")
                ? "Docker uses port 80 or 443. Leave it running, and move its projects with: \(Remedy("deploy", "--from-docker"))"
                : "Warning: \(process) uses port 80 or 443. Stop it before you deploy web apps."
            console.note(message.singleLine)
        }
    }

    /// Writes the configuration, and waits until the daemon runs with it.
    mutating func start() throws {
        let isChanged = configuration != installed
        if isChanged { console.note("Starting Stellar on \(name)".singleLine) }
        try save()
        try host.run("start", [isChanged ? "restart" : "start"])
        configuration.setMayCreateCluster(false)
        try save()
    }

    /// Shows what is wrong with the host or its daemon.
    func noteProblems() throws {
        for line in try host.run("doctor").split(separator: "\n") { console.note(String(line).singleLine) }
    }

    /// Writes the configuration, if it has changed, without restarting the daemon.
    mutating func save() throws {
        guard configuration != installed else { return }
        try host.write(configuration)
        installed = configuration
    }
}

extension GlobalOptions {
    /// The context whose nodes a command manages over SSH.
    ///
    /// - Throws: ``Failure`` if this machine knows no node's SSH address.
    func managedContext() throws -> SavedContext {
        guard addr == nil else {
            throw Failure("this command uses SSH, so choose the cluster with --context, not --addr")
        }
        let name = context ?? environmentVariable("STELLAR_CONTEXT")
        // Other commands would use that daemon, which may belong to another cluster than the current context.
        if name == nil, let daemon = environmentVariable("STELLAR_ADDR") ?? StellarEndpoint.socket {
            throw Failure(
                "this command uses SSH, not \(daemon); choose the cluster with --context (see: \(Remedy("context", "list")))"
            )
        }
        guard let context = try name.map({ try SavedContext.named($0) }) ?? SavedContext.current(),
            !context.nodes.isEmpty
        else {
            throw Failure(
                "this machine has no SSH access to a cluster yet; run \(Remedy("cluster", "init", "USER@HOST")), which sets up a new "
                    + "server or logs in to an existing node"
            )
        }
        return context
    }
}

extension SavedContext {
    /// Removes a reinstalled server from all contexts, so that their commands do not reach its new cluster.
    fileprivate static func forget(_ host: SSHHost) throws {
        for context in all() {
            if let node = context.nodes.first(where: { $0.value == host })?.key { try context.forget(node: node) }
        }
    }

    /// Forgets a node's SSH address, and the whole context if it has no other.
    func forget(node: String) throws {
        if !isLogin, Array(nodes.keys) == [node] { try remove() } else { try setHost(nil, of: node) }
    }

    /// - Throws: ``Failure`` if this machine does not know the node's SSH address.
    func host(of node: String) throws -> SSHHost {
        guard let host = nodes[node] else {
            throw Failure(
                "this machine does not know the SSH address of \(node); to record it, run: \(Remedy("node", "add", "USER@HOST"))",
                status: .notFound
            )
        }
        return host
    }
}

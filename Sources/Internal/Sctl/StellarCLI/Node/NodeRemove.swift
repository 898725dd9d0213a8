import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarRPC

struct NodeRemove: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "remove",
        abstract: "Remove a node from the cluster permanently.",
        usage: "sctl [global options] node remove [--uninstall | --gone] [options] <node>",
        discussion: """
            Moves the node's replicas and volumes to other nodes, and then revokes its key. The command fails if a \
            volume or a replica cannot move, and it never deletes data. It also stops Stellar on the node. \
            Only --uninstall requires SSH.

            The command changes nothing if a domain points only to the node, if a volume would lose its only standby \
            copy, or if hidden nodes could be cut off without it.

            With --gone, nothing is moved first. Replicas with volumes or bind mounts on the node keep waiting, \
            and the command shows how to recover them.

            The admission window closes, and the machine can only rejoin with an empty data \
            directory. It still has the cluster's CA key, so add --rotate if you no longer trust it.

            EXAMPLES:
              sctl node remove node-2 --uninstall
              sctl node remove root@203.0.113.7 --uninstall    # It was removed earlier
              sctl node remove node-3 --gone                   # It is dead
              sctl node remove node-3 --gone --force --rotate  # It was stolen
            """
    )

    @OptionGroup var argument: NodeArgument

    @Flag(
        help: ArgumentHelp(
            "Also remove the binary, the systemd unit and the firewall rules. Data is moved to "
                + "/var/lib/stellar/removed-DATE."
        )
    )
    var uninstall = false

    @Flag(help: "Remove a node that is down and will not come back.")
    var gone = false

    @Flag(
        help: ArgumentHelp(
            "Skip the checks for domains, standby copies and relays. With --gone, revoke the node's key even if it is "
                + "running. Its containers keep running. With --rotate, do not wait for nodes that are offline."
        )
    )
    var force = false

    @Flag(
        help: ArgumentHelp(
            "With --gone, also move services that are pinned to the node or have bind mounts there, by redeploying "
                + "their apps with the same images. The files of bind mounts are not copied, and replicas with volumes "
                + "do not move. This also works for a node that is already removed."
        )
    )
    var moveApps = false

    @Flag(help: "Also run 'sctl cluster rotate', without asking. All logins and tokens stop working.")
    var rotate = false

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func validate() throws {
        if gone, uninstall { throw ValidationError("--uninstall cannot be used with --gone") }
        if !gone, moveApps { throw ValidationError("--move-apps requires --gone") }
    }

    func run() async throws {
        let node = try argument.name
        if uninstall, node.contains("@") { return try uninstallFormerNode(at: node) }
        let context = uninstall ? try globals.managedContext() : try? globals.managedContext()
        if gone, rotate, try !globals.endpoint().isChosenNode {
            try await trustingAnotherNode(than: node, in: context).remove(node, on: nil, from: context)
            return report(node, "removed")
        }
        var host = gone ? nil : try await connect(to: node, in: context)
        let facts = try host?.facts()
        // After an interrupted removal of the last node, no daemon is left to ask.
        let isStopped =
            facts?.runsStellar == false && context?.nodes.count == 1 && (uninstall || facts?.nodeName == node)
        let nodes = isStopped ? [] : try await withCluster { try await $0.members() }
        let member = nodes.first { $0.id == node }
        if member != nil, let facts, let context {
            if try await !isNode(node, facts, in: context) { host = nil }
        } else if let host, host.target != context?.ownNodes[node] {
            // A learned address could lead to a stopped node of another cluster.
            throw Self.notFound(node)
        }

        if gone || member != nil && nodes.count > 1 {
            try await avoiding(node, among: nodes, in: context).remove(node, on: host, from: context)
        } else {
            if member != nil {
                try await checkNoApps()
            } else if let host, facts?.runsStellar == true {
                throw Failure(
                    "\(host.name) runs Stellar, but is not in this cluster; nothing was changed",
                    status: .conflict
                )
            }
            guard let host else {
                throw member == nil
                    ? Self.notFound(node)
                    : Failure("\(node) is the last node; stop its daemon instead", status: .conflict)
            }
            try stop(host)
        }
        if let host {
            if uninstall { try removeInstallation(from: host) }
            try context?.forget(node: node)
        } else if !gone {
            console.note("The proxy and the firewall rules of \(node) stay until the machine restarts.")
        }
        report(node, uninstall ? "uninstalled" : "removed")
    }

    private static func notFound(_ node: String) -> Failure {
        Failure(
            "there is no node \(node); see: \(Remedy("node", "list"))",
            status: .notFound,
            notes: [
                "To uninstall a server that was already removed, run: \(Remedy("node", "remove", "--uninstall", "USER@HOST"))"
            ]
        )
    }

    // MARK: Uninstalling

    /// Uninstalls a server that was removed earlier. Its cluster may no longer exist.
    private func uninstallFormerNode(at address: String) throws {
        let host = try RemoteHost.connect(to: SSHHost(argument: address))
        let facts = try host.facts()
        guard facts.checksum != nil || facts.cluster != nil else {
            throw Failure("Stellar is not installed on \(host.name)", status: .notFound)
        }
        guard force || !facts.runsStellar else {
            throw Failure(
                "Stellar is still enabled on \(host.name); nothing was changed",
                status: .conflict,
                notes: [
                    "If it is in a cluster, run: \(Remedy("node", "remove", "--uninstall", facts.nodeName))".singleLine,
                    "If it was already removed, add --force.",
                ]
            )
        }
        try removeInstallation(from: host)
        report(address, "uninstalled")
    }

    private func removeInstallation(from host: RemoteHost) throws {
        guard let kept = try host.run("uninstall").split(separator: "\n").last else { return }
        console.note("The node's data is in \(kept) on \(host.name). Delete it when you no longer need it.".singleLine)
    }

    // MARK: Connections

    /// Connects to the node over SSH. Returns nil if that is neither possible nor required.
    private func connect(to node: String, in context: SavedContext?) async throws -> RemoteHost? {
        guard let context else { return nil }
        if context.nodes[node] == nil {
            guard uninstall else { return nil }
            let nodes = try await withClient { try await $0.cluster.nodes() }
            guard nodes.contains(where: { $0.id == node }) else { throw Self.notFound(node) }
        }
        do {
            return try RemoteHost.connect(to: try context.host(of: node))
        } catch var failure as Failure where failure.status == .unavailable || failure.status == .denied {
            guard uninstall else { return nil }
            if failure.status == .unavailable {
                failure.notes.append("If only SSH cannot reach it, remove it without --uninstall.")
                failure.notes.append("If the server is gone for good, run: \(Remedy("node", "remove", "--gone", node))")
            }
            throw failure
        }
    }

    /// Whether SSH has reached the node. On another network, its LAN address may lead to another machine.
    private func isNode(_ node: String, _ facts: HostDescription, in context: SavedContext) async throws -> Bool {
        let cluster: String = try await withClient { try await $0.clusterChecksum(for: context) }
        do {
            try facts.checkIsNode(node, of: cluster)
            return true
        } catch var failure as Failure {
            failure.notes.append("Or remove it without --uninstall.")
            if uninstall { throw failure }
            console.note("\(facts.host) is not the node \(node); continuing without SSH".singleLine)
            return false
        }
    }

    /// Returns this command, set up to contact a node other than `node`, which cannot remove itself.
    ///
    /// - Parameter nodes: All nodes, starting with the contacted one.
    private func avoiding(_ node: String, among nodes: [ClusterNode], in context: SavedContext?) async throws -> Self {
        guard let contacted = nodes.first, contacted.id == node else { return self }
        var candidates: [(node: ClusterNode, address: String?)] = []
        for other in nodes.dropFirst() where other.nodeStatus == .alive {
            if context?.isLogin == false, context?.nodes[other.id] != nil {
                candidates.append((other, nil))
            } else {
                for address in other.addressesToTry { candidates.append((other, address)) }
            }
        }
        for (other, address) in candidates {
            var command = self
            if context?.isLogin == false, let host = context?.nodes[other.id] {
                command = contacting(host)
            } else {
                // The contacted node may be stolen, so it must not make sctl run ssh or open a local socket.
                guard let address, !address.contains("/"), !address.hasPrefix("unix:") else { continue }
                command.globals.otherNode = address
            }
            // From this machine, a private address may lead to another cluster.
            guard let seen = await command.listedNodes(), seen.first?.id == other.id,
                seen.contains(where: { $0.id == node && $0.address == contacted.address }),
                try await command.localNode() != node
            else { continue }
            return command
        }
        throw Failure(
            "\(node) cannot remove itself, and sctl has no access to another node that is up; nothing was changed",
            status: .conflict,
            notes: ["Run this command on another node."]
        )
    }

    /// Returns this command, set up to contact only another node than `node`. With the CA's key, a stolen node could pose as any
    /// other and fake a success, so only an SSH host key or an address that the user has chosen tells them apart.
    private func trustingAnotherNode(than node: String, in context: SavedContext?) async throws -> Self {
        let suspect = context?.nodes[node]
        for (_, host) in (context?.ownNodes ?? [:]).sorted(by: { $0.key < $1.key }) where host != suspect {
            let command = contacting(host)
            if let seen = await command.listedNodes(), seen.first?.id != node { return command }
        }
        let options = ["--gone"] + (force ? ["--force"] : []) + ["--rotate", node]
        let address = context?.isLogin == false ? "ssh://USER@HOST" : "ADDRESS"
        throw Failure(
            "if \(node) was stolen, it can pose as any other node; nothing was changed",
            status: .conflict,
            notes: [
                "Choose a node that you trust: \(Remedy(arguments: ["--addr", address, "node", "remove"] + options))",
                "Or run the command on such a node.",
            ]
        )
    }

    private func contacting(_ host: SSHHost) -> Self {
        var command = self
        command.globals.context = nil
        command.globals.addr = host.description
        return command
    }

    /// All nodes, starting with the one that this command contacts; nil if that does not answer.
    private func listedNodes() async -> [ClusterNode]? { try? await withClient { try await $0.cluster.nodes() } }

    /// The name of this machine's node, if sctl uses that node's certificate.
    private func localNode() async throws -> String? {
        try await withCluster { client in
            try await client.connect()
            return await client.connection.localNode
        }
    }

    // MARK: Removing

    private func remove(_ node: String, on host: RemoteHost?, from context: SavedContext?) async throws {
        var options = NodeRemovalOptions()
        options.isGone = gone
        options.isForced = force
        options.movesApps = moveApps
        // Without SSH, its daemon may still be running, and must not receive this machine's commands.
        let stale = host == nil ? context : nil
        let result: NodeRemovalResult
        do {
            result = try await console.showingProgress { [console] show in
                try await withCluster { client in
                    try await client.removeNode(
                        node,
                        options: options,
                        progress: { event in
                            await show(event)
                            do { if event == .removed { try stale?.forget(node: node) } } catch {
                                console.warn("\(error)")
                            }
                        },
                        stop: host.map { host in { try stop(host) } }
                    )
                }
            }
        } catch  where rotate {
            let again = Remedy(arguments: ["cluster", "rotate"] + (force ? ["--force"] : []))
            console.warn(
                "this command has not replaced the CA. If \(node) is no longer a member, run on a remaining node: \(again)"
            )
            throw error
        }
        // A rotation ends this login, so it comes last. An app that cannot move must not prevent it.
        if rotate || result.didRevokeKey && confirmRotation(after: node) {
            try await rotateAuthority(isForced: force, in: context) { console.note(ClusterRotate.summary) }
        }
        if let error = result.followUpError { throw error }
    }

    private func stop(_ host: RemoteHost) throws {
        console.note("Stopping Stellar on \(host.name)".singleLine)
        try host.run("stop")
    }

    private func checkNoApps() async throws {
        let apps = try await withClient { try await $0.application.list() }
        guard !apps.isEmpty else { return }
        let names = apps.map(\.name).joined(separator: ", ")
        throw Failure(
            "this is the last node, and it still has apps (\(names)); delete them with: \(Remedy("rm", "APP"))",
            status: .conflict
        )
    }

    private func confirmRotation(after node: String) -> Bool {
        console.note(
            "\(node) still has the keys of the cluster's CA and the proxy's CA, and the logins that it granted stay valid. To end them, run on a remaining node: \(Remedy("cluster", "rotate"))"
        )
        // A node that is gone may be stolen, and could answer for the others.
        guard !gone || (try? globals.endpoint().isChosenNode) == true else { return false }
        return console.isInteractive && console.confirm("Rotate now? All logins and tokens will stop working.")
    }
}

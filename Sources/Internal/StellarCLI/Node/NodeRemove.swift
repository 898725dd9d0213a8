import ArgumentParser
import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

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

            With --gone, nothing is moved first. Replicas with volumes on the node keep waiting, and the command \
            shows how to recover them. Replicas with bind mounts start on other nodes, without that data.

            In a secured cluster, the admission window closes, and the machine can only rejoin with an empty data \
            directory. It still has the cluster's CA key, so add --rotate if you no longer trust it.

            EXAMPLES:
              sctl node remove node-2 --uninstall
              sctl node remove root@203.0.113.7 --uninstall    # It was removed earlier
              sctl node remove node-3 --gone                   # It is dead
              sctl node remove node-3 --gone --force --rotate  # It was stolen
            """
    )

    /// How long to wait for the removed node to be declared dead. This takes at most 25 seconds in a small cluster.
    private static let limit = Duration.seconds(90)

    /// How long to wait for new standby copies. It matches the default deadline of a drain.
    private static let copyLimit = Duration.seconds(600)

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
                + "running. Its containers keep running."
        )
    )
    var force = false

    @Flag(
        help: ArgumentHelp(
            "With --gone, also move services that are pinned to the node, by redeploying their apps with the same "
                + "images. Replicas with volumes do not move. This also works for a node that is already removed."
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
        if rotate { try await checkCanRotate() }
        let context = uninstall ? try globals.managedContext() : try? globals.managedContext()
        var host = gone ? nil : try await connect(to: node, in: context)
        let facts = try host?.facts()
        // After an interrupted removal of the last node, no daemon is left to ask.
        let isStopped =
            facts?.runsStellar == false && context?.nodes.count == 1 && (uninstall || facts?.nodeName == node)
        let nodes = isStopped ? [] : try await withClient { try await $0.cluster.nodes() }
        guard nodes.first?.nodeStatus != .left else {
            throw Failure("the contacted node is leaving the cluster; run this on another node", status: .unavailable)
        }
        let member = nodes.first { $0.id == node }
        if member != nil, let facts, let context {
            if try await !isNode(node, facts, in: context) { host = nil }
        } else if let host, host.target != context?.ownNodes[node] {
            // A learned address could lead to a stopped node of another cluster.
            throw Self.notFound(node)
        }

        if gone {
            if let member, member.nodeStatus != .dead, member.nodeStatus != .left, !force {
                throw Failure(
                    "\(node) is \(member.status); remove it without --gone, or wait until it is down",
                    status: .conflict,
                    notes: ["If the machine was stolen, add --force --rotate."]
                )
            }
            try await avoiding(node, among: nodes, in: context).deregister(node, from: context)
        } else if let member, nodes.count > 1 {
            let command = try await avoiding(node, among: nodes, in: context)
            try await command.retire(member, host: host)
            try await command.deregister(node, from: host == nil ? context : nil)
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
        if let member, case let names = Self.stranded(without: member, among: nodes), !names.isEmpty {
            console.note("Without \(node), \(names.joined(separator: ", ")) may be cut off.".singleLine)
            if !Self.hasPublicNode(besides: member, among: nodes) {
                console.note("No public node is up. Add one with: sctl node add USER@HOST")
            }
            console.note("If a site does not reconnect, run this for one of its nodes: sctl node add USER@HOST")
        }
        report(node, uninstall ? "uninstalled" : "removed")
    }

    private static func notFound(_ node: String) -> Failure {
        Failure(
            "there is no node \(node); see: sctl cluster nodes",
            status: .notFound,
            notes: ["To uninstall a server that was already removed, run: sctl node remove --uninstall USER@HOST"]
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
                    "If it is in a cluster, run: sctl node remove --uninstall \(facts.nodeName)".singleLine,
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
                failure.notes.append("If the server is gone for good, run: sctl node remove --gone \(node)")
            }
            throw failure
        }
    }

    /// Whether SSH has reached the node. On another network, its LAN address may lead to another machine.
    private func isNode(_ node: String, _ facts: HostDescription, in context: SavedContext) async throws -> Bool {
        let cluster: String? = try await withClient { try await $0.clusterChecksum(for: context) }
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
                command.globals.context = nil
                command.globals.addr = host.description
            } else {
                // The contacted node may be stolen, so it must not make sctl run ssh or open a local socket.
                guard let address, !address.contains("/"), !address.hasPrefix("unix:") else { continue }
                command.globals.otherNode = address
            }
            // From this machine, a private address may lead to another cluster.
            guard let seen: [ClusterNode] = try? await command.withClient(nil, { try await $0.cluster.nodes() }),
                seen.first?.id == other.id, seen.contains(where: { $0.id == node && $0.address == contacted.address })
            else { continue }
            return command
        }
        throw Failure(
            "\(node) cannot remove itself, and sctl has no access to another node that is up; nothing was changed",
            status: .conflict,
            notes: ["Run this command on another node."]
        )
    }

    // MARK: Emptying the node

    /// Moves everything off the node, and makes it leave the cluster.
    private func retire(_ node: ClusterNode, host: RemoteHost?) async throws {
        if host == nil, node.nodeStatus != .alive {
            let replicas = try await withClient { try await $0.cluster.schedule(node.id, .none) }.replicas
            guard node.nodeStatus == .left, replicas.allSatisfy(\.global) else {
                throw Failure(
                    "\(node.id) cannot be drained, because its status is \(node.status)",
                    status: .unavailable,
                    notes: ["If the server is gone for good, run: sctl node remove --gone \(node.id)"]
                )
            }
        }
        let isUp = node.nodeStatus == .alive || node.nodeStatus == .suspect
        let standbyVolumes = isUp && !force ? try await checkDependents(of: node) : []
        try await evacuate(node)
        try await waitForCopies(of: standbyVolumes, leaving: node.id)
        if let host { return try stop(host) }
        guard node.nodeStatus == .alive else { return }
        try await withClient { client in
            // Unless it knows that it is drained, it may take over the other nodes' replicas while it stops.
            let states = try await client.cluster.converge(ClusterConvergeRequest()).nodes
            guard states.contains(where: { $0.node == node.id && $0.convergenceState == .reached }) else {
                throw Failure("\(node.id) has not received the latest changes; try again", status: .unavailable)
            }
            try await client.cluster.evict(.with { $0.node = node.id })
        }
    }

    /// Throws if domains, standby copies or other nodes depend on the node.
    ///
    /// - Returns: The volumes whose standby copies the cluster replaces during the drain.
    private func checkDependents(of node: ClusterNode) async throws -> [String] {
        let request = ClusterCheckRemovalRequest.with { $0.node = node.id }
        let check = try await withClient(limit: nil) { try await $0.cluster.checkRemoval(request) }
        let nodes: [ClusterNode] = try await withClient { try await $0.cluster.nodes() }
        var obstacles = check.obstacles
        if case let names = Self.stranded(without: node, among: nodes), !names.isEmpty {
            let list = names.joined(separator: ", ")
            if Self.hasPublicNode(besides: node, among: nodes) {
                obstacles.append(
                    "hidden nodes that are offline (\(list)) may know no public node but \(node.id); "
                        + "wait until they are back, or reconnect them afterwards with: sctl node add USER@HOST"
                )
            } else {
                obstacles.append(
                    "\(node.id) is the last node that can relay traffic to \(list); "
                        + "add another node with a public address first"
                )
            }
        }
        guard obstacles.isEmpty else {
            throw Failure(
                obstacles.map(\.singleLine),
                status: .conflict,
                notes: ["Nothing was changed. To remove \(node.id) anyway, add --force."]
            )
        }
        return check.standbyVolumes
    }

    /// The nodes that could be cut off if `relay` is removed.
    static func stranded(without relay: ClusterNode, among nodes: [ClusterNode]) -> [String] {
        let isLast = !hasPublicNode(besides: relay, among: nodes)
        let isPublicRelay = relay.hasTunnelAddress && !relay.publicAddresses.isEmpty
        return nodes.filter { other in
            if isLast, other.isRelayed(by: relay.id) { return true }
            guard isPublicRelay, other.publicAddresses.isEmpty else { return false }
            // A node that is offline may not have heard of the other public nodes.
            return isLast || other.nodeStatus != .alive
        }.map(\.id)
    }

    private static func hasPublicNode(besides node: ClusterNode, among nodes: [ClusterNode]) -> Bool {
        nodes.contains { $0.id != node.id && $0.nodeStatus == .alive && !$0.publicAddresses.isEmpty }
    }

    /// Waits until the drained node no longer has the only copy of any of the volumes.
    private func waitForCopies(of volumes: [String], leaving node: String) async throws {
        let end = ContinuousClock.now + Self.copyLimit
        for volume in volumes {
            console.note("waiting for a standby copy of \(volume) on another node".singleLine)
            while try await hasOnlyCopy(of: volume, on: node) {
                guard ContinuousClock.now < end else {
                    throw Failure(
                        "\(node) still has the only standby copy of \(volume); see: sctl cluster health",
                        status: .notRunning,
                        notes: ["The node stays drained. Try again later, or add --force."]
                    )
                }
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func hasOnlyCopy(of volume: String, on node: String) async throws -> Bool {
        let nodes: [ClusterNode] = try await withClient { try await $0.cluster.nodes() }
        let down = nodes.filter { $0.id != node && $0.nodeStatus != .alive }.map(\.id)
        let list = try await withClient { try await $0.volumes.list(.with { $0.names = [volume] }) }
        let copies = list.volumes.filter { $0.id == volume && $0.role == .copy }
        return Set(copies.map(\.node)).subtracting(down) == [node]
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
            "this is the last node, and it still has apps (\(names)); delete them with: sctl rm APP",
            status: .conflict
        )
    }

    /// Drains the node, and checks that no volume exists only there.
    private func evacuate(_ node: ClusterNode) async throws {
        var drain = try NodeDrain.parse(["--with-volumes", "--", node.id])
        drain.globals = globals
        if node.nodeStatus == .alive { try await drain.drain() }
        let volumes = try await drain.primaries(on: node.id).filter { !$0.global }.map(\.id)
        guard !volumes.isEmpty else { return }
        throw Failure(
            "\(node.id) still has the volumes \(volumes.joined(separator: ", "))",
            status: .conflict,
            notes: ["Move each with 'sctl volumes move', or delete it with 'sctl volumes delete'. Then try again."]
        )
    }

    // MARK: Updating the cluster

    /// Revokes the node's key, and makes the other nodes and `context` forget it.
    private func deregister(_ node: String, from context: SavedContext?) async throws {
        let isRevoked = try await revoke(node)
        let isLeaving = isRevoked || !gone
        let outcomes = try await forget(node, isLeaving: isLeaving)
        // Its daemon may still be running, and must not receive this machine's commands.
        try context?.forget(node: node)
        if gone { await noteVolumes(on: node) }
        // A rotation ends this login, so it comes last. An app that cannot move must not prevent it.
        var moveFailure: (any Error)?
        do { if moveApps { try await redeployApps(without: node) } } catch { moveFailure = error }
        if gone { await noteStrandedReplicas(on: node) }
        if rotate || isRevoked && confirmRotation(after: node) {
            try await withClient { try await $0.access.changeAuthority() }
            console.note(ClusterRotate.summary)
            console.note(ClusterRotate.backupAdvice)
        }
        if let moveFailure { throw moveFailure }
        // Nodes that have not noticed the departure yet learn of it from the store.
        if !isLeaving { try outcomes.failUnlessAll("\(node) was removed") }
    }

    private func checkCanRotate() async throws {
        do {
            let _: String = try await withClient { try await $0.access.authority() }
        } catch let error as RPCError where error.code == .unimplemented {
            throw Failure(
                "this cluster has no CA of its own to rotate; nothing was changed",
                status: .conflict,
                notes: ["Remove the node without --rotate. Then replace any certificates and gossip key yourself."]
            )
        }
    }

    /// Returns false if there is no key to revoke: the cluster has no CA, or does not know the node.
    private func revoke(_ node: String) async throws -> Bool {
        do {
            try await withClient { try await $0.access.removeNode(node) }
        } catch let error as RPCError where error.code == .unimplemented || error.code == .notFound {
            return false
        }
        console.note("Removed node \(node). The other nodes now reject it and use a new gossip key.")
        return true
    }

    /// - Parameter isLeaving: Whether the node was just stopped or locked out, and may not have been declared down yet.
    private func forget(_ node: String, isLeaving: Bool) async throws -> [ClusterNodeOutcome] {
        let end = ContinuousClock.now + Self.limit
        while true {
            do {
                return try await withClient { try await $0.cluster.forget(node) }
            } catch let error as RPCError where error.code == .notFound && (isLeaving || moveApps) {
                let apps = isLeaving ? [] : try await withClient { try await $0.application.list() }
                guard isLeaving || apps.flatMap(\.services).contains(where: { $0.node == node }) else { throw error }
                return []
            } catch let error as RPCError
                where error.code == .failedPrecondition && isLeaving && ContinuousClock.now < end
            {
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func confirmRotation(after node: String) -> Bool {
        console.note(
            "\(node) still has the keys of the cluster's CA and the proxy's CA. To replace them: sctl cluster rotate"
        )
        return console.isInteractive && console.confirm("Rotate now? All logins and tokens will stop working.")
    }

    /// Lists the recovery options for a node's volumes, which forgetting the node does not change.
    private func noteVolumes(on node: String) async {
        do {
            let problems = try await withClient { try await $0.volumes.list(.with { $0.node = node }) }.problems
            for problem in problems { console.note(problem.singleLine) }
        } catch {
            console.note("cannot check whether \(node) has volumes (see: sctl volumes list)")
        }
    }

    /// Lists the replicas of a removed node that will not start elsewhere by themselves.
    private func noteStrandedReplicas(on node: String) async {
        // Version 0.4.0 cannot list them.
        let response = try? await withClient { try await $0.cluster.schedule(node, .none) }
        for replica in response?.replicas ?? [] where replica.target.isEmpty && !replica.global {
            guard let reason = replica.staysBecause.nonEmpty ?? replica.status.nonEmpty else { continue }
            console.warn("\(replica.id) stays down: \(reason) (see: sctl why \(replica.id))")
        }
    }

    /// Redeploys each app that has replicas on the node. If one app fails, the others are still moved.
    private func redeployApps(without node: String) async throws {
        let console = console
        let failures = try await withClient(limit: nil) { client in
            var failures: [String] = []
            for app in try await client.application.list()
            where app.services.contains(where: { $0.node == node }) {
                do {
                    guard var definition = try await client.application.get(app.name).definition.decodedSpec else {
                        failures.append(
                            "\(app.name): sctl cannot read the app's spec; use the daemon's version of sctl"
                        )
                        continue
                    }
                    for (index, service) in definition.services.enumerated() where service.node == node {
                        definition.services[index].node = nil
                        console.note("\(app.name).\(service.name): no longer pinned to a node")
                    }
                    var request = ApplicationCreateRequest(definition)
                    request.keepImages = true
                    try await client.application.create(request) { console.noteWaiting($0) }
                    console.note("\(app.name): redeployed without \(node)")
                } catch let error as RPCError {
                    failures.append("\(app.name): \(error.message)")
                }
            }
            return failures
        }
        guard !failures.isEmpty else { return }
        throw Failure(
            failures + ["the other apps were moved; to retry these, run: sctl node remove --gone --move-apps \(node)"],
            status: .notRunning
        )
    }
}

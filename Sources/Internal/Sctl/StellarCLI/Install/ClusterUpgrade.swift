import ArgumentParser
import StellarAPI
import StellarCore

struct ClusterUpgrade: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "upgrade",
        abstract: "Upgrade Stellar on all nodes over SSH, one at a time.",
        usage: "sctl [global options] cluster upgrade [--binary <file>] [<node> ...]",
        discussion: """
            Update sctl on this machine first, because the command installs the same version on the nodes. \
            Containers keep running. If a node is not healthy within two minutes, it rolls back \
            and the upgrade stops. Nodes that are up to date or offline are skipped. Run this command again when \
            the offline nodes are back.

            EXAMPLES:
              sctl cluster upgrade
              sctl cluster upgrade --binary bin/stellar node-1 node-2
            """
    )

    @OptionGroup var binary: BinaryOption
    @Argument(
        help: ArgumentHelp("The nodes to upgrade. (default: all nodes)", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var nodes: [String] = []
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let context = try globals.managedContext()
        var binaries = try NodeBinaries(binary)
        let hosts = try await ClusterHosts(self, context: context)
        let members = hosts.nodes
        if let unknown = nodes.first(where: { name in !members.contains { $0.id == name } }) {
            throw Failure("there is no node \(unknown); see: \(Remedy("node", "list"))", status: .notFound)
        }
        let chosen = members.filter { nodes.isEmpty || nodes.contains($0.id) }.sorted { $0.id < $1.id }
        // Upgrade nodes that are down first, because the new version may fix them.
        let ordered = chosen.filter { $0.nodeStatus != .alive } + chosen.filter { $0.nodeStatus == .alive }
        var outdated: [(node: ClusterNode, host: RemoteHost, binary: NodeBinary)] = []
        var offline: [String] = []
        // Nodes that must be up before a working one restarts, because the new version may be why they are down.
        var awaited: [String] = []
        for node in ordered {
            let isUp = node.nodeStatus == .alive
            // A node that is up, or that the user named, is never skipped.
            if !isUp, nodes.isEmpty, try hosts.connectIfReachable(to: node.id) == nil {
                offline.append(node.id)
                continue
            }
            let host = try hosts.connect(to: node.id)
            if let binary = try newBinary(for: node, with: host.facts(), from: &binaries) {
                outdated.append((node, host, binary))
            }
            if !isUp { awaited.append(node.id) }
        }
        var count = 0
        for (index, (node, host, binary)) in outdated.enumerated() {
            do {
                if node.nodeStatus == .alive {
                    try await hosts.waitUntilUp(awaited)
                    awaited = []
                    // A daemon that has just restarted lists nodes as dead until it first sees them.
                    let lost = hosts.nodes.filter { $0.nodeStatus == .dead && $0.hasLastSeen }
                    if nodes.isEmpty, lost.contains(where: { $0.id == node.id }) {
                        offline.append(node.id)
                        continue
                    }
                }
                console.note("Upgrading \(node.id) (\(index + 1) of \(outdated.count))".singleLine)
                let down = hosts.nodes.filter { $0.nodeStatus != .alive && $0.id != node.id }.map(\.id)
                try host.upload(binary)
                console.note("Restarting Stellar on \(node.id), and checking its health".singleLine)
                try host.run("upgrade", [binary.checksum] + down)
                awaited.append(node.id)
                count += 1
            } catch var failure as Failure {
                failure.notes.append(
                    "The upgrade stopped at \(node.id). Before that, it upgraded \(count) of \(outdated.count) nodes."
                )
                throw failure
            }
        }
        if count > 0 { try await hosts.waitUntilUp(awaited) }
        reportOutcome(upgraded: count, offline: offline)
    }

    private func reportOutcome(upgraded count: Int, offline: [String]) {
        if count > 0 {
            report("", "upgraded", "Upgraded \(count.nodes).")
        } else {
            let subject = offline.isEmpty ? "the nodes" : "the nodes that are online"
            report("", "unchanged", "Nothing to upgrade: \(subject) already have this binary.")
        }
        for node in offline {
            report(
                node,
                "skipped",
                "Skipped \(node), which is offline. Run this command again when it is back.".singleLine
            )
        }
    }

    /// Checks a host, so that a problem stops the upgrade before it changes the first node.
    ///
    /// - Returns: nil if the host is up to date.
    private func newBinary(
        for node: ClusterNode,
        with facts: HostDescription,
        from binaries: inout NodeBinaries
    ) throws -> NodeBinary? {
        guard !facts.isUpgrading else {
            throw Failure(
                "\(node.id) is still checking an earlier upgrade, for up to two minutes; try again shortly",
                status: .conflict
            )
        }
        let binary = try binaries.binary(for: facts)
        guard !binary.isInstalled(on: facts) else { return nil }
        guard !facts.isPackaged else {
            throw Failure("\(facts.host) has Stellar's Debian package; upgrade it there with apt", status: .conflict)
        }
        return binary
    }
}

import ArgumentParser
import StellarAPI
import StellarCore

struct ClusterUpgrade: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "upgrade",
        abstract: "Upgrade Stellar on all nodes over SSH, one at a time.",
        usage: "sctl [global options] cluster upgrade [--binary <file>] [<node> ...]",
        discussion: """
            Update Stellar on this machine first, because the command installs the stellar binary from the same \
            directory as sctl. Containers keep running. If a node is not healthy within two minutes, it rolls back \
            and the upgrade stops. Nodes that are up to date are skipped, so it is safe to run this command again.

            EXAMPLES:
              sctl cluster upgrade
              sctl cluster upgrade --binary arm64/stellar pi-1 pi-2
            """
    )

    /// How long the other nodes may take to see a restarted one, in seconds.
    private static let settleTime = 30

    @OptionGroup var binary: BinaryOption
    @Argument(
        help: ArgumentHelp("The nodes to upgrade. (default: all nodes)", valueName: "node"),
        completion: NameCompletion.nodes
    )
    var nodes: [String] = []
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let (context, binary) = (try globals.managedContext(), try binary.load())
        let members = try await withClient(context.endpoint()) { try await $0.cluster.nodes() }
        if let unknown = nodes.first(where: { name in !members.contains { $0.id == name } }) {
            throw Failure("there is no node \(unknown); see: sctl cluster nodes", status: .notFound)
        }
        let chosen = members.filter { nodes.isEmpty || nodes.contains($0.id) }.sorted { $0.id < $1.id }
        // Upgrade nodes that are down first, because the new version may fix them.
        let ordered = chosen.filter { $0.nodeStatus != .alive } + chosen.filter { $0.nodeStatus == .alive }
        let outdated = try ordered.compactMap { node in
            try connectIfOutdated(node, at: try context.host(of: node.id), binary: binary).map {
                (node: node, host: $0)
            }
        }
        for (index, (node, host)) in outdated.enumerated() {
            do {
                if node.nodeStatus == .alive { try await waitForAllNodes(context) }
                console.note("Upgrading \(node.id) (\(index + 1) of \(outdated.count))".singleLine)
                try host.upload(binary)
                try host.run("upgrade", [binary.checksum])
            } catch var failure as Failure {
                failure.notes.append(
                    "The upgrade stopped at \(node.id). \(index) of \(outdated.count) nodes were upgraded."
                )
                throw failure
            }
        }
        guard !outdated.isEmpty else {
            return report("", "unchanged", "Nothing to upgrade: the nodes already have this binary.")
        }
        try await waitForAllNodes(context)
        report("", "upgraded", "Upgraded \(outdated.count.nodes).")
    }

    /// Checks a host, so that a problem stops the upgrade before it changes the first node.
    private func connectIfOutdated(_ node: ClusterNode, at target: SSHHost, binary: NodeBinary) throws -> RemoteHost? {
        let host = try RemoteHost.connect(to: target)
        let facts = try host.facts()
        try facts.checkIsNode(node.id, at: node.address)
        guard !facts.isUpgrading else {
            throw Failure(
                "\(node.id) is still checking an earlier upgrade; try again in two minutes",
                status: .conflict
            )
        }
        guard facts.checksum != binary.checksum else { return nil }
        guard !facts.isPackaged else {
            throw Failure("\(host.name) has Stellar's Debian package; upgrade it there with apt", status: .conflict)
        }
        try binary.checkRuns(on: facts)
        return host
    }

    private func waitForAllNodes(_ context: SavedContext) async throws {
        var down: [String] = []
        for _ in 0..<Self.settleTime {
            let nodes = try await withClient(context.endpoint()) { try await $0.cluster.nodes() }
            down = nodes.filter { $0.nodeStatus != .alive }.map { "\($0.id) is \($0.statusText)" }
            guard !down.isEmpty else { return }
            try await Task.sleep(for: .seconds(1))
        }
        throw Failure("\(down.joined(separator: ", ")); start or remove it, and try again", status: .unavailable)
    }
}

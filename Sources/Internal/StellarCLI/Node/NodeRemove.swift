import ArgumentParser
import StellarAPI
import SwiftProtobuf

struct NodeRemove: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "remove",
        abstract: "Drain a node and remove it from the cluster.",
        usage: "sctl [global options] node remove [--uninstall] <node>",
        discussion: """
            Moves the node's replicas and volumes to other nodes, and then stops Stellar on it over SSH. The command \
            fails if a volume or a replica cannot move, and it never deletes data. If the server no longer exists, \
            use 'sctl cluster remove'.

            EXAMPLES:
              sctl node remove node-2
              sctl node remove node-2 --uninstall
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
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let (node, context) = (try argument.name, try globals.managedContext())
        if context.nodes[node] == nil {
            let nodes = try await withClient(context.endpoint()) { try await $0.cluster.nodes() }
            guard nodes.contains(where: { $0.id == node }) else {
                throw Failure("there is no node \(node); see: sctl cluster nodes", status: .notFound)
            }
        }
        let host = try connect(to: try context.host(of: node), node: node)
        let facts = try host.facts()
        // After an interrupted removal of the last node, no daemon is left to ask.
        let isStopped = !facts.runsStellar && context.nodes.count == 1
        let nodes = isStopped ? [] : try await withClient(context.endpoint()) { try await $0.cluster.nodes() }
        let member = nodes.first { $0.id == node }
        let isLast = member != nil && nodes.count == 1
        if let member {
            try facts.checkIsNode(node, at: member.address)
            let others = nodes.filter { $0.id != node && $0.nodeStatus == .alive && context.nodes[$0.id] != nil }
            guard isLast || !others.isEmpty else {
                throw Failure(
                    "removing \(node) needs another node that is up, with a known SSH address; to record one, run: sctl node add USER@HOST",
                    status: .conflict
                )
            }
        } else if facts.runsStellar {
            throw Failure(
                "\(host.name) runs Stellar, but is not in this cluster; nothing was changed",
                status: .conflict
            )
        }
        var options = globals
        options.context = context.name
        if isLast {
            try await checkNoApps(context)
        } else if let member {
            try await evacuate(member, options: options)
        }
        console.note("Stopping Stellar on \(node)".singleLine)
        try host.run("stop")
        if member != nil, !isLast {
            var removal = try ClusterRemove.parse(["--", node])
            removal.globals = options
            try await removal.remove()
        }
        if uninstall, let kept = try host.run("uninstall").split(separator: "\n").last {
            console.note(
                "The node's data is in \(kept) on \(host.name). Delete it when you no longer need it.".singleLine
            )
        }
        try context.forget(node: node)
        report(node, uninstall ? "uninstalled" : "removed")
    }

    private func connect(to target: SSHHost, node: String) throws -> RemoteHost {
        do { return try RemoteHost.connect(to: target) } catch var failure as Failure
            where failure.status == .unavailable
        {
            failure.notes.append("If the server is gone for good, run: sctl cluster remove \(node)")
            throw failure
        }
    }

    private func checkNoApps(_ context: SavedContext) async throws {
        let apps = try await withClient(context.endpoint()) { try await $0.application.list() }
        guard !apps.isEmpty else { return }
        let names = apps.map(\.name).joined(separator: ", ")
        throw Failure(
            "this is the last node, and it still has apps (\(names)); delete them with: sctl rm APP",
            status: .conflict
        )
    }

    /// Drains the node, and checks that no volume exists only there.
    private func evacuate(_ node: ClusterNode, options: GlobalOptions) async throws {
        var drain = try NodeDrain.parse(["--with-volumes", "--", node.id])
        drain.globals = options
        if node.nodeStatus == .alive { try await drain.drain() }
        let volumes = try await drain.primaries(on: node.id).filter { !$0.global }.map(\.id)
        guard !volumes.isEmpty else { return }
        throw Failure(
            "\(node.id) still has the volumes \(volumes.joined(separator: ", "))",
            status: .conflict,
            notes: ["Move each with 'sctl volumes move', or delete it with 'sctl volumes delete'. Then try again."]
        )
    }
}

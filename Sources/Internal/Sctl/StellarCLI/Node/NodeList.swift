import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// The original's name for ``NodeList``.
struct ClusterNodes: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "nodes",
        abstract: NodeList.configuration.abstract,
        usage: "sctl [global options] cluster nodes",
        discussion: NodeList.configuration.discussion,
        shouldDisplay: false
    )

    @OptionGroup var command: NodeList

    var globals: GlobalOptions { command.globals }

    func run() async throws { try await command.run() }
}

struct NodeList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List nodes, and hosts that are waiting to join.",
        usage: "sctl [global options] node list [--network [--verbose]]",
        discussion: """
            STATUS is one of:

              alive         The node responds to pings
              suspect       A ping failed, and the node has a few seconds to respond
              dead          The node is down; it is listed until it returns or is forgotten
              left          The node was stopped or left the cluster; listed for a day
              unreachable   The node is alive, but its API does not respond
              waiting       The host needs approval; see 'sctl cluster admit'

            PUBLIC and CONNECTION appear if a node has a public address or uses WireGuard. CONNECTION shows how the \
            contacted node reaches each node: 'direct', or 'via' the node that relays the traffic.

            'name also at ADDRESS' means that two live nodes have the same name. Rename one with 'stellar server \
            --node-name'.

            With --network, ROUTE is the route from the contacted node, and STATE is one of:

              held         The node owns the subnet
              confirming   Not all nodes have seen the claim; containers cannot start yet
              disputed     Another node claimed the subnet first, so this node will move
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "List each node's subnet and the route to it instead.")
    var network = false

    @Flag(help: "With --network, show the details of the overlay, subnets and routes.")
    var verbose = false

    func run() async throws {
        if network { return try await listNetwork(isVerbose: verbose) }
        // The table shows neither peers nor problems, so do not request them.
        let detail: ClusterHealthRequest.Detail = globals.output == .table ? .host : .all
        let nodes = try await withClient { try await $0.cluster.health(detail) }.byID
        render(nodes) { Self.table(nodes, now: Int64(time(nil))) }
        if nodes.contains(where: { !$0.health.waiting.isEmpty }) {
            console.note("To approve a waiting host, run: \(Remedy("cluster", "admit"))")
        }
    }

    /// Formats the node table. `now` is in seconds since 1970.
    static func table(_ nodes: [ClusterNodeHealth], now: Int64) -> String {
        var header = ["NAME", "ADDR", "OS", "UPTIME", "CPUS", "MEMORY (USED)", "STATUS", "LAST SEEN"]
        if nodes.contains(where: { $0.node.hasTunnelAddress || !$0.node.publicAddresses.isEmpty }) {
            header += ["PUBLIC", "CONNECTION"]
        }
        var table = Table(header)
        func add(_ cells: String...) { table.add(Array(cells.prefix(header.count))) }
        for node in nodes {
            add(
                node.node.id,
                node.node.hostAddress,
                node.health.operatingSystem,
                node.health.uptime(now: now),
                node.hasHealth ? "\(node.health.cpus)" : "",
                node.health.memory,
                node.node.statusAndConflict,
                node.node.lastSeen(now: now),
                node.node.publicAddresses.first ?? "-",
                node.node.connection.isEmpty ? "-" : node.node.connection
            )
        }
        for host in nodes.flatMap(\.health.waiting) {
            add(host.name, host.address, "", "", "", "", "waiting", "", "", "")
        }
        return table.text
    }
}

extension ClusterNode {
    /// The node's status. Defaults to `alive`, because a daemon that reports no status lists only nodes that responded.
    var statusText: String { status.isEmpty ? "alive" : status }

    /// The node's status and scheduling state, plus a warning if another machine uses the same name.
    var statusAndConflict: String {
        [status, scheduling, conflict.isEmpty ? "" : "name also at \(conflict)"].filter { !$0.isEmpty }.joined(
            separator: ", "
        )
    }

    /// Formats when the node was last seen. `now` is in seconds since 1970.
    func lastSeen(now: Int64) -> String {
        guard hasLastSeen else { return "" }
        return nodeStatus == .alive ? "now" : lastSeen.lastSeen(now: now)
    }
}

extension HealthNodeHealth {
    /// The OS name and version, or an empty string if the node did not respond.
    var operatingSystem: String { osName.isEmpty ? "" : "\(osName) (\(osVersion))" }

    func uptime(now: Int64) -> String {
        guard hasStartedAt else { return "" }
        return startedAt.age(now: now)
    }

    /// Memory as `used / total`, or an empty string if the node did not respond.
    var memory: String {
        guard memoryTotal != 0 else { return "" }
        return "\(HumanSize.format(UInt64(max(0, memoryUsed)))) / \(HumanSize.format(UInt64(max(0, memoryTotal))))"
    }
}

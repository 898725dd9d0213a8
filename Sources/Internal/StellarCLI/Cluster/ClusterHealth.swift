import ArgumentParser
import StellarAPI
import StellarPlatform
import SwiftProtobuf

struct ClusterHealth: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "health",
        abstract: "Check all nodes and volumes for problems.",
        usage: "sctl [global options] cluster health",
        discussion: """
            Exits with 5 if there is a problem. A node that is down is a problem until you forget it, but a node that \
            has left is not. A volume is a problem if a service uses it and its primary is missing or unreachable. \
            Diverged data and overdue standby copies are only warnings.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        // The table does not show each node's peers, so do not request them.
        let detail: ClusterHealthRequest.Detail = globals.output == .table ? .problems : .all
        let health = try await withClient {
            try await $0.cluster.health(ClusterHealthRequest.with { $0.detail = detail })
        }
        let nodes = health.nodes.byID
        switch globals.output {
        case .table:
            console.writeOut(Self.table(nodes, now: Int64(time(nil))))
        case .json: console.print(nodes.jsonText)
        }
        for node in nodes {
            for warning in node.health.warnings { console.note("\(node.node.id): \(warning.singleLine)") }
        }
        for warning in health.warnings { console.note(warning.singleLine) }
        let unwell = Self.unwell(nodes)
        let problems = (unwell.isEmpty ? [] : [unwell.joined(separator: ", ")]) + health.problems.map(\.singleLine)
        guard problems.isEmpty else { throw Failure(problems, status: .unavailable) }
    }

    /// Formats the health table. `now` is in seconds since 1970.
    static func table(_ nodes: [ClusterNodeHealth], now: Int64) -> String {
        var table = Table("NAME", "STATUS", "UPTIME", "MEMORY (USED)", "LAST SEEN")
        for node in nodes {
            table.add(
                node.node.id,
                node.node.statusText,
                node.health.uptime(now: now),
                node.health.memory,
                node.node.lastSeen(now: now)
            )
        }
        return table.text
    }

    /// Returns a message for each problem of each node.
    static func unwell(_ nodes: [ClusterNodeHealth]) -> [String] {
        nodes.flatMap { node in
            var problems: [String] = []
            if node.node.nodeStatus != .alive, node.node.nodeStatus != .left {
                let reason = node.node.reason.isEmpty ? "" : ": \(node.node.reason)"
                problems.append("\(node.node.id) is \(node.node.statusText)\(reason)")
            }
            if !node.node.conflict.isEmpty {
                problems.append(
                    "\(node.node.id): another live node has this name, at \(node.node.conflict); rename one of them "
                        + "with --node-name"
                )
            }
            return problems + node.health.problems.map { "\(node.node.id): \($0)" }
        }
    }
}

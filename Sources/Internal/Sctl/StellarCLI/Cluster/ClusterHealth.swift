import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ClusterHealth: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "health",
        abstract: "Check all nodes and volumes for problems.",
        usage: "sctl [global options] cluster health [--verbose] [--disk]",
        discussion: """
            Exits with 9 if there is a problem, and with 5 if no node can be reached. A node that is down is a problem until you remove it, but a node that \
            has left is not. A volume is a problem if a service uses it and its primary is missing or unreachable. \
            So are failed, overdue and damaged backups. \
            Diverged data, overdue standby copies and volumes without backups are only warnings.

            With --verbose, STATE is 'converged' if a node has all writes from the reachable nodes. 'behind node-2 \
            (4s)' means that it is missing the last 4 seconds of writes from node-2. QUARANTINED counts the writes \
            that need your decision; see 'sctl cluster quarantine'. DECLARED peers come from the contacted node's \
            configuration.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    @Flag(help: "Also show each node's store, the known peers and the round-trip times.")
    var verbose = false

    @Flag(help: "Show what uses each node's disk, instead of checking for problems.")
    var disk = false

    func run() async throws {
        if disk { return try await renderDisks() }
        // The table does not show each node's peers, so do not request them.
        let detail: ClusterHealthRequest.Detail = globals.output == .table ? .problems : .all
        let health = try await withClient {
            try await $0.cluster.health(ClusterHealthRequest.with { $0.detail = detail })
        }
        let nodes = health.nodes.byID
        if verbose {
            try await renderDetails(of: health)
        } else {
            render(health) { Self.table(nodes, now: Int64(time(nil))) }
        }
        if !health.backups.isEmpty { console.note(health.backups.singleLine) }
        for warning in health.allWarnings { console.note(warning.singleLine) }
        guard health.allProblems.isEmpty else {
            throw Failure(health.allProblems.map(\.singleLine), status: .notRunning)
        }
    }

    private func renderDisks() async throws {
        let health = try await withClient(limit: nil) {
            try await $0.cluster.health(ClusterHealthRequest.with { $0.detail = .disk })
        }
        let nodes = health.nodes.byID
        let kinds = ["images", "containers", "volumes", "logs", "state"]
        let header: [String] = ["NAME", "SIZE", "FREE"] + kinds.map { $0.uppercased() }
        var table = Table(header + ["FREE INODES"], minimumWidth: 0)
        var users = Table(["NODE", "LARGEST USERS", "SIZE", "INODES"], minimumWidth: 0)
        for node in nodes {
            let host = node.health
            var sizes: [UInt64?] = host.diskTotal == 0 ? [nil, nil] : [host.diskTotal, host.diskFree]
            for kind in kinds { sizes.append(host.diskUsage.first { $0.kind == kind }?.size) }
            let cells: [String] = sizes.map { size in size.map { HumanSize.format($0) } ?? "-" }
            let free = host.diskUsage.first { $0.kind == "free" && $0.hasInodes }
            let inodes: String = free.map { String($0.inodes) } ?? "-"
            table.add([node.node.id] + cells + [inodes])
            for user in host.diskUsage where user.kind.hasPrefix("replica/") || user.kind.hasPrefix("volume/") {
                users.add(node.node.id, user.kind, HumanSize.format(user.size), String(user.inodes))
            }
        }
        let text = table.text + "\n" + users.text
        try render(gathered: Gathered(nodes, missing: health.missing)) { text }
    }

    private func renderDetails(of health: ClusterHealthResponse) async throws {
        var (stores, peers, rows) = try await withClient { client in
            async let stores: [ClusterNodeStatus] = client.cluster.status()
            async let rows: [ClusterRoundTripRow] = client.cluster.roundTrips()
            let peers: [ClusterPeer] = try await client.cluster.peers()
            return try await (stores, peers, rows)
        }
        stores.sort { $0.node.id < $1.node.id }
        peers.sort { $0.declared == $1.declared ? $0.address < $1.address : $0.declared }
        rows.sort { $0.node < $1.node }
        let now = Int64(time(nil))
        render(health.adding(["stores": stores, "peers": peers, "round_trips": rows])) {
            [
                Self.table(health.nodes.byID, now: now), ClusterStatus.table(stores, now: now),
                ClusterPeers.table(peers, now: now),
                ClusterRTT.table(rows),
            ].joined(separator: "\n")
        }
        for line in ClusterStatus.notes(stores) { console.note(line.singleLine) }
        for row in rows where !row.error.isEmpty { console.note("\(row.node): \(row.error)".singleLine) }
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
}

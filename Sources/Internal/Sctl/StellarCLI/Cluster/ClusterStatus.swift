import StellarAPI
import StellarPlatform
import SwiftProtobuf

/// The store table of `sctl cluster health --verbose`.
enum ClusterStatus {
    /// Formats the store status table. `now` is in seconds since 1970.
    static func table(_ nodes: [ClusterNodeStatus], now: Int64) -> String {
        var table = Table("NAME", "STATUS", "STATE", "ENTRIES", "QUARANTINED", "LAST SEEN")
        for node in nodes {
            table.add(
                node.node.id,
                node.node.statusAndConflict,
                state(node),
                node.hasStore ? "\(node.store.entries)" : "",
                node.hasStore ? "\(node.store.quarantined.count)" : "",
                node.node.lastSeen(now: now)
            )
        }
        return table.text
    }

    /// Formats a node's sync state, such as `converged` or `behind node-2 (4s)`. The duration is the gap between
    /// node-2's newest write and the newest one that this node has received from it.
    static func state(_ node: ClusterNodeStatus) -> String {
        guard node.hasStore else { return "unknown" }
        guard !node.behind.isEmpty else { return "converged" }
        return "behind "
            + node.behind.map { lag in
                guard lag.hasReceived else { return "\(lag.origin) (all writes)" }
                // The timestamps come from the daemon, so do not trap on overflow.
                let (seconds, overflows) = lag.newest.seconds.subtractingReportingOverflow(lag.received.seconds)
                return "\(lag.origin) (\(overflows ? 1 : max(seconds, 1))s)"
            }.joined(separator: ", ")
    }

    /// Returns the warnings to print below the table.
    static func notes(_ nodes: [ClusterNodeStatus]) -> [String] {
        nodes.flatMap { node in
            var notes: [String] = []
            if !node.hasStore, !node.node.reason.isEmpty {
                notes.append("no results from \(node.node.id) (\(node.node.statusText)): \(node.node.reason)")
            }
            if !node.node.conflict.isEmpty {
                notes.append("\(node.node.id): another live node has this name, at \(node.node.conflict)")
            }
            for problem in [node.store.clockProblem, node.store.syncError] where !problem.isEmpty {
                notes.append("\(node.node.id): \(problem)")
            }
            return notes
                + node.store.quarantined.map { write in
                    "\(node.node.id) has quarantined \(write.key) in \(write.bucket) from \(write.origin): "
                        + write.reason
                }
        }
    }
}

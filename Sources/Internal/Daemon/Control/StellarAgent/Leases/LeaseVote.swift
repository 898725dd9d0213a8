import StellarCore

/// The responses of all nodes to one node's lease claims.
struct LeaseVote: Sendable {
    /// All nodes of the cluster, including those that are down.
    var nodes: Set<String>
    /// For each node that responded, the replicas whose lease it refused, each with the lease's current holder.
    var responses: [String: [ContainerID: String]]

    private var present: Int { responses.keys.count { nodes.contains($0) } }

    /// Whether more than half of all nodes responded.
    var isQuorate: Bool { present * 2 > nodes.count }

    /// Whether a majority granted the lease, and no node reports that it runs the replica itself.
    func isGranted(_ slot: ContainerID) -> Bool {
        guard !responses.contains(where: { $0.value[slot] == $0.key }) else { return false }
        return responses.count { nodes.contains($0.key) && $0.value[slot] == nil } * 2 > nodes.count
    }

    /// Explains to the user why the lease was not granted.
    func objection(to slot: ContainerID) -> String {
        let rule = "it may run on only one node (availability: once)"
        guard isQuorate else {
            return "\(rule), and only \(present) of \(nodes.count) nodes are reachable; it needs a majority to start"
        }
        guard let holder = responses.values.compactMap({ $0[slot] }).filter({ !$0.isEmpty }).max() else {
            return "\(rule), and recently started nodes cannot confirm yet that it is not running elsewhere"
        }
        return "\(rule), and may still be running on \(holder)"
    }
}

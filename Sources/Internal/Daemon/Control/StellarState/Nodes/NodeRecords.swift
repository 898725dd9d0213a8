package import StellarCore
package import StellarPlanning
import StellarStore

/// A node's report that it cannot run containers.
package struct NodeTrouble: StoredValue {
    package var reason: String
    /// When the problem was reported, in seconds since 1970 on the node's clock.
    package var since: Int64

    package init(reason: String, since: Int64) {
        self.reason = reason
        self.since = since
    }
}

/// Whether a node's proxy can order certificates and answer ACME challenges.
package enum ProxyReadiness: String, StoredValue {
    case starting, running
}

/// A node's hardware and ``FeatureLevel``.
///
/// Every version of the daemon replaces this record when it starts. So the level is also right after a downgrade, which a
/// record of its own would not be.
package struct NodeInfo: StoredValue {
    package var platform: String
    private var cpuMillis: UInt64
    private var memory: UInt64
    /// nil at ``FeatureLevel/first``.
    var featureLevel: UInt32?

    /// The record of a node that runs this version.
    package init(_ capacity: NodeCapacity) {
        platform = capacity.platform
        cpuMillis = capacity.cpuMillis
        memory = capacity.memory
        featureLevel = FeatureLevel.current
    }

    var capacity: NodeCapacity { NodeCapacity(platform: platform, cpuMillis: cpuMillis, memory: memory) }
}

extension StoreBackend {
    /// The names of all nodes that have published their hardware capacity and were not removed with `sctl node remove`.
    package var machines: [String] { keys(in: Tables.nodeInfo) }

    /// The nodes that the store knows or that `names` lists, but that gossip has not seen.
    ///
    /// - Parameter seen: The nodes that gossip reports.
    package func unseenNodes(besides seen: [NodeView], including names: [String] = []) -> [NodeView] {
        labeled(Set(machines + names).subtracting(seen.map(\.id)).sorted().map(NodeView.unknown))
    }

    /// The nodes that have not been removed, including those that have left or that gossip has not seen.
    package func members(given seen: [NodeView]) -> [NodeView] {
        seen.filter { $0.isAvailable || contains($0.id, in: Tables.nodeInfo) } + unseenNodes(besides: seen)
    }

    package func capacity(of node: String) -> NodeCapacity? { get(node, from: Tables.nodeInfo)?.capacity }

    /// The level that a node had when it last started; nil if it has no record.
    func featureLevel(of node: String) -> UInt32? {
        get(node, from: Tables.nodeInfo).map { $0.featureLevel ?? FeatureLevel.first }
    }

    /// Whether `node` is cordoned or draining; nil if it is neither.
    package func schedule(of node: String) -> NodeSchedule? { get(node, from: Tables.nodeSchedule) }

    package func trouble(of node: String) -> NodeTrouble? { get(node, from: Tables.nodeTrouble) }

    /// The problems of these nodes' hosts, each as `NODE: PROBLEM`.
    package func hostProblems(on nodes: some Sequence<String>) -> [String] {
        Set(nodes).sorted().flatMap { node in (get(node, from: Tables.hostProblems) ?? []).map { "\(node): \($0)" } }
    }

    /// Whether an operator ran `sctl node remove` for the node.
    package func isForgotten(_ node: String) -> Bool { entry(node, in: Tables.nodeInfo)?.isTombstone ?? false }

    /// Explains why a live node is not eligible for new replicas, such as `ctr-02 is cordoned`; nil if the node is eligible.
    package func reasonAgainst(_ node: String) -> String? {
        if let schedule = schedule(of: node) { return "\(node) is \(schedule.rawValue)" }
        return trouble(of: node).map { "\(node) cannot run containers: \($0.reason)" }
    }
}

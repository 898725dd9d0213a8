package import StellarCore
import StellarStore

/// Whether a node gets containers, as people say. A node without one gets them.
package enum NodeSchedule: String, StoredValue {
    /// It gets no new ones.
    case cordoned
    /// It gets no new ones, and those that it has move to other nodes.
    case draining
}

/// Why a node cannot run containers, as it reports itself.
package struct NodeTrouble: StoredValue {
    package var reason: String
    /// Seconds since 1970, by the clock of the node.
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

extension NodeCapacity: StoredValue {}

extension StorePort {
    /// The names of all nodes that have reported their hardware and were not forgotten.
    package var machines: [String] { keys(in: Tables.nodeInfo) }

    package func capacity(of node: String) -> NodeCapacity? { get(node, from: Tables.nodeInfo) }

    /// nil if the node is neither cordoned nor draining.
    package func schedule(of node: String) -> NodeSchedule? { get(node, from: Tables.nodeSchedule) }

    package func trouble(of node: String) -> NodeTrouble? { get(node, from: Tables.nodeTrouble) }

    /// Whether an operator ran `sctl cluster forget` for the node.
    package func isForgotten(_ node: String) -> Bool { entry(node, in: Tables.nodeInfo)?.isTombstone ?? false }

    /// Why a node that is there gets no new containers, in words: `ctr-02 is cordoned`.
    package func reasonAgainst(_ node: String) -> String? {
        if let schedule = schedule(of: node) { return "\(node) is \(schedule.rawValue)" }
        return trouble(of: node).map { "\(node) cannot run containers: \($0.reason)" }
    }
}

import StellarCore
import StellarStore

/// Whether a node gets containers, as people say. A node without one gets them.
package enum NodeSchedule: String, Sendable, Hashable {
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

extension StorePort {
    /// nil where the node gets containers.
    package func schedule(of node: String) -> NodeSchedule? {
        value(StoreBucket.nodes, NodeStatusKeys.scheduleKey(node).key)?.value.flatMap {
            NodeSchedule(rawValue: String(decoding: $0, as: UTF8.self))
        }
    }

    package func trouble(of node: String) -> NodeTrouble? {
        value(StoreBucket.nodes, NodeStatusKeys.troubleKey(node).key)?.value.flatMap { NodeTrouble($0) }
    }

    /// Whether people said that a node does not come back.
    package func isForgotten(_ node: String) -> Bool {
        entry(StoreBucket.nodes, NodeStatusKeys.infoKey(node).key)?.isTombstone ?? false
    }

    /// Why a node that is there gets no new containers, in words: `ctr-02 is cordoned`.
    package func reasonAgainst(_ node: String) -> String? {
        if let schedule = schedule(of: node) { return "\(node) is \(schedule.rawValue)" }
        return trouble(of: node).map { "\(node) cannot run containers: \($0.reason)" }
    }
}

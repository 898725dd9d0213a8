import StellarCore
import StellarState

/// Turns changes of the member list into entries for `sctl events`.
///
/// That command merges the logs of all nodes, so only one node reports an outage, and the same node reports its end. A
/// new reporter repeats the current outages, because its predecessor may have missed them, or be unreachable.
struct NodeEvents: Sendable {
    typealias Event = (type: EventType, node: String, text: String)

    /// The nodes that have been up since this daemon started.
    private var seen: Set<String> = []
    private var reportedDown: Set<String> = []

    /// Returns the events that this node should record.
    mutating func update(_ members: [NodeView], isReporter: Bool) -> [Event] {
        var events: [Event] = []
        for node in members {
            if node.isAvailable {
                seen.insert(node.id)
                if reportedDown.remove(node.id) != nil { events.append((.nodeUp, node.id, "node \(node.id) is back")) }
            } else if isReporter, seen.contains(node.id), reportedDown.insert(node.id).inserted {
                let state = node.status == .left ? "\(node.id) has shut down or left the cluster" : node.standing
                events.append((.nodeDown, node.id, "node \(state)"))
            }
        }
        return events
    }
}

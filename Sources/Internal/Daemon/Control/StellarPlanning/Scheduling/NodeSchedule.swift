/// An operator's restriction on scheduling replicas to a node.
package enum NodeSchedule: String, StoredValue {
    /// The node gets no new replicas.
    case cordoned
    /// The node gets no new replicas, and its existing ones move to other nodes.
    case draining
}

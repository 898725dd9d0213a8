/// Another node's progress in receiving this node's writes.
package struct StoreConvergence: Sendable, Hashable {
    package enum State: Sendable, Hashable {
        /// The node has all writes up to the requested stamp.
        case reached
        /// The node has not reported all of the writes yet.
        case behind
        /// The node is down, and will get the writes when it comes back.
        case dead
        /// Gossip reports the node as alive, but it does not respond.
        case unreachable
    }

    package var node: String
    package var state: State

    package init(node: String, state: State) {
        (self.node, self.state) = (node, state)
    }
}

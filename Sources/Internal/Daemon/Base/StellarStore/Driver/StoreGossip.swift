/// The gossip that the store uses as a transport.
package protocol StoreGossip: Sendable {
    /// Reports the known nodes and then all events, until cancelled.
    func listen(_ report: @escaping @Sendable (StoreGossipEvent) -> Void) async
    /// Queues a message for gossip to all nodes.
    func broadcast(_ message: [UInt8], about subject: String) async
    /// Sends to one node; the message may be lost.
    func send(_ message: [UInt8], to name: String) async
}

/// An event from gossip.
package enum StoreGossipEvent: Sendable, Hashable {
    /// A node sent a user message.
    case message([UInt8])
    /// A node is alive. May be reported more than once.
    case alive(String)
    /// A node is down or has left.
    case lost(String)
}

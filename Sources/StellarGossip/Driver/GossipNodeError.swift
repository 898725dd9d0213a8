/// An invalid configuration or a failed ``GossipNode`` operation.
package struct GossipNodeError: Error, Sendable, Hashable, CustomStringConvertible {
    package enum Code: Sendable, Hashable {
        /// An invalid name, label, address, metadata or message.
        case invalid
        /// Another process is using the port.
        case portTaken
        /// No interface of this host has the address.
        case addressMissing
        /// This process may not bind the port.
        case notPermitted
        /// Any other socket error, or the node is not running.
        case unavailable
        /// No node has that name.
        case unknownNode
        /// The node cannot be forgotten because it is alive and would reappear immediately.
        case isAlive
        /// The cluster is not encrypted.
        case noKeyring
        /// The peer could not be reached, or did not respond as a memberlist peer.
        case unreachable
    }

    package let code: Code
    package let message: String

    package init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    package var description: String { message }
}

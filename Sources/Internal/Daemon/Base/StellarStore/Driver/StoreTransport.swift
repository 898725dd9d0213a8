/// Calls and streams to the stores of other nodes.
package protocol StoreTransport: Sendable {
    /// Returns all other known nodes.
    func others() async -> [StorePeer]
    /// Opens an exchange stream to a node, and passes it to `body`.
    func exchange<Outcome: Sendable>(
        with name: String,
        _ body: @Sendable (StoreChannel) async throws -> Outcome
    ) async throws -> Outcome
    /// Asks nodes for the stamp up to which they have the writes of `origin`, with the timeout `limit`.
    func seen(
        _ origin: String,
        by names: [String],
        limit: Duration
    ) async -> [String: Result<StoreStamp, StorePeerError>]
}

/// Another node.
package struct StorePeer: Sendable, Hashable {
    package enum State: Sendable, Hashable {
        /// Alive or suspect.
        case alive
        /// The node is down, but may come back.
        case dead
        /// It left the cluster, or gossip does not know it.
        case left
    }

    package var name: String
    package var state: State

    package init(name: String, state: State) {
        (self.name, self.state) = (name, state)
    }
}

/// One end of an exchange's stream.
package struct StoreChannel: Sendable {
    package var send: @Sendable ([UInt8]) async throws -> Void
    /// Returns nil when the other side has finished sending.
    package var receive: @Sendable () async throws -> [UInt8]?
    /// Signals that this side has finished sending.
    package var finish: @Sendable () -> Void

    package init(
        send: @escaping @Sendable ([UInt8]) async throws -> Void,
        receive: @escaping @Sendable () async throws -> [UInt8]?,
        finish: @escaping @Sendable () -> Void
    ) {
        (self.send, self.receive, self.finish) = (send, receive, finish)
    }
}

/// An error in syncing with another node's store.
package struct StorePeerError: Error, Sendable, Hashable, CustomStringConvertible {
    package enum Code: Sendable, Hashable {
        /// No node has this name.
        case notFound
        /// One of the two nodes is unreachable or busy. Another node may work.
        case unavailable
        /// The exchange stalled.
        case timedOut
    }

    package var code: Code
    package var message: String

    package init(_ code: Code, _ message: String) {
        (self.code, self.message) = (code, message)
    }

    package var description: String { message }
}

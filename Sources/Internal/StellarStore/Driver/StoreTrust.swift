/// Controls which messages from other nodes may change the store. A peer with write access decides what runs, so it is
/// effectively root on every node.
package enum StoreTrust: Sendable, Hashable {
    /// Accept all messages. A peer that can gossip either has the gossip key or could also write through the API.
    case gossip
    /// Accept entries only from exchanges over the API, which requires certificates. Gossip is unauthenticated, so it
    /// only announces writes and carries no data.
    case exchanges
    /// Accept nothing, because the API is local only and gossip is unauthenticated.
    case nobody

    /// Whether a gossip message may be passed to the store.
    package func accepts(_ message: [UInt8]) -> Bool {
        switch self {
        case .gossip: true
        case .exchanges: !Self.hasContents(message)
        case .nobody: false
        }
    }

    /// Returns the message to gossip in place of this one, or nil to send nothing.
    package func outgoing(
        _ message: [UInt8],
        about subject: String,
        from node: String
    ) -> (message: [UInt8], subject: String)? {
        switch self {
        case .gossip: return (message, subject)
        case .nobody: return nil
        case .exchanges:
            guard Self.hasContents(message) else { return (message, subject) }
            guard case .fresh(let run)? = try? StoreMessage(message) else { return nil }
            let notice = StoreMessage.notice(holder: node, VersionVector([run.origin: run.upTo]))
            return (notice.encoded(), "notice \(node) \(run.origin)")
        }
    }

    private static func hasContents(_ message: [UInt8]) -> Bool {
        switch try? StoreMessage(message) {
        case .fresh, .learnt: true
        case .notice, .probe, .seen, nil: false
        }
    }
}

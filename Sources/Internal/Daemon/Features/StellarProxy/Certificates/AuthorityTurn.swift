/// Decides when this node's proxy may restart for a new CA, so that the proxies of a cluster restart one at a time.
///
/// Nodes go in the order of their names. No node can hold up the others for long, because the old CA may be stolen.
enum AuthorityTurn {
    /// How long each earlier node may take. Caddy usually restarts within five seconds.
    static let limit: Duration = .seconds(20)

    /// - Parameters:
    ///   - pending: the nodes whose proxies do not have the new CA yet.
    ///   - live: the nodes that are reachable. All daemons have just restarted, so at first this lacks some.
    ///   - waited: the time since this node has learned of the new CA.
    static func isDue(for node: String, pending: [String], live: [String], waited: Duration) -> Bool {
        let earlier: [String] = pending.filter { $0 < node && (waited < limit || live.contains($0)) }
        return waited >= limit * earlier.count
    }
}

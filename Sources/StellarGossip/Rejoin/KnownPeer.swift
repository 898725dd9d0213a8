/// A previously seen node, saved so that this node can reconnect to it after a restart.
package struct KnownPeer: Sendable, Hashable {
    package var name: String
    /// The peer's last known endpoint.
    package var endpoint: GossipEndpoint
    /// Whether the peer left the cluster, in which case this node does not reconnect to it.
    package var hasLeft: Bool
    /// When it was last seen alive, in seconds since 1970.
    package var lastSeen: Int64
    package var metadata: [UInt8]

    package init(name: String, endpoint: GossipEndpoint, hasLeft: Bool, lastSeen: Int64, metadata: [UInt8] = []) {
        self.name = name
        self.endpoint = endpoint
        self.hasLeft = hasLeft
        self.lastSeen = lastSeen
        self.metadata = metadata
    }
}

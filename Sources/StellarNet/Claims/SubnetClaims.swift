package import StellarCore

/// A state machine that claims a subnet for a node and decides when containers may start on it.
///
/// ## Design
/// Each node writes its claim as one record in the store. All nodes resolve conflicts the same way (``SubnetTable``):
/// if two claims overlap, the older one wins and the other node claims a different subnet. Connected nodes therefore
/// converge on distinct subnets, even after a network partition.
///
/// On its own, that would let two nodes that join at the same time briefly start containers on the same subnet. A new
/// claim must therefore be confirmed first: every other live node must have it (according to the store's watermark or
/// an acknowledgement), and enough time must pass for an older claim to arrive. The waits for acknowledgements and for
/// configured peers have timeouts. After a timeout or a network partition, a node may have to give up a subnet that
/// already has containers.
///
/// A confirmed claim is saved on the node's disk and takes effect immediately on the next start, unless it is disputed.
///
/// Call ``evaluate(_:now:)`` whenever the view changes, and at ``deadline``.
package struct SubnetClaims: Sendable {
    /// How long a node waits for its configured or remembered peers before it claims a subnet. Joining takes under a
    /// second if a peer responds, and the API is available during the wait.
    package static let searchLimit = Duration.seconds(10)
    /// How long to wait for an older, concurrent claim to arrive. Gossip spreads a change in about a second.
    package static let objectionTime = Duration.seconds(1)
    /// How long to wait for a live node to acknowledge the claim. Gossip declares a failed node down sooner than this.
    package static let confirmLimit = Duration.seconds(10)

    /// A snapshot of the node's knowledge of the cluster.
    package struct View: Sendable, Hashable {
        /// The claims of all nodes, including this one.
        package var claims: [SubnetClaim]
        /// The names of the other live nodes.
        package var others: Set<String>
        /// For each node, the timestamp up to which it has received all of this node's writes.
        package var seen: [String: UInt64]
        /// Whether this node has completed a full sync with another node.
        package var hasSynced: Bool
        /// Whether this node has configured or remembered peers.
        package var expectsOthers: Bool
        /// The ranges that the host already uses. New claims avoid them if possible.
        package var foreign: [IPv4Subnet]

        package init(
            claims: [SubnetClaim],
            others: Set<String> = [],
            seen: [String: UInt64] = [:],
            hasSynced: Bool = false,
            expectsOthers: Bool = false,
            foreign: [IPv4Subnet] = []
        ) {
            self.foreign = foreign
            self.claims = claims
            self.others = others
            self.seen = seen
            self.hasSynced = hasSynced
            self.expectsOthers = expectsOthers
        }
    }

    /// The state of the node's claim.
    package enum Standing: Sendable, Hashable {
        /// The node is waiting for its peers, or is still writing its claim.
        case unclaimed
        /// The claim has not yet reached every live node.
        case confirming(IPv4Subnet)
        /// Containers may start.
        case held(IPv4Subnet)
        /// The claim lost to that of node `by`, so the node must claim another subnet.
        case disputed(IPv4Subnet, by: String)
        /// The network has no free subnet. The value is the error message.
        case exhausted(String)
    }

    package let node: String
    /// The cluster network, which is divided into 1024 subnets.
    package let network: IPv4Subnet
    package private(set) var standing = Standing.unclaimed
    /// The time to evaluate again even if the view has not changed, or nil if no timer is needed.
    package private(set) var deadline: Duration?
    /// The confirmed claim, which the caller saves to disk.
    package private(set) var confirmed: SubnetClaim?

    private let start: Duration
    private var hasSearched = false
    /// The claim that is awaiting confirmation, and the time the wait began.
    private var confirming: (claim: SubnetClaim, since: Duration)?
    /// For each node, the timestamp of the newest claim that it acknowledged.
    private var acknowledged: [String: UInt64] = [:]

    /// - Parameters:
    ///   - confirmed: The claim saved on this node's disk.
    ///   - now: The current time on a monotonic clock.
    package init(node: String, network: IPv4Subnet, confirmed: SubnetClaim? = nil, now: Duration) {
        self.node = node
        self.network = network
        self.confirmed = confirmed
        start = now
    }

    /// The timestamp of the claim that live nodes should acknowledge, or nil if no claim is awaiting confirmation.
    package var unconfirmedStamp: UInt64? {
        confirming?.claim.stamp
    }

    /// Records that `node` has received this node's writes up to `stamp`.
    package mutating func acknowledge(_ stamp: UInt64, by node: String) {
        acknowledged[node] = max(stamp, acknowledged[node] ?? 0)
    }

    /// Updates the state from `view`.
    ///
    /// - Returns: A subnet to claim, if any. The caller writes the claim to the store and evaluates again.
    package mutating func evaluate(_ view: View, now: Duration) -> IPv4Subnet? {
        deadline = nil
        let table = SubnetTable(view.claims)
        if !view.expectsOthers || (!view.others.isEmpty && view.hasSynced) || now >= start + Self.searchLimit {
            hasSearched = true
        }
        guard let own = view.claims.first(where: { $0.node == node }), isOfNetwork(own.subnet) else {
            confirming = nil
            standing = .unclaimed
            return claim(table, view, after: nil)
        }
        if let holder = table.holder(insteadOf: node) {
            confirming = nil
            standing = .disputed(own.subnet, by: holder.node)
            return claim(table, view, after: own)
        }
        if own != confirmed { confirm(own, view, now) }
        standing = own == confirmed ? .held(own.subnet) : .confirming(own.subnet)
        return nil
    }

    private func isOfNetwork(_ subnet: IPv4Subnet) -> Bool {
        network.contains(subnet) && subnet.prefixLength == network.prefixLength + IPv4Subnet.nodeBits
    }

    private mutating func confirm(_ own: SubnetClaim, _ view: View, _ now: Duration) {
        if confirming?.claim != own { confirming = (own, now) }
        guard let since = confirming?.since else { return }
        let isKnown = view.others.allSatisfy { max(view.seen[$0] ?? 0, acknowledged[$0] ?? 0) >= own.stamp }
        let wait: Duration =
            if view.others.isEmpty {
                // Its peers may respond in a moment.
                hasSearched ? .zero : start + Self.searchLimit - since
            } else {
                isKnown ? Self.objectionTime : Self.confirmLimit
            }
        if now >= since + wait {
            (confirmed, confirming) = (own, nil)
        } else {
            deadline = since + wait
        }
    }

    /// Chooses a subnet to claim. `own` is the node's losing claim, if it has one.
    private mutating func claim(_ table: SubnetTable, _ view: View, after own: SubnetClaim?) -> IPv4Subnet? {
        guard hasSearched else {
            deadline = start + Self.searchLimit
            return nil
        }
        let taken = table.standing.filter { $0.node != node }.map(\.subnet)
        // A forgotten node reclaims its previous subnet if it is free, so that its containers keep their addresses.
        if own == nil, let former = confirmed?.subnet, isOfNetwork(former), !taken.contains(where: former.overlaps) {
            return former
        }
        // If several nodes lose at once, the n-th loser takes the n-th free subnet, so that nodes with the same view
        // choose different subnets.
        let before = table.yielding.filter { yielding in
            view.others.contains(yielding.claim.node) && own.map { SubnetClaim.precedes(yielding.claim, $0) } ?? true
        }
        if let free = try? SubnetPlan.lowestFree(of: network, taken: taken + view.foreign, after: before.count) {
            return free
        }
        do {
            // If the host already uses every free subnet, claim one anyway. The node's health reports the conflict.
            return try SubnetPlan.lowestFree(of: network, taken: taken, after: before.count)
        } catch {
            standing = .exhausted(error.message)
            return nil
        }
    }
}

/// Skips periodic push/pulls that would change nothing. They would be most of an idle node's traffic.
///
/// Shortly before a push/pull is due, a probe carries a checksum of the member list. If the probed node confirms that
/// it has the same list, the push/pull is skipped. Otherwise the push/pull goes to that node, so differences are
/// repaired as fast as without the comparison.
extension MembershipMachine {
    struct Comparison: Sendable, Hashable {
        /// The checksum that was sent.
        var view: UInt32
        /// When the push/pull is due.
        var due: GossipTime
    }

    func isComparisonDue(now: GossipTime) -> Bool {
        // Two intervals, so that the acknowledgement has at least one to arrive.
        needsComparison && nextPushPull - now <= configuration.probeInterval * 2
    }

    /// Returns the comparison for a probe that starts now, or nil if none is due.
    mutating func startComparison(now: GossipTime) -> Comparison? {
        guard isComparisonDue(now: now) else { return nil }
        needsComparison = false
        return Comparison(view: viewChecksum, due: nextPushPull)
    }

    mutating func finish(_ comparison: Comparison, with node: String, theirView: UInt32?) {
        // The push/pull has already started, or was rescheduled.
        guard nextPushPull == comparison.due else { return }
        if theirView == comparison.view, earlyPushPullsLeft == 0 {
            nextPushPull =
                comparison.due + Formulas.pushPullInterval(configuration.pushPullInterval, nodes: presentCount)
            needsComparison = true
        } else {
            pushPullPartner = node
        }
    }

    /// Whether another node's checksum matches this node's member list.
    ///
    /// The checksum reads every member, so it is computed at most once per gossip interval. Further pings get `false`.
    mutating func isSameView(_ view: UInt32, now: GossipTime) -> Bool {
        if let lastComparison, now - lastComparison < configuration.gossipInterval { return false }
        lastComparison = now
        return view == viewChecksum
    }

    /// A checksum of everything that a push/pull would send.
    var viewChecksum: UInt32 {
        var bytes: [UInt8] = []
        for member in members {
            bytes += member.claim.encoded()
            bytes.append(member.state.rawValue)
        }
        return Checksum.crc32(bytes)
    }
}

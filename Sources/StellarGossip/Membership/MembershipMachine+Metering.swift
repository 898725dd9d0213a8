import StellarCore

/// Saves traffic on metered links: those with one of ``MembershipMachine/meteredNodes`` at either end.
///
/// Such a link carries no user broadcasts, and gets no turn in the probe order. It is probed only by the comparison of member
/// lists (`+Comparison`), for which each node picks a random member. A metered node therefore sends one probe per push/pull
/// interval, and receives one on average, in a cluster of any size. Membership updates are gossiped as usual.
extension MembershipMachine {
    func isLinkMetered(to node: String) -> Bool {
        !meteredNodes.isEmpty && (meteredNodes.contains(node) || meteredNodes.contains(name))
    }

    /// Whether a member loses its turn in the probe order. It keeps it while its distance is unknown or its last ping was
    /// lost, and while this node may be cut off.
    func isProbedRarely(_ member: Member) -> Bool {
        isLinkMetered(to: member.name) && member.state == .alive && awareness.score == 0
            && member.distance.roundTrip != nil && member.roundTrip?.isStale != true
    }

    /// Returns the slot to probe out of turn, if a comparison is due and falls to a member that is probed rarely.
    func meteredComparisonTarget(now: GossipTime, using random: inout some RandomNumberGenerator) -> Int? {
        guard !meteredNodes.isEmpty, isComparisonDue(now: now) else { return nil }
        return pick(1, using: &random) { $0.isPresent && $0.name != name }.first { isProbedRarely(self[$0]) }
    }

    /// Whether a user broadcast has nowhere to go.
    var hasOnlyMeteredLinks: Bool {
        !meteredNodes.isEmpty
            && order.allSatisfy { $0 == ownSlot || !self[$0].isPresent || isLinkMetered(to: self[$0].name) }
    }
}

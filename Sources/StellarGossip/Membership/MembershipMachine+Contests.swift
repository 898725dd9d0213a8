/// Resolves name conflicts (contests), which occur if a node returns with a new address or two nodes share a name.
///
/// memberlist rejects the new address until the old node is dead, and by default even then. This implementation pings
/// both addresses. If both respond, it reports a conflict. If only the new address responds, that address takes over
/// the name immediately. If the new address does not respond, the claim is stale or forged and is ignored.
extension MembershipMachine {
    /// A name that another address claims.
    struct Contest: Sendable, Hashable {
        var claim: Alive
        /// Sequence numbers of the pings to the holder and to the newcomer.
        var holderSequence: UInt32
        var newcomerSequence: UInt32
        var end: GossipTime
        var holderAnswered = false
        var newcomerAnswered = false
    }

    mutating func moved(_ slot: Int, _ claim: Alive, now: GossipTime) {
        guard !self[slot].isPresent else { return contest(slot, claim, now: now) }
        // Cancel any earlier contest, which would otherwise restore its older claim.
        contested[slot] = nil
        // Do not compare incarnations: a restarted node counts from 1 again.
        accept(claim, slot, now: now)
    }

    /// Pings both addresses. If this node is the holder itself, it counts as having answered.
    mutating func contest(_ slot: Int, _ claim: Alive, now: GossipTime) {
        guard contested[slot] == nil, contested.count < Self.maximumContests else { return }
        let holderPing = ownPing(to: claim.node)
        let newcomerPing = ownPing(to: claim.node)
        contested[slot] = Contest(
            claim: claim,
            holderSequence: holderPing.sequence,
            newcomerSequence: newcomerPing.sequence,
            end: now + configuration.firstPingTimeout,
            holderAnswered: slot == ownSlot
        )
        let newcomer = GossipEndpoint(address: claim.address, port: claim.port)
        if slot != ownSlot { send([holderPing.encoded()], to: self[slot].endpoint, hasChecksum: false) }
        send([newcomerPing.encoded()], to: newcomer, hasChecksum: false)
    }

    /// - Returns: whether the acknowledgement was for a ping of a contest.
    mutating func receiveContestAck(_ sequence: UInt32) -> Bool {
        for (slot, contest) in contested {
            let isHolder = contest.holderSequence == sequence
            guard isHolder || contest.newcomerSequence == sequence else { continue }
            if isHolder { contested[slot]?.holderAnswered = true } else { contested[slot]?.newcomerAnswered = true }
            if let contest = contested[slot], contest.holderAnswered, contest.newcomerAnswered {
                contested[slot] = nil
                if let holder = slots[slot] { conflict(holder, contest.claim) }
            }
            return true
        }
        return false
    }

    private mutating func conflict(_ holder: Member, _ claim: Alive) {
        counters.conflicts += 1
        let other = GossipEndpoint(address: claim.address, port: claim.port)
        effects.append(.event(.conflict(holder, other: other)))
    }

    mutating func endContests(now: GossipTime) {
        guard !contested.isEmpty else { return }
        for slot in contested.keys.sorted() {
            guard let contest = contested[slot], now >= contest.end else { continue }
            contested[slot] = nil
            guard contest.newcomerAnswered, !contest.holderAnswered else { continue }
            // Never another node: forgetting a member ends its contest.
            guard let holder = slots[slot], holder.name == contest.claim.node else { continue }
            accept(contest.claim, slot, now: now)
        }
    }

    /// Restarts all contests after a suspend.
    mutating func restartContests(now: GossipTime) {
        let claims = contested.sorted { $0.key < $1.key }.map { ($0.key, $0.value.claim) }
        contested = [:]
        for (slot, claim) in claims where slots[slot]?.name == claim.node { contest(slot, claim, now: now) }
    }
}

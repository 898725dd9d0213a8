/// Verifies newly announced nodes (candidates) before adding them to the member list.
///
/// memberlist adds a member for every alive message. Without encryption, anyone can forge such messages, and the fake
/// nodes then crowd out real ones as probe and gossip targets. This implementation pings a new node first, and adds it
/// and forwards its announcement only after it responds.
extension MembershipMachine {
    struct Candidate: Sendable, Hashable {
        var claim: Alive
        /// The sequence number shared by all pings to this candidate.
        var sequence: UInt32
        /// The time of the next attempt.
        var due: GossipTime
        var attempts = 1
        /// Whether the candidate responded over TCP. If so, it is admitted at the next attempt.
        var hasStreamAck = false
    }

    /// The maximum number of pending candidates. A real node is admitted within a second; a fake one occupies an entry
    /// for about two.
    static let maximumCandidates = 1024
    /// The number of attempts per candidate. The first two are direct pings. The last adds indirect pings and a TCP
    /// ping.
    static let maximumAttempts = 3
    /// The maximum number of final attempts started at once. Each may connect to an address chosen by an attacker.
    static let maximumLastAttempts = 16

    mutating func consider(_ claim: Alive, now: GossipTime) {
        if let known = candidates[claim.node] {
            if Incarnation.isLater(claim.incarnation, than: known.claim.incarnation) {
                candidates[claim.node]?.claim = claim
            }
            return
        }
        guard candidates.count < Self.maximumCandidates, order.count < Self.maximumMembers else {
            counters.refusedMembers += 1
            return
        }
        let candidate = Candidate(claim: claim, sequence: nextSequence(), due: now + configuration.firstPingTimeout)
        candidates[claim.node] = candidate
        candidateNames[candidate.sequence] = claim.node
        candidateOrder.append(candidate.sequence)
        ping(candidate)
    }

    private mutating func ping(_ candidate: Candidate) {
        let ping = ownPing(to: candidate.claim.node, sequence: candidate.sequence)
        effects.append(.send([ping.encoded()], to: candidate.claim.endpoint, hasChecksum: false))
    }

    /// When the next attempt for any candidate is due.
    var nextCandidate: GossipTime? {
        candidateOrder.first.flatMap { candidateNames[$0] }.flatMap { candidates[$0]?.due }
    }

    /// Runs the attempts that are due.
    mutating func continueCandidates(now: GossipTime, using random: inout some RandomNumberGenerator) {
        var lastAttempts = 0
        while let due = nextCandidate, due <= now, let sequence = candidateOrder.first,
            let name = candidateNames[sequence], var candidate = candidates[name]
        {
            if candidate.hasStreamAck {
                becomeMember(name, now: now, using: &random)
                continue
            }
            guard candidate.attempts < Self.maximumAttempts else {
                removeCandidate(name)
                continue
            }
            candidateOrder.removeFirst()
            candidateOrder.append(sequence)
            candidate.due = now + configuration.firstPingTimeout
            if candidate.attempts + 1 < Self.maximumAttempts {
                candidate.attempts += 1
                ping(candidate)
            } else if lastAttempts < Self.maximumLastAttempts {
                lastAttempts += 1
                candidate.attempts += 1
                ping(candidate)
                pingByOthers(candidate, using: &random)
            }
            candidates[name] = candidate
        }
    }

    private mutating func pingByOthers(_ candidate: Candidate, using random: inout some RandomNumberGenerator) {
        let claim = candidate.claim
        for helper in pick(
            configuration.indirectChecks,
            using: &random,
            where: { $0.state == .alive && $0.name != name }
        ) {
            let helper = self[helper]
            requestPing(of: claim.node, claim.endpoint, by: helper, sequence: candidate.sequence, wantsNack: false)
        }
        guard configuration.streamPings else { return }
        let ping = ownPing(to: claim.node, sequence: candidate.sequence)
        effects.append(.pingOnStream(ping, to: claim.endpoint, deadline: candidate.due))
    }

    /// - Returns: Whether the acknowledgement came from a candidate, which is then admitted.
    mutating func receiveCandidateAck(
        _ sequence: UInt32,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) -> Bool {
        guard let name = candidateNames[sequence] else { return false }
        becomeMember(name, now: now, using: &random)
        return true
    }

    /// Treats a ping from a candidate as proof that it exists.
    mutating func receivePing(
        of node: String,
        from source: GossipEndpoint,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) {
        guard !node.isEmpty, let candidate = candidates[node], candidate.claim.endpoint.isSame(as: source) else {
            return
        }
        becomeMember(node, now: now, using: &random)
    }

    private mutating func becomeMember(
        _ node: String,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) {
        guard let claim = candidates[node]?.claim else { return }
        removeCandidate(node)
        admit(claim, now: now, using: &random)
    }

    mutating func removeCandidate(_ node: String) {
        guard let candidate = candidates.removeValue(forKey: node) else { return }
        candidateNames[candidate.sequence] = nil
        if let index = candidateOrder.firstIndex(of: candidate.sequence) { candidateOrder.remove(at: index) }
    }

    /// Removes a candidate that left or died before it responded.
    mutating func removeCandidate(_ claim: Dead) {
        guard let candidate = candidates[claim.node],
            !Incarnation.isLater(candidate.claim.incarnation, than: claim.incarnation)
        else { return }
        removeCandidate(claim.node)
    }

    /// Restarts verification of all candidates after a suspend.
    mutating func restartCandidates(now: GossipTime) {
        for sequence in candidateOrder {
            guard let name = candidateNames[sequence] else { continue }
            candidates[name]?.attempts = 0
            candidates[name]?.due = now
        }
    }
}

extension Alive {
    fileprivate var endpoint: GossipEndpoint { GossipEndpoint(address: address, port: port) }
}

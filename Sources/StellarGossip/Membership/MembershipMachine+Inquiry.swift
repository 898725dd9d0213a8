/// Closer looks at a node that seems to be gone.
///
/// A suspicion lasts for several intervals, as silence has other causes: this node may be cut off, the other one may be slow, or
/// paused. Two things show which it is. Helpers that report the same silence show that this node is not cut off. And the kernel
/// of a machine accepts connections for a node that is slow or paused.
///
/// - Nobody gets an answer, and its machine **refuses** a connection: no process listens there, so the node is dead at once.
/// - Nobody gets an answer, and its machine **does not respond** to a connection: the node is suspected as usual, and asked for
///   again, through more helpers. If the outcome is the same, it is dead, two intervals after the first ping.
/// - Anything else is a suspicion as in SWIM.
extension MembershipMachine {
    /// Whether a node is alive, as far as others and the kernel of its machine say.
    struct Evidence: Sendable, Hashable {
        /// Helpers that report if they get no answer either, and how many did.
        var expectedNacks = 0
        var nacks = 0
        var connection: Connection?

        /// Most helpers get no answer; the others may be dead, too. Without helpers, its machine has to say so.
        var isConfirmed: Bool { expectedNacks == 0 ? connection == .refused : nacks * 2 > expectedNacks }
    }

    /// What the kernel of the node's machine says to a connection.
    enum Connection: Sendable, Hashable {
        case accepted
        /// No process has the port.
        case refused
    }

    struct Inquiry: Sendable, Hashable {
        var slot: Int
        var name: String
        /// Of the suspicion. With a higher one, the node has refuted it.
        var incarnation: UInt32
        /// Of all its pings.
        var sequence: UInt32
        /// When the node is pinged once more, in case a packet was lost; nil after that.
        var middle: GossipTime?
        var end: GossipTime
        var evidence = Evidence()
    }

    /// More than for a probe: the answer has to be right.
    static let inquiryHelpers = 5

    /// Whether the evidence of a probe allows a closer look.
    func isLikelyGone(_ probe: Probe) -> Bool {
        probe.isStreamPinged && probe.evidence.isConfirmed && probe.evidence.connection != .accepted
    }

    mutating func startInquiry(of probe: Probe, now: GossipTime, using random: inout some RandomNumberGenerator) {
        let target = self[probe.slot]
        guard inquiry == nil, target.state == .suspect else { return }
        var started = Inquiry(
            slot: probe.slot,
            name: target.name,
            incarnation: target.incarnation,
            sequence: nextSequence(),
            middle: now + configuration.probeInterval / 2,
            end: now + configuration.probeInterval
        )
        ping(target, started)
        started.evidence.expectedNacks = requestPings(
            of: target,
            by: Self.inquiryHelpers,
            sequence: started.sequence,
            using: &random
        )
        inquiry = started
    }

    /// Pings the node with datagram and stream. It gets the suspicion, too, so that it can refute.
    private mutating func ping(_ target: Member, _ inquiry: Inquiry) {
        let ping = ownPing(to: target.name, sequence: inquiry.sequence)
        let suspicion = Suspect(node: target.name, incarnation: target.incarnation, from: name)
        send([ping.encoded(), suspicion.encoded()], to: target)
        effects.append(.pingOnStream(ping, to: target.endpoint, deadline: inquiry.end))
    }

    mutating func continueInquiry(now: GossipTime) {
        guard let current = inquiry else { return }
        guard let target = slots[current.slot], target.name == current.name, target.state == .suspect,
            target.incarnation == current.incarnation
        else {
            inquiry = nil
            return
        }
        if now >= current.end {
            inquiry = nil
            guard current.evidence.isConfirmed, current.evidence.connection != .accepted else { return }
            declareDead(target, now: now)
        } else if let middle = current.middle, now >= middle {
            inquiry?.middle = nil
            ping(target, current)
        }
    }

    /// Takes the kernel's answer to the connection of a ping on a stream.
    package mutating func streamConnected(sequence: UInt32, _ isAccepted: Bool, now: GossipTime) {
        let connection = isAccepted ? Connection.accepted : .refused
        if probe?.sequence == sequence { probe?.evidence.connection = connection }
        if inquiry?.sequence == sequence { inquiry?.evidence.connection = connection }
        concludeIfRefused(now: now)
        assert(checkInvariants())
    }

    /// Ends a probe early whose outcome is certain.
    mutating func concludeIfRefused(now: GossipTime) {
        guard let current = probe, current.evidence.connection == .refused, current.evidence.expectedNacks > 0,
            current.evidence.isConfirmed, let target = slots[current.slot], target.name == current.name
        else { return }
        probe = nil
        counters.failedProbes += 1
        declareDead(target, now: now)
    }

    /// Larger clusters rely on gossip alone, which repeats a message more often there.
    static let maximumDirectReports = 512

    /// Reports the death to each node, too. Gossip now and then misses one, and without a suspicion of its own that node would lead
    /// requests to the dead one until it has probed it itself.
    private mutating func declareDead(_ target: Member, now: GossipTime) {
        let dead = Dead(node: target.name, incarnation: target.incarnation, from: name)
        receive(dead, now: now)
        guard presentCount <= Self.maximumDirectReports else { return }
        let message = dead.encoded()
        for member in order.map({ self[$0] }) where member.isPresent && member.name != name {
            effects.append(.send([message], to: member.endpoint, hasChecksum: member.understandsChecksum))
        }
    }

    /// Something outside of gossip, such as a connection that broke, says that a node may be gone: it is probed next.
    package mutating func doubt(_ name: String, now: GossipTime) {
        guard let slot = slotOfName[name], slot != ownSlot, self[slot].isPresent, probe?.slot != slot,
            !doubted.contains(name), doubted.count < Self.maximumDoubted
        else { return }
        doubted.append(name)
        if probe == nil { nextProbe = min(nextProbe, now) }
        assert(checkInvariants())
    }

    /// Nodes that are probed before it is their turn. A machine room may lose its power.
    static let maximumDoubted = 64

    /// The first doubted node that is still there.
    mutating func nextDoubted() -> Int? {
        while !doubted.isEmpty {
            let name = doubted.removeFirst()
            if let slot = slotOfName[name], self[slot].isPresent { return slot }
        }
        return nil
    }
}

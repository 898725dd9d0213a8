import StellarCore
import StellarInvariants

/// Fast failure detection, an extension to SWIM.
///
/// A SWIM suspicion lasts several probe intervals, because a missing acknowledgement may also mean that this node is
/// cut off or that the target is slow. Two signals rule those cases out. Nacks from helpers show that this node is not
/// cut off. And the kernel still accepts TCP connections for a process that is slow or paused.
///
/// - If no ping is acknowledged and the host **refuses** the connection, no process is listening. The node is declared
///   dead immediately.
/// - If no ping is acknowledged and the connection gets **no response**, the node is suspected and probed again through
///   more helpers (an inquiry). If the result is the same, it is declared dead two intervals after the first ping.
/// - In all other cases the normal SWIM suspicion applies.
extension MembershipMachine {
    /// The results of the indirect pings and the TCP connection attempt.
    struct Evidence: Sendable, Hashable {
        /// The number of helpers that are expected to send a nack, and the number that did.
        var expectedNacks = 0
        var nacks = 0
        var connection: Connection?

        /// Whether a majority of helpers sent a nack (the rest may be dead too). Without helpers, a refused connection
        /// is required.
        var isConfirmed: Bool { expectedNacks == 0 ? connection == .refused : nacks * 2 > expectedNacks }
    }

    /// The result of a TCP connection attempt.
    enum Connection: Sendable, Hashable {
        case accepted
        /// No process is listening on the port.
        case refused
    }

    struct Inquiry: Sendable, Hashable {
        var slot: Int
        var name: String
        /// The suspected incarnation. A higher one means that the node has refuted the suspicion.
        var incarnation: UInt32
        /// The sequence number shared by all pings of this inquiry.
        var sequence: UInt32
        /// The time of a second ping, in case the first was lost. Nil once it has been sent.
        var middle: GossipTime?
        var end: GossipTime
        var evidence = Evidence()
    }

    /// The number of helpers in an inquiry. It is higher than for a probe because the result can declare a node dead.
    static let inquiryHelpers = 5

    /// Returns whether a failed probe justifies an inquiry.
    func isLikelyGone(_ probe: Probe) -> Bool {
        probe.isStreamPinged && probe.evidence.isConfirmed && probe.evidence.connection != .accepted
    }

    mutating func startInquiry(of probe: Probe, now: GossipTime, using random: inout some RandomNumberGenerator) {
        let target = self[probe.slot]
        guard inquiry == nil, target.state == .suspect else { return }
        let duration = configuration.probeInterval + target.distance.delay * 4
        var started = Inquiry(
            slot: probe.slot,
            name: target.name,
            incarnation: target.incarnation,
            sequence: nextSequence(),
            middle: now + duration / 2,
            end: now + duration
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

    /// Pings the node over UDP and TCP, including the suspicion so that the node can refute it.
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

    /// Records whether the target's host accepted or refused the connection for a TCP ping.
    package mutating func streamConnected(sequence: UInt32, _ isAccepted: Bool, now: GossipTime) {
        let connection = isAccepted ? Connection.accepted : .refused
        if probe?.sequence == sequence { probe?.evidence.connection = connection }
        if inquiry?.sequence == sequence { inquiry?.evidence.connection = connection }
        concludeIfRefused(now: now)
        invariant(checkInvariants())
    }

    /// Ends the probe early if the connection was refused and the helpers confirm the failure.
    mutating func concludeIfRefused(now: GossipTime) {
        guard let current = probe, current.evidence.connection == .refused, current.evidence.expectedNacks > 0,
            current.evidence.isConfirmed, let target = slots[current.slot], target.name == current.name
        else { return }
        probe = nil
        counters.failedProbes += 1
        declareDead(target, now: now)
    }

    /// The largest cluster in which a death is reported directly to every node. Larger clusters rely on gossip, which
    /// retransmits more often at that size.
    static let maximumDirectReports = 512

    /// Declares a node dead and notifies each member directly. A member that missed the gossip would keep routing
    /// requests to the dead node until its own probe failed.
    private mutating func declareDead(_ target: Member, now: GossipTime) {
        let dead = Dead(node: target.name, incarnation: target.incarnation, from: name)
        receive(dead, now: now)
        guard presentCount <= Self.maximumDirectReports else { return }
        let message = dead.encoded()
        for member in order.map({ self[$0] }) where member.isPresent && member.name != name {
            effects.append(.send([message], to: member.endpoint, hasChecksum: member.understandsChecksum))
        }
    }

    /// Moves a node to the front of the probe order, for example because an application connection to it broke.
    package mutating func doubt(_ name: String, now: GossipTime) {
        guard let slot = slotOfName[name], slot != ownSlot, self[slot].isPresent, probe?.slot != slot,
            !doubted.contains(name), doubted.count < Self.maximumDoubted
        else { return }
        doubted.append(name)
        if probe == nil { nextProbe = min(nextProbe, now) }
        invariant(checkInvariants())
    }

    /// The maximum number of nodes queued for an early probe. Many can fail at once, for example in a power outage.
    static let maximumDoubted = 64

    /// Returns the slot of the next node queued for an early probe that is still a live member.
    mutating func nextDoubted() -> Int? {
        while !doubted.isEmpty {
            let name = doubted.removeFirst()
            if let slot = slotOfName[name], self[slot].isPresent { return slot }
        }
        return nil
    }
}

import StellarInvariants

/// Disseminates membership updates, called news in this module (SWIM section 4.1).
///
/// Updates are piggybacked on pings and acknowledgements, and also sent to a few random nodes in every gossip interval.
extension MembershipMachine {
    mutating func gossip(now: GossipTime, using random: inout some RandomNumberGenerator) {
        guard !hasNoNews else { return }
        let targets = pick(configuration.gossipNodes, using: &random) { member in
            if queue.isEmpty, isLinkMetered(to: member.name) { return false }
            return switch member.state {
            case .alive, .suspect: member.name != name
            // A node may not know that it was declared dead. A node that left knows.
            case .dead: now - member.since <= configuration.gossipToTheDead
            case .left: false
            }
        }
        for slot in targets where !sendNews(to: self[slot]) { return }
    }

    /// - Returns: false if there is no news, or none that fits a datagram.
    @discardableResult
    mutating func sendNews(to member: Member) -> Bool {
        let news = news(
            space: configuration.datagramBytes - codecOverhead - PacketCodec.checksumOverhead - Compound.overhead
        )
        guard !news.isEmpty else { return false }
        effects.append(.send(news, to: member.endpoint, hasChecksum: member.understandsChecksum))
        return true
    }

    /// Sends messages to a member, piggybacking as many queued updates as fit.
    mutating func send(_ messages: [[UInt8]], to member: Member) {
        send(messages, to: member.endpoint, hasChecksum: member.understandsChecksum)
    }

    mutating func send(_ messages: [[UInt8]], to endpoint: GossipEndpoint, hasChecksum: Bool) {
        let own = messages.reduce(0) { $0 + $1.count + Compound.overheadPerPart }
        let space = configuration.datagramBytes - codecOverhead - PacketCodec.checksumOverhead - Compound.overhead - own
        effects.append(.send(messages + news(space: space), to: endpoint, hasChecksum: hasChecksum))
    }

    private mutating func news(space: Int) -> [[UInt8]] {
        guard !hasNoNews else { return [] }
        let limit = max(
            Formulas.retransmitLimit(multiplier: configuration.retransmitMultiplier, nodes: presentCount),
            1
        )
        let overhead = Compound.overheadPerPart
        let (news, finished) = queue.take(overhead: overhead, space: space, transmitLimit: limit)
        if isLeaving, finished.contains(name) { effects.append(.event(.leaveSent)) }
        guard !userQueue.isEmpty else { return news }
        // Membership updates take priority, because user messages depend on an accurate member list.
        let left = space - news.reduce(0) { $0 + $1.count + overhead }
        return news + userQueue.take(overhead: overhead, space: left, transmitLimit: limit).messages
    }

    /// Queues a user message, which is retransmitted as often as a membership update. Receivers do not forward it
    /// unless their application broadcasts it again. It is not gossiped over metered links.
    ///
    /// - Parameter subject: A deduplication key. The message replaces any queued message with the same subject.
    /// - Returns: `false` if the message does not fit in a datagram.
    @discardableResult
    package mutating func broadcast(_ message: [UInt8], about subject: String) -> Bool {
        let bytes = GossipMessage.user(message).encoded()
        let most =
            configuration.datagramBytes - codecOverhead - PacketCodec.checksumOverhead - Compound.overhead
            - Compound.overheadPerPart
        guard bytes.count <= most else { return false }
        if !hasOnlyMeteredLinks { userQueue.insert(bytes, about: subject) }
        invariant(checkInvariants())
        return true
    }
}

extension Member {
    var understandsChecksum: Bool { versions.maximum >= ProtocolVersions.checksum }
}

import StellarCore
import StellarInvariants

/// Failure detection by round-robin probing (SWIM section 3.1).
extension MembershipMachine {
    /// The probe of one node.
    struct Probe: Sendable, Hashable {
        var slot: Int
        var name: String
        var sequence: UInt32
        var sent: GossipTime
        /// The time at which indirect pings are sent.
        var indirect: GossipTime
        /// The deadline after which the probe has failed.
        var end: GossipTime
        var isIndirect = false
        /// The node is pinged on a stream, too.
        var isStreamPinged = false
        var evidence = Evidence()
        /// The node acknowledged the ping on a stream.
        var hasStreamAck = false
        var comparison: Comparison?
    }

    /// A ping sent on behalf of another node.
    struct Relay: Sendable, Hashable {
        var sequence: UInt32
        var requester: GossipEndpoint
        var wantsNack: Bool
        var end: GossipTime
    }

    mutating func startProbe(now: GossipTime, using random: inout some RandomNumberGenerator) {
        nextProbe = now + configuration.probeInterval
        if let slot = nextDoubted() ?? meteredComparisonTarget(now: now, using: &random) {
            return startProbe(of: slot, now: now)
        }
        guard let slot = nextToProbe(now: now, using: &random) else { return }
        if self[slot].distance.isDistant, self[slot].state == .alive, !isComparisonDue(now: now) {
            guard self[slot].turnsToSkip == 0 else {
                self[slot].turnsToSkip -= 1
                return
            }
            self[slot].turnsToSkip = UInt8.random(in: Self.skippedTurns, using: &random)
        }
        startProbe(of: slot, now: now)
    }

    /// A distant member is probed in every fourth round on average, because its link may be metered. The number is random
    /// so that the nodes do not all skip the same rounds.
    private static let skippedTurns: ClosedRange<UInt8> = 1...5

    /// Takes a sample from an acknowledgement, even a late one, unless it came through a helper.
    mutating func measureDistance(_ ack: Acknowledgement, from source: GossipEndpoint, now: GossipTime) {
        guard configuration.measuresDistance else { return }
        guard let answered = probe?.sequence == ack.sequence ? probe : overdueProbe, answered.sequence == ack.sequence,
            let target = slots[answered.slot], target.name == answered.name,
            !answered.isIndirect || target.endpoint.isSame(as: source)
        else { return }
        if answered.isIndirect { overdueProbe = nil }
        slots[answered.slot]?.distance.add(now - answered.sent)
    }

    /// Pings one node.
    mutating func startProbe(of slot: Int, now: GossipTime) {
        nextProbe = now + configuration.probeInterval
        let member = self[slot]
        // Two round trips for the direct ping, and two for a ping through a helper or over TCP.
        let delay = member.distance.delay
        let interval = awareness.scale(configuration.probeInterval) + delay * 4
        let timeout = member.roundTrip?.timeout(limit: configuration.probeTimeout) ?? configuration.probeTimeout
        let comparison = startComparison(now: now)
        var ping = ownPing(to: member.name)
        ping.view = comparison?.view
        probe = Probe(
            slot: slot,
            name: member.name,
            sequence: ping.sequence,
            sent: now,
            indirect: now + min(timeout + delay * 2, interval),
            end: now + interval,
            comparison: comparison
        )
        counters.probes += 1
        var messages = [ping.encoded()]
        if member.state == .suspect {
            // The suspected node gets the suspicion with the ping, so that it can refute (Lifeguard section IV.C,
            // "buddy system").
            messages.append(Suspect(node: member.name, incarnation: member.incarnation, from: name).encoded())
        }
        send(messages, to: member)
    }

    /// Starts probing, now that another node is known. The first probe comes at the next multiple of the interval from
    /// this node's random start, so that nodes that meet at one moment do not all probe at one moment.
    mutating func beginProbing(now: GossipTime) {
        let late = (now - nextProbe).nanoseconds
        guard late > 0 else { return }
        let interval = max(configuration.probeInterval.nanoseconds, 1)
        nextProbe = nextProbe + .nanoseconds(interval * (late / interval + 1))
    }

    private func isProbed(_ member: Member) -> Bool {
        member.isPresent && member.name != name && !isProbedRarely(member)
    }

    private mutating func nextToProbe(
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) -> Int? {
        // At most one round. Dead and left nodes are skipped, and forgotten when a round starts.
        for _ in 0...order.count {
            if probeIndex >= order.count {
                removeExpiredMembers(now: now)
                order.shuffle(using: &random)
                probeIndex = 0
                invariant(checkTables())
            }
            let slot = order[probeIndex]
            probeIndex += 1
            if isProbed(self[slot]) { return slot }
        }
        return nil
    }

    /// Creates a ping with this node as its source.
    ///
    /// - Parameter sequence: The sequence number to reuse, or nil to allocate a new one.
    mutating func ownPing(to node: String, sequence: UInt32? = nil) -> Ping {
        var ping = Ping(sequence: sequence ?? nextSequence(), node: node)
        ping.sourceAddress = own.address
        ping.sourcePort = own.port
        ping.sourceNode = name
        return ping
    }

    mutating func continueProbe(now: GossipTime, using random: inout some RandomNumberGenerator) {
        guard let current = probe else { return }
        if !current.isIndirect, now >= current.indirect { startIndirectProbe(now: now, using: &random) }
        if now >= current.end { concludeProbe(now: now, using: &random) }
    }

    private mutating func startIndirectProbe(now: GossipTime, using random: inout some RandomNumberGenerator) {
        guard var current = probe, let target = slots[current.slot], target.name == current.name else { return }
        current.isIndirect = true
        slots[current.slot]?.roundTrip?.isStale = true
        current.evidence.expectedNacks = requestPings(
            of: target,
            by: configuration.indirectChecks,
            sequence: current.sequence,
            using: &random
        )
        if configuration.streamPings, target.versions.maximum >= ProtocolVersions.streamPing {
            current.isStreamPinged = true
            let ping = ownPing(to: target.name, sequence: current.sequence)
            effects.append(.pingOnStream(ping, to: target.endpoint, deadline: current.end))
        }
        probe = current
        overdueProbe = current
    }

    /// Asks several helpers to ping a member.
    ///
    /// - Returns: The number of helpers that will send a nack if the member does not respond.
    mutating func requestPings(
        of target: Member,
        by count: Int,
        sequence: UInt32,
        using random: inout some RandomNumberGenerator
    ) -> Int {
        let helpers = pick(count, using: &random) { member in
            member.state == .alive && member.name != name && member.name != target.name
        }
        var expectedNacks = 0
        for helper in helpers.map({ self[$0] }) {
            let sendsNack = helper.versions.maximum >= ProtocolVersions.negativeAcknowledgement
            if sendsNack { expectedNacks += 1 }
            requestPing(of: target.name, target.endpoint, by: helper, sequence: sequence, wantsNack: sendsNack)
        }
        return expectedNacks
    }

    /// Asks one helper to ping a node.
    mutating func requestPing(
        of node: String,
        _ endpoint: GossipEndpoint,
        by helper: Member,
        sequence: UInt32,
        wantsNack: Bool
    ) {
        var request = IndirectPing(
            sequence: sequence,
            target: endpoint.address,
            port: endpoint.port,
            node: node,
            wantsNack: wantsNack
        )
        request.sourceAddress = own.address
        request.sourcePort = own.port
        request.sourceNode = name
        send([request.encoded()], to: helper)
    }

    private mutating func concludeProbe(now: GossipTime, using random: inout some RandomNumberGenerator) {
        guard let current = probe else { return }
        probe = nil
        guard let target = slots[current.slot], target.name == current.name else { return }
        if current.hasStreamAck {
            awareness.apply(-1)
            effects.append(.event(.datagramsLost(target)))
            return
        }
        counters.failedProbes += 1
        // If the uplink has failed, the other distant members are unreachable too.
        if target.distance.isDistant { for slot in order { slots[slot]?.turnsToSkip = 0 } }
        let (evidence, isHealthy) = (current.evidence, awareness.score == 0)
        // Missing nacks point to a problem with this node's network, not the target's.
        awareness.apply(evidence.expectedNacks > 0 ? evidence.expectedNacks - evidence.nacks : 1)
        receive(Suspect(node: target.name, incarnation: target.incarnation, from: name), now: now)
        if isHealthy, isLikelyGone(current) { startInquiry(of: current, now: now, using: &random) }
    }

    /// Receives the acknowledgement of a ping on a stream.
    package mutating func streamAnswered(sequence: UInt32) {
        if probe?.sequence == sequence { probe?.hasStreamAck = true }
        if inquiry?.sequence == sequence { inquiry = nil }
        if let name = candidateNames[sequence] { candidates[name]?.hasStreamAck = true }
        invariant(checkInvariants())
    }

    // MARK: Incoming pings and acknowledgements

    mutating func acknowledge(_ ping: Ping, from source: GossipEndpoint, now: GossipTime) {
        guard ping.node.isEmpty || ping.node == name else {
            counters.misdirectedPings += 1
            return
        }
        let back = Self.replyTo(ping.sourceAddress, ping.sourcePort, source)
        var ack = Acknowledgement(sequence: ping.sequence)
        if let view = ping.view, isSameView(view, now: now) { ack.view = view }
        send([ack.encoded()], to: back, hasChecksum: false)
    }

    private static func replyTo(_ address: WireAddress, _ port: UInt16, _ source: GossipEndpoint) -> GossipEndpoint {
        address.isEmpty || port == 0 ? source : GossipEndpoint(address: address, port: port)
    }

    /// The timeout for a relayed ping. The nack must arrive before the requester's probe ends.
    var relayTimeout: Duration {
        min(configuration.probeTimeout, (configuration.probeInterval - configuration.probeTimeout) * 3 / 5)
    }

    mutating func relay(_ request: IndirectPing, from source: GossipEndpoint, now: GossipTime) {
        guard !request.target.isEmpty, request.port > 0, relays.count < Self.maximumRelays else {
            counters.refusedRelays += 1
            return
        }
        let ping = ownPing(to: request.node)
        let delay = member(named: request.node)?.distance.delay ?? .zero
        let end = now + (relayTimeout + delay)
        relays[ping.sequence] = Relay(
            sequence: request.sequence,
            requester: Self.replyTo(request.sourceAddress, request.sourcePort, source),
            wantsNack: request.wantsNack,
            end: end
        )
        let previous = relayOrder.lastIndex { (relays[$0]?.end ?? end) <= end }
        relayOrder.insert(ping.sequence, at: (previous ?? -1) + 1)
        let target = GossipEndpoint(address: request.target, port: request.port)
        send([ping.encoded()], to: target, hasChecksum: false)
    }

    mutating func receive(
        _ ack: Acknowledgement,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) {
        if let current = probe, current.sequence == ack.sequence {
            probe = nil
            awareness.apply(-1)
            // A helper's acknowledgement has no checksum, which is not worth a push/pull on a metered link.
            if let comparison = current.comparison, !current.isIndirect || !isLinkMetered(to: current.name) {
                finish(comparison, with: current.name, theirView: ack.view)
            }
            if !current.isIndirect, slots[current.slot]?.name == current.name {
                slots[current.slot]?.measured(now - current.sent)
            }
        } else if let relay = relays.removeValue(forKey: ack.sequence) {
            if let index = relayOrder.firstIndex(of: ack.sequence) { relayOrder.remove(at: index) }
            send([Acknowledgement(sequence: relay.sequence).encoded()], to: relay.requester, hasChecksum: false)
        } else if inquiry?.sequence == ack.sequence {
            inquiry = nil
        } else if !receiveContestAck(ack.sequence), !receiveCandidateAck(ack.sequence, now: now, using: &random) {
            counters.unexpectedAnswers += 1
        }
    }

    mutating func receive(_ nack: NegativeAcknowledgement, now: GossipTime) {
        if let evidence = probe?.evidence, probe?.sequence == nack.sequence, evidence.nacks < evidence.expectedNacks {
            probe?.evidence.nacks += 1
            concludeIfRefused(now: now)
        } else if let evidence = inquiry?.evidence, inquiry?.sequence == nack.sequence,
            evidence.nacks < evidence.expectedNacks
        {
            inquiry?.evidence.nacks += 1
        } else {
            counters.unexpectedAnswers += 1
        }
    }

    mutating func endRelays(now: GossipTime) {
        var ended = 0
        for sequence in relayOrder {
            guard let relay = relays[sequence], now >= relay.end else { break }
            relays[sequence] = nil
            ended += 1
            if relay.wantsNack {
                let nack = NegativeAcknowledgement(sequence: relay.sequence)
                send([nack.encoded()], to: relay.requester, hasChecksum: false)
            }
        }
        relayOrder.removeFirst(ended)
    }
}

import StellarInvariants

/// A state machine that tracks cluster membership and detects failures, compatible with memberlist's protocol.
///
/// It implements SWIM (Das, Gupta, Motivala: "SWIM: scalable weakly-consistent infection-style process group membership
/// protocol", 2002) with the Lifeguard extensions (Dadgar, Phillips, Currey: "Lifeguard: local health awareness for
/// more accurate failure detection", 2017).
///
/// ## Design
/// The machine is a value type and performs no I/O. The caller supplies messages, the current time and randomness, and
/// runs the effects from ``takeEffects()`` in order. Call ``advance(now:using:)`` at ``deadline``. A late call is
/// harmless, and a very late call is treated as a resume from suspend.
///
/// All input is untrusted. Invalid messages are dropped and recorded in ``counters``, and every collection has a size
/// limit.
///
/// The protocol is implemented in extensions: `+Candidates` (new nodes), `+Probing` and `+Inquiry` (failure detection),
/// `+Claims` (alive, suspect and dead messages), `+Gossip` (dissemination), `+PushPull` (state exchange), `+Contests`
/// (name conflicts), `+Sleep` (suspend and resume), `+Metering` (metered links) and `+Invariants`.
package struct MembershipMachine: Sendable {
    /// The maximum number of members. It bounds memory use under attack and keeps the member list within one message.
    package static let maximumMembers = 8192
    /// The maximum number of concurrent pings relayed for other nodes.
    static let maximumRelays = 1024
    /// The maximum number of members at one address and port. A renamed node has two names until the old one is dead.
    static let maximumNamesPerEndpoint = 2
    /// The maximum number of members at one IP address, which allows for NAT. Each fake member that an attacker
    /// responds for would delay the detection of real failures.
    static let maximumMembersPerHost = 64
    /// The maximum number of members on the loopback address, where tests run hundreds of nodes.
    static let maximumLoopbackMembers = 512
    /// The maximum number of name conflicts checked concurrently. Each costs two packets.
    static let maximumContests = 256

    package let name: String
    package let configuration: GossipTiming
    /// Bytes that the codec adds to a datagram of several messages.
    let codecOverhead: Int

    package internal(set) var counters = GossipCounters()
    /// An optional filter for new nodes, addresses and metadata (memberlist's `AliveDelegate`). A rejected alive
    /// message is neither applied nor forwarded. If nil, all messages are accepted.
    package var accepts: (@Sendable (Alive) -> Bool)?

    /// The nodes that pay for their traffic, which may include this one.
    package var meteredNodes: Set<String> = []

    /// The members by slot. A member keeps its slot until it is forgotten; nil is a free slot.
    var slots: [Member?] = []
    var freeSlots: [Int] = []
    var slotOfName: [String: Int] = [:]
    /// The slots in the order of probing, shuffled at the end of each round (SWIM section 4.3).
    var order: [Int] = []
    var probeIndex = 0
    /// The local node's slot.
    var ownSlot = 0
    /// How many members are alive or suspected, including this node.
    package internal(set) var presentCount = 0

    var awareness: Awareness
    var queue: BroadcastQueue
    /// User broadcasts, which fill the datagram space left by membership updates.
    var userQueue: BroadcastQueue
    var sequence: UInt32 = 0
    var probe: Probe?
    /// The last probe whose direct ping timed out. A late acknowledgement still shows how far away the node is.
    var overdueProbe: Probe?
    var inquiry: Inquiry?
    /// Members to be probed first, see ``doubt(_:now:)``.
    var doubted: [String] = []
    var relays: [UInt32: Relay] = [:]
    /// The relays in the order of their time-outs.
    var relayOrder: [UInt32] = []
    /// Members whose name another address claims, by slot; both addresses are being pinged.
    var contested: [Int: Contest] = [:]
    /// Announced nodes that have not responded yet, by name.
    var candidates: [String: Candidate] = [:]
    /// Candidate names by ping sequence number.
    var candidateNames: [UInt32: String] = [:]
    /// Candidate sequence numbers, ordered by the time of the next attempt.
    var candidateOrder: [UInt32] = []

    var nextProbe: GossipTime
    var nextGossip: GossipTime
    var nextPushPull: GossipTime
    /// How many early push/pulls are still to come, before the interval of the formula applies.
    var earlyPushPullsLeft = 0
    /// Whether the next push/pull is a periodic one for which no probe has compared member lists yet.
    var needsComparison = false
    /// The node whose member list differed in the last comparison. The next push/pull goes to it.
    var pushPullPartner: String?
    /// When this node last compared its member list for another node.
    var lastComparison: GossipTime?
    /// A lower bound on the earliest suspicion deadline.
    var nextSuspicion: GossipTime?

    package internal(set) var isLeaving = false
    var effects: [GossipEffect] = []

    /// Creates a machine whose only member is the local node.
    ///
    /// - Parameters:
    ///   - endpoint: The advertised endpoint.
    ///   - codecOverhead: The value of ``PacketCodec/overhead``, in bytes.
    ///   - incarnation: The initial incarnation. The node raises it if peers remember a higher one from before a
    ///     restart.
    package init(
        name: String,
        endpoint: GossipEndpoint,
        metadata: [UInt8] = [],
        versions: ProtocolVersions = .ours,
        configuration: GossipTiming = .lan,
        codecOverhead: Int = 0,
        incarnation: UInt32 = 1,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) {
        self.name = name
        self.configuration = configuration
        self.codecOverhead = codecOverhead
        awareness = Awareness(maximum: configuration.awarenessMaximum)
        queue = BroadcastQueue(limit: configuration.queueBytes)
        userQueue = BroadcastQueue(limit: configuration.userQueueBytes)
        // Stagger the timers, so that nodes that start together do not send together.
        func stagger(_ interval: Duration) -> GossipTime {
            now + .nanoseconds(Int64.random(in: 0...max(interval.nanoseconds, 0), using: &random))
        }
        nextProbe = stagger(configuration.probeInterval)
        nextGossip = stagger(configuration.gossipInterval)
        nextPushPull = stagger(configuration.pushPullInterval)
        let member = Member(
            name: name,
            address: endpoint.address,
            port: endpoint.port,
            metadata: Array(metadata.prefix(WireLimits.metadata)),
            versions: versions,
            incarnation: incarnation,
            state: .alive,
            since: now
        )
        slots.append(member)
        slotOfName[name] = 0
        order.append(0)
        presentCount = 1
        announce(member)
    }

    /// The local node.
    package var own: Member { self[ownSlot] }

    /// All known nodes, including this one, sorted by name.
    package var members: [Member] { slots.compactMap { $0 }.sorted { $0.name < $1.name } }

    /// Whether a member in any state is on the host with this address.
    func hasMember(at address: WireAddress) -> Bool { slots.contains { $0?.address.isSameHost(as: address) == true } }

    package func member(named name: String) -> Member? { slotOfName[name].map { self[$0] } }

    /// Whether an alive or suspected member has this endpoint.
    package func hasPresentMember(at endpoint: GossipEndpoint) -> Bool {
        order.contains { self[$0].isPresent && self[$0].endpoint.isSame(as: endpoint) }
    }

    /// The local health score, from 0 (healthy) to one less than ``GossipTiming/awarenessMaximum``.
    package var awarenessScore: Int { awareness.score }

    /// Removes and returns the effects, in order.
    package mutating func takeEffects() -> [GossipEffect] {
        defer { effects.removeAll(keepingCapacity: true) }
        return effects
    }

    /// The time of the next call to ``advance(now:using:)``. The gossip timer is ignored while there is nothing to send
    /// or no peer to send it to, so that idle nodes wake less often.
    package var deadline: GossipTime {
        hasNoNews || isAlone ? firmDeadline : min(firmDeadline, nextGossip)
    }

    var hasNoNews: Bool { queue.isEmpty && userQueue.isEmpty }

    /// Whether this node knows no other node.
    var isAlone: Bool { order.count == 1 }

    /// ``deadline`` without the gossip interval, which may have passed before there was any news.
    var firmDeadline: GossipTime {
        var earliest = nextPushPull
        if let probe {
            // The next probe waits for this one, however long it takes.
            earliest = min(earliest, probe.isIndirect ? probe.end : probe.indirect)
        } else if !isAlone {
            earliest = min(earliest, nextProbe)
        }
        if let inquiry { earliest = min(earliest, inquiry.middle ?? inquiry.end) }
        if let nextSuspicion { earliest = min(earliest, nextSuspicion) }
        if let first = relayOrder.first, let relay = relays[first] { earliest = min(earliest, relay.end) }
        for contest in contested.values { earliest = min(earliest, contest.end) }
        if let nextCandidate { earliest = min(earliest, nextCandidate) }
        return earliest
    }

    /// Runs the timers that are due.
    package mutating func advance(now: GossipTime, using random: inout some RandomNumberGenerator) {
        defer { invariant(checkInvariants()) }
        noticeSleep(now: now, using: &random)
        endSuspicions(now: now)
        endContests(now: now)
        endRelays(now: now)
        continueCandidates(now: now, using: &random)
        continueInquiry(now: now)
        continueProbe(now: now, using: &random)
        if now >= nextProbe, probe == nil, !isAlone { startProbe(now: now, using: &random) }
        if now >= nextGossip, !hasNoNews {
            nextGossip = now + configuration.gossipInterval
            gossip(now: now, using: &random)
        }
        if now >= nextPushPull {
            needsComparison = earlyPushPullsLeft == 0
            nextPushPull = now + pushPullDelay(using: &random)
            startPushPull(using: &random)
        }
    }

    /// Receives one message of a datagram.
    ///
    /// - Parameter source: the sender of the datagram.
    package mutating func receive(
        _ message: GossipMessage,
        from source: GossipEndpoint,
        now: GossipTime,
        using random: inout some RandomNumberGenerator
    ) {
        defer { invariant(checkInvariants()) }
        noticeSleep(now: now, using: &random)
        switch message {
        case .ping(let ping):
            acknowledge(ping, from: source, now: now)
            receivePing(of: ping.sourceNode, from: source, now: now, using: &random)
        case .indirectPing(let request): relay(request, from: source, now: now)
        case .acknowledgement(let ack):
            measureDistance(ack, from: source, now: now)
            receive(ack, now: now, using: &random)
        case .negativeAcknowledgement(let nack): receive(nack, now: now)
        case .alive(let claim): receive(claim, now: now, using: &random)
        case .suspect(let claim): receive(claim, now: now)
        case .dead(let claim): receive(claim, now: now)
        case .user(let bytes): effects.append(.deliver(bytes))
        }
    }

    // MARK: Helpers

    subscript(slot: Int) -> Member {
        get {
            guard let member = slots[slot] else {
                invariantFailure("slot \(slot) is free")
                return slots[ownSlot] ?? Member.nobody
            }
            return member
        }
        set { slots[slot] = newValue }
    }

    mutating func nextSequence() -> UInt32 {
        sequence &+= 1
        return sequence
    }

    /// Picks up to `count` matching slots uniformly at random.
    func pick(
        _ count: Int,
        using random: inout some RandomNumberGenerator,
        where condition: (Member) -> Bool
    ) -> [Int] {
        var picked: [Int] = []
        if order.count < 3 * count {
            for slot in order.shuffled(using: &random) where picked.count < count && condition(self[slot]) {
                picked.append(slot)
            }
            return picked
        }
        // Drawing is faster than shuffling thousands. Three draws for each wanted slot suffice if most slots satisfy
        // it.
        for _ in 0..<(3 * order.count) where picked.count < count {
            let slot = order[Int.random(in: order.indices, using: &random)]
            if !picked.contains(slot), condition(self[slot]) { picked.append(slot) }
        }
        return picked
    }
}

extension Member {
    /// A placeholder returned if a bug accesses a free slot, so that release builds do not crash.
    static let nobody = Member(
        name: "",
        address: .none,
        port: 0,
        metadata: [],
        versions: .ours,
        incarnation: 0,
        state: .left,
        since: GossipTime(nanoseconds: 0)
    )
}

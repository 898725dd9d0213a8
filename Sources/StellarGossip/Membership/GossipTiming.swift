import StellarCore

/// Timing and size parameters of the gossip protocol.
///
/// The ``local``, ``lan`` and ``wan`` presets come from memberlist's `config.go`. All nodes in a cluster should use the
/// same values. In the formulas below, `n` is the number of nodes.
///
/// Start from a preset. Durations must be between 10 milliseconds and one hour, and multipliers between 1 and 100.
public struct GossipTiming: Sendable, Hashable {
    // MARK: Probes (SWIM section 3)

    /// The time between probes. Each probe pings the next node in round-robin order.
    ///
    /// A failure is typically noticed within about one interval, regardless of cluster size, and at worst after `(2n -
    /// 1) × probeInterval`. A shorter interval detects failures sooner but costs more traffic: two packets per node per
    /// interval.
    public var probeInterval: Duration
    /// The maximum time to wait for a direct acknowledgement before sending indirect pings.
    ///
    /// Set it above the 99th percentile round-trip time and below `probeInterval`. A shorter timeout causes needless
    /// indirect pings; a longer one leaves them less time to complete.
    public var probeTimeout: Duration
    /// The number of nodes (helpers) asked to ping a node that did not respond to a direct ping.
    ///
    /// With `k` helpers and packet loss `p` in each direction, a live node is suspected with a probability of about `(1
    /// - (1 - p)²) × (1 - (1 - p)⁴)ᵏ`. Each helper adds up to four packets per failed ping.
    package var indirectChecks: Int
    /// Whether a node that does not respond over UDP is also pinged over TCP. Disable this to treat a node that is
    /// reachable only over TCP as dead.
    package var streamPings = true
    /// Whether timeouts and the probe rate follow each member's distance. See ``allowDistantNodes()``.
    var measuresDistance = false

    // MARK: Suspicion (SWIM section 4.2, Lifeguard section IV.B)

    /// Scales the time that a suspected node has to refute the suspicion before it is declared dead.
    ///
    /// The minimum timeout is `suspicionMultiplier × max(1, log10 n) × probeInterval`. It applies once
    /// `suspicionMultiplier - 2` other nodes confirm the suspicion. A higher value tolerates longer pauses but detects
    /// failures later.
    public var suspicionMultiplier: Int
    /// The ratio of the maximum suspicion timeout to the minimum. Set it to 1 for a fixed timeout.
    ///
    /// With `c` of `k` confirmations, the timeout is `max - (max - min) × ln(c + 1) / ln(k + 1)`. This keeps a node
    /// that cannot receive packets from evicting healthy nodes.
    package var suspicionMaximumMultiplier: Int
    /// The maximum factor by which a node slows its probes while it is unhealthy (Lifeguard section IV.A).
    ///
    /// A higher value causes fewer false suspicions, but a slow node detects failures later. Set it to 1 to disable the
    /// feature.
    package var awarenessMaximum: Int

    // MARK: Gossip (SWIM section 4.1)

    /// The time between gossip rounds. An update reaches all nodes in about `log(n) / log(1 + gossipNodes)` rounds. A
    /// shorter interval spreads updates faster, using more and smaller packets.
    public var gossipInterval: Duration
    /// The number of nodes that receive a packet in each gossip round.
    package var gossipNodes: Int
    /// How long a dead node continues to receive gossip, so that it can refute a false report. After that it is removed
    /// from the member list, but ``Rejoin`` keeps trying to reconnect to it.
    package var gossipToTheDead: Duration
    /// Scales retransmissions: each node sends each message `retransmitMultiplier × ⌈log10(n + 1)⌉` times. A higher
    /// value tolerates more packet loss.
    public var retransmitMultiplier: Int

    // MARK: Push/pull

    /// The time between full state exchanges with another node, which repair updates that gossip missed.
    ///
    /// Above 32 nodes, the effective interval is `pushPullInterval × (⌈log2 n - 5⌉ + 1)`, because each exchange costs
    /// more.
    public var pushPullInterval: Duration
    /// The timeout for an inbound or outbound TCP stream, including the connection setup. It must be long enough to
    /// transfer the full state.
    public var streamTimeout: Duration

    // MARK: Limits

    /// The maximum UDP payload in bytes, including all gossip framing. It should fit every path without fragmentation.
    /// The default leaves room for IPv6 and tunnels within a 1500-byte MTU.
    package var datagramBytes = 1400
    /// The maximum size of the membership update queue, in bytes. The default holds about 30,000 messages. When the
    /// queue is full, the most-sent messages are dropped.
    package var queueBytes = 4 << 20
    /// The maximum size of the user broadcast queue, in bytes. At three datagrams every 200 ms, a full queue takes
    /// several seconds to drain. Applications should fetch a larger backlog directly from a peer.
    package var userQueueBytes = 32 << 10

    /// Settings for nodes on a single host: a probe every second, with a timeout of 200 ms.
    public static let local = GossipTiming(
        probeInterval: .seconds(1),
        probeTimeout: .milliseconds(200),
        indirectChecks: 1,
        suspicionMultiplier: 3,
        suspicionMaximumMultiplier: 6,
        awarenessMaximum: 8,
        gossipInterval: .milliseconds(100),
        gossipNodes: 3,
        gossipToTheDead: .seconds(15),
        retransmitMultiplier: 2,
        pushPullInterval: .seconds(15),
        streamTimeout: .seconds(1)
    )

    /// Settings for nodes in one data center: a probe every second, with a timeout of 500 ms.
    public static let lan = GossipTiming(
        probeInterval: .seconds(1),
        probeTimeout: .milliseconds(500),
        indirectChecks: 3,
        suspicionMultiplier: 4,
        suspicionMaximumMultiplier: 6,
        awarenessMaximum: 8,
        gossipInterval: .milliseconds(200),
        gossipNodes: 3,
        gossipToTheDead: .seconds(30),
        retransmitMultiplier: 4,
        pushPullInterval: .seconds(30),
        streamTimeout: .seconds(10)
    )

    /// Settings for nodes connected over a wide-area network: a probe every 5 seconds, with a timeout of 3 seconds.
    public static let wan = GossipTiming(
        probeInterval: .seconds(5),
        probeTimeout: .seconds(3),
        indirectChecks: 3,
        suspicionMultiplier: 6,
        suspicionMaximumMultiplier: 6,
        awarenessMaximum: 8,
        gossipInterval: .milliseconds(500),
        gossipNodes: 4,
        gossipToTheDead: .seconds(60),
        retransmitMultiplier: 4,
        pushPullInterval: .seconds(60),
        streamTimeout: .seconds(30)
    )
}

extension GossipTiming {
    /// The timeout for a ping to a new node or a new address. It allows for a relay between two long links.
    var firstPingTimeout: Duration { measuresDistance ? max(probeTimeout, .milliseconds(700)) : probeTimeout }

    /// Makes timeouts follow each member's round trip, and lengthens those that apply before the first measurement.
    package mutating func allowDistantNodes() {
        measuresDistance = true
        // A push/pull takes three round trips, and each lost packet a second or more.
        streamTimeout = max(streamTimeout, .seconds(5))
    }

    /// Checks the public settings. Smaller values would cause a busy loop, and larger ones could overflow.
    func validate() throws {
        func check<Value>(_ name: String, _ value: Value, in range: ClosedRange<Value>) throws {
            if range.contains(value) { return }
            throw StellarError(
                .invalidArgument,
                "invalid \(name) \(value): it must be between \(range.lowerBound) and \(range.upperBound)"
            )
        }
        let durations = Duration.milliseconds(10)...Duration.seconds(3600)
        try check("probeInterval", probeInterval, in: durations)
        try check("probeTimeout", probeTimeout, in: durations)
        try check("gossipInterval", gossipInterval, in: durations)
        try check("pushPullInterval", pushPullInterval, in: durations)
        try check("streamTimeout", streamTimeout, in: durations)
        try check("suspicionMultiplier", suspicionMultiplier, in: 1...100)
        try check("retransmitMultiplier", retransmitMultiplier, in: 1...100)
        guard probeTimeout < probeInterval else {
            throw StellarError(.invalidArgument, "probeTimeout must be shorter than probeInterval")
        }
    }
}

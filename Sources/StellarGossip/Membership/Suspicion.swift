import StellarInvariants

/// The timer within which a suspected node must refute. Each independent confirmation shortens it (Lifeguard section
/// IV.B).
struct Suspicion: Sendable, Hashable {
    private(set) var start: GossipTime
    /// Confirmations that bring it down to the minimum. 0 if the cluster has too few nodes to confirm it.
    let expected: Int
    let minimum: Duration
    let maximum: Duration
    /// The names of the nodes that suspect it: the first one, and at most ``expected`` more.
    private(set) var accusers: [String]

    init(from: String, start: GossipTime, nodes: Int, configuration: GossipTiming, delay: Duration) {
        let wanted = configuration.suspicionMultiplier - 2
        expected = nodes - 2 < wanted ? 0 : max(wanted, 0)
        minimum = Formulas.suspicionTimeout(
            multiplier: configuration.suspicionMultiplier,
            nodes: nodes,
            interval: configuration.probeInterval + delay * 2
        )
        maximum = minimum * configuration.suspicionMaximumMultiplier
        accusers = [from]
        self.start = start
    }

    private var confirmations: Int { accusers.count - 1 }

    var deadline: GossipTime {
        start
            + Formulas.suspicionDuration(
                confirmations: confirmations,
                expected: expected,
                minimum: minimum,
                maximum: maximum
            )
    }

    /// Restarts the timer.
    mutating func restart(now: GossipTime) {
        start = now
    }

    /// - Returns: Whether the confirmation is new and should be gossiped. Duplicate and surplus confirmations are
    ///   ignored.
    mutating func confirm(by node: String) -> Bool {
        guard confirmations < expected, !accusers.contains(node) else { return false }
        accusers.append(node)
        // More confirmations than expected would shorten the time below the minimum, in which the node can refute.
        invariant(confirmations <= expected && deadline >= start + minimum, "the suspicion ends too early")
        return true
    }
}

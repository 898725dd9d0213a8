package import SeededRandom

/// The faults and delays of a simulated network.
package struct SimulatedNetwork: Sendable {
    /// The probability that a datagram is lost, in each direction.
    package var loss = 0.0
    /// The probability that a datagram is duplicated.
    package var duplication = 0.0
    /// The shortest delay from one node to another.
    package var latency = Duration.microseconds(200)
    /// The average additional delay, mostly small and sometimes three times as much, so that datagrams overtake each
    /// other.
    package var jitter = Duration.microseconds(300)
    /// The probability that a datagram gets a heavy-tailed delay. These delays follow a Pareto distribution with α = 1:
    /// half are at least doubled, and 1% are multiplied by 100 or more.
    package var tail = 0.0
    /// The upper bound on a heavy-tailed delay.
    package var longestDelay = Duration.seconds(10)
    /// The maximum UDP payload in bytes (the path MTU minus the IP and UDP headers). Larger datagrams are dropped.
    package var maximumDatagram = 1472
    /// The probability that a stream breaks after its first half: the peer has the request, and no response comes back.
    package var streamBreaks = 0.0
    /// The partition that each node belongs to. No traffic passes between partitions. Empty means no partition.
    package var groups: [Int: Int] = [:]
    /// Links that are cut in one direction.
    package var cut: Set<Link> = []
    /// Links on which everything waits until they are open again.
    package var clogged: Set<Link> = []

    /// One direction between two nodes.
    package struct Link: Sendable, Hashable {
        package var from: Int
        package var to: Int

        package init(from: Int, to: Int) {
            self.from = from
            self.to = to
        }
    }

    package init() {}

    /// Whether datagrams pass from one node to the other.
    package func connects(_ from: Int, _ to: Int) -> Bool {
        (groups.isEmpty || groups[from, default: 0] == groups[to, default: 0])
            && (cut.isEmpty || !cut.contains(Link(from: from, to: to)))
    }

    func isClogged(_ from: Int, _ to: Int) -> Bool {
        !clogged.isEmpty && clogged.contains(Link(from: from, to: to))
    }

    /// Returns the number of copies of a datagram that arrive, or 0 if it is lost.
    func copies(from: Int, to: Int, bytes: Int, using random: inout SplitMix64) -> Int {
        guard connects(from, to), bytes <= maximumDatagram, !random.chance(loss) else { return 0 }
        return random.chance(duplication) ? 2 : 1
    }

    /// The delay of one datagram, in nanoseconds.
    func delay(_ random: inout SplitMix64) -> Int64 {
        // Neither logarithm nor power: their last bits differ between machines, and the run would differ, too.
        let uniform = random.fraction()
        let delay = latency.inNanoseconds + Int64(Double(jitter.inNanoseconds) * 3 * uniform * uniform)
        guard random.chance(tail) else { return delay }
        return min(Int64(Double(delay) / max(random.fraction(), 1e-9)), longestDelay.inNanoseconds)
    }
}

extension SplitMix64 {
    /// Returns a uniform random number in `0..<1`.
    package mutating func fraction() -> Double { Double(next() >> 11) * 0x1p-53 }

    /// Returns `true` with the given probability.
    package mutating func chance(_ probability: Double) -> Bool { probability > 0 && fraction() < probability }
}

extension Duration {
    package var inNanoseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds * 1_000_000_000 + attoseconds / 1_000_000_000
    }
}

package import StellarGossip

/// The timing and loss bounds that ``SimulationChecks`` enforces for a cluster of a given size.
package struct SimulationBounds: Sendable {
    package let configuration: GossipTiming
    package let nodes: Int
    /// The highest packet loss, in each direction, at which no live node may be declared dead.
    ///
    /// At 10% loss, a direct ping fails with probability 1 - 0.9² = 19%, and each of three indirect pings with 1 - 0.9⁴
    /// = 34%. All four fail 0.8% of the time, and the TCP ping then gets through. The suspicion timeout covers the
    /// remaining cases: it allows about twenty gossip rounds for the suspicion and its refutation.
    package var loss = 0.1

    package init(configuration: GossipTiming, nodes: Int) {
        self.configuration = configuration
        self.nodes = nodes
    }

    /// A node that is silent for less than this is not declared dead, however many nodes suspect it.
    package var shortestSuspicion: Duration {
        Formulas.suspicionTimeout(
            multiplier: configuration.suspicionMultiplier,
            nodes: nodes,
            interval: configuration.probeInterval
        )
    }

    /// A node that is silent for longer than this from the first suspicion on is declared dead.
    package var longestSuspicion: Duration { shortestSuspicion * configuration.suspicionMaximumMultiplier }

    /// Returns the longest pause that does not count as a disturbance.
    ///
    /// A pause under half a probe interval goes unnoticed, because the TCP ping is just acknowledged late. After a
    /// pause of up to half the minimum suspicion timeout, the node has the other half to refute the suspicion. Each
    /// node receives the refutation `retransmitMultiplier × ⌈log₁₀(n + 1)⌉` times on average, less any loss. With the
    /// `lan` and `wan` multiplier of 4 and little loss, almost no node misses it.
    package func pause(loss: Double) -> Duration {
        configuration.retransmitMultiplier >= 4 && loss <= 0.01
            ? shortestSuspicion / 2 : configuration.probeInterval / 2
    }

    /// The time for an update to reach all nodes: about log₂ n gossip rounds, tripled plus five to allow for loss.
    package var news: Duration { configuration.gossipInterval * (5 + 3 * Self.log2(nodes)) }

    /// The time until a crashed node is first probed.
    ///
    /// A round takes n - 1 probes, and reshuffling can put twice that many between two probes of one node. Large
    /// clusters are much faster: the chance that no node probes it within 20 intervals is e⁻²⁰. The bound is doubled
    /// because unhealthy nodes probe more slowly.
    package var firstProbe: Duration { configuration.probeInterval * (2 * min(2 * nodes, 20)) }

    /// The time from a crash until all nodes have detected it.
    package var noticed: Duration {
        firstProbe + configuration.probeInterval * 2 + longestSuspicion + news
    }

    /// The time from the end of all faults until all views agree. It allows for suspicions to expire, updates to
    /// spread, and two push/pulls to repair anything missed.
    package var convergence: Duration {
        noticed + Formulas.pushPullInterval(configuration.pushPullInterval, nodes: nodes) * 2 + reunion
    }

    /// The time for two sides of a partition to reconnect: one attempt that times out, plus the longest retry delay.
    package var reunion: Duration { configuration.streamTimeout + RejoinConfiguration().longestDelay }

    static func log2(_ count: Int) -> Int { count <= 1 ? 0 : Int.bitWidth - (count - 1).leadingZeroBitCount }
}

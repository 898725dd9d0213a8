import StellarCore
import StellarState
import StellarSystem

/// Tracks how long each node has been down or up, as seen since this daemon started.
struct NodeAbsences: Sendable {
    typealias Instant = ContinuousClock.Instant

    /// How long after daemon startup a node that has not been seen yet starts to count as down. After a power failure, some
    /// machines take minutes longer to boot than others.
    static let startGrace = Duration.seconds(300)
    /// How much of a node's silence counts when it goes down. Gossip takes longer to notice only if this node was cut off too.
    private static let detectionLimit: Duration = .seconds(10)

    private struct Period: Sendable {
        var isUnavailable: Bool
        var since: Instant
    }

    private let start: Instant
    private var periods: [String: Period] = [:]

    init(now: Instant) {
        start = now
    }

    /// Records which of `nodes` have gone down or come back up since the last call.
    ///
    /// - Parameter troubled: nodes that are up but cannot run containers.
    mutating func update(_ nodes: [NodeView], troubled: Set<String>, now: Instant) {
        for node in nodes {
            let isUnavailable = !node.isAvailable || troubled.contains(node.id)
            guard periods[node.id]?.isUnavailable != isUnavailable else { continue }
            let isUnseen = isUnavailable && periods[node.id] == nil && node.status == .unknown
            let silence: Duration = periods[node.id] == nil ? node.lastSeen : min(node.lastSeen, Self.detectionLimit)
            periods[node.id] = Period(
                isUnavailable: isUnavailable,
                since: isUnseen ? start + Self.startGrace : isUnavailable ? now - silence : now
            )
        }
        if periods.count > nodes.count {
            let known = Set(nodes.map(\.id))
            periods = periods.filter { known.contains($0.key) }
        }
    }

    /// Counts every absence from `now`. While this node's own link is down, the silence of the others says nothing about them.
    mutating func restart(now: Instant) {
        for (node, period) in periods where period.isUnavailable { periods[node]?.since = max(period.since, now) }
    }

    /// How long a node has been down; nil if it is up.
    func absence(of node: String, now: Instant) -> Duration? {
        periods[node].flatMap { $0.isUnavailable ? now - $0.since : nil }
    }

    /// How long a node has been up without interruption.
    func presence(of node: String, now: Instant) -> Duration {
        periods[node].map { $0.isUnavailable ? .zero : now - $0.since } ?? .zero
    }
}

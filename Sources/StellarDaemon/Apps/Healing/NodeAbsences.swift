import StellarCore
import StellarState
import StellarSystem

/// How long nodes have been away, or back, as one node saw it since its daemon started.
struct NodeAbsences: Sendable {
    typealias Instant = ContinuousClock.Instant

    /// After a power failure, machines come back one after the other, some after minutes. So a node that this daemon has never seen
    /// counts as away from this time after the start on.
    static let startGrace = Duration.seconds(300)

    private struct Stay: Sendable {
        var isUnavailable: Bool
        var since: Instant
    }

    private let start: Instant
    private var stays: [String: Stay] = [:]

    init(now: Instant) {
        start = now
    }

    /// - Parameter troubled: Nodes that are there and cannot run containers.
    mutating func update(_ nodes: [NodeView], troubled: Set<String>, now: Instant) {
        for node in nodes {
            let isUnavailable = !node.isAvailable || troubled.contains(node.id)
            guard stays[node.id]?.isUnavailable != isUnavailable else { continue }
            let isUnseen = isUnavailable && stays[node.id] == nil && node.status == .unknown
            stays[node.id] = Stay(
                isUnavailable: isUnavailable,
                since: isUnseen ? start + Self.startGrace : isUnavailable ? now - node.lastSeen : now
            )
        }
        if stays.count > nodes.count {
            let known = Set(nodes.map(\.id))
            stays = stays.filter { known.contains($0.key) }
        }
    }

    /// nil for a node that is there.
    func absence(of node: String, now: Instant) -> Duration? {
        stays[node].flatMap { $0.isUnavailable ? now - $0.since : nil }
    }

    /// How long a node has been there without a break.
    func presence(of node: String, now: Instant) -> Duration {
        stays[node].map { $0.isUnavailable ? .zero : now - $0.since } ?? .zero
    }
}

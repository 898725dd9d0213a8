package import StellarState

/// Decides when an alert is sent and when it is resolved, so that a restart or a brief fault notifies nobody.
package struct AlertTracker: Sendable {
    /// How long a problem must last before it is sent.
    package static let delay = Duration.seconds(30)
    /// The delay for a problem that normally resolves by itself, such as a replica that is starting.
    static let infoDelay = Duration.seconds(15 * 60)
    /// How long a problem must be gone before it is resolved.
    static let recovery = Duration.seconds(20)

    package struct Changes: Sendable, Equatable {
        var firing: [Alert] = []
        var resolved: [Alert] = []

        package var isEmpty: Bool { firing.isEmpty && resolved.isEmpty }
    }

    private struct Sighting {
        var alert: Alert
        var first: ContinuousClock.Instant
        var last: ContinuousClock.Instant
    }

    /// The alerts that are active, or were active within ``recovery``, keyed by id.
    private var sightings: [String: Sighting] = [:]
    private var current: [String] = []
    private let start: ContinuousClock.Instant
    private var now: ContinuousClock.Instant

    /// - Parameter now: The time at which this node became the sender.
    init(now: ContinuousClock.Instant) {
        start = now
        self.now = now
    }

    package mutating func observe(_ alerts: [Alert], now: ContinuousClock.Instant) {
        self.now = now
        current = alerts.map(\.id)
        for alert in alerts {
            // A replica that was starting and then fails gets the full delay. A crash loop keeps its time when it varies.
            let earlier = sightings[alert.id].flatMap {
                $0.alert.severity == .info && alert.severity != .info ? nil : $0
            }
            sightings[alert.id] = Sighting(alert: alert, first: earlier?.first ?? now, last: now)
        }
        sightings = sightings.filter { now - $0.value.last < Self.recovery }
    }

    /// Returns the changes to send to a receiver, given the unresolved alerts that it was already sent.
    package func changes(since sent: [Alert]) -> Changes {
        let severities = Dictionary(sent.map { ($0.id, $0.severity) }, uniquingKeysWith: max)
        let firing = current.compactMap { sightings[$0] }.filter { sighting in
            let delay =
                sighting.alert.severity == .info && !sighting.alert.isNotice
                ? Self.infoDelay : Self.delay
            return now - sighting.first >= delay
                && severities[sighting.alert.id].map { $0 < sighting.alert.severity } ?? true
        }
        let resolved = now - start < Self.recovery ? [] : sent.filter { !isOngoing($0) }
        return Changes(firing: firing.map(\.alert), resolved: resolved)
    }

    /// Whether the problem is still reported under another alert kind, in which case it is not resolved.
    private func isOngoing(_ alert: Alert) -> Bool {
        let successor: String? =
            switch alert.kind {
            case Alert.nodeDown: "\(Alert.partition)/cluster"
            case Alert.replicasMissing: "\(Alert.crashLoop)/\(alert.subject)"
            case Alert.siteFailing:
                sightings.values.first {
                    $0.alert.app == alert.app && $0.alert.severity == .critical
                        && [Alert.replicasMissing, Alert.crashLoop].contains($0.alert.kind)
                }?.alert.id
            default: nil
            }
        return sightings[alert.id] != nil || successor.map { sightings[$0] != nil } ?? false
    }
}

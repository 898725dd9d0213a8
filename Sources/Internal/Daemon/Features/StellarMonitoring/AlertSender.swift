import StellarCore
import StellarState
import StellarStore
import StellarSystem

/// Sends alerts and heartbeats if this node is the cluster's sender.
///
/// The sender is chosen by hashing the names of the live nodes, so each side of a network partition has one. Sent
/// alerts are recorded in the replicated store, so a new sender neither repeats an alert nor forgets to resolve it.
actor AlertSender {
    static let interval = Duration.seconds(10)
    private static let heartbeatInterval = Duration.seconds(60)

    private let store: any StoreBackend
    private let transport: any AlertTransport
    private let clock: HostClock
    /// nil while another node is the sender.
    private var tracker: AlertTracker?
    private var nextHeartbeats: [String: ContinuousClock.Instant] = [:]
    /// Sent and resolved alerts that are not in the store yet. They must not be sent again while the disk is full.
    private var unsaved: [NestedKey<String>: Alert?] = [:]

    init(store: any StoreBackend, transport: any AlertTransport, clock: HostClock) {
        self.store = store
        self.transport = transport
        self.clock = clock
    }

    /// Whether this node sends the alerts, given the gossip members.
    ///
    /// A node that has left or was removed must stay silent, or it would report all others as down and keep the heartbeat alive.
    static func isSender(among members: [NodeView], store: any StoreBackend) -> Bool {
        guard !store.isRehearsal else { return false }
        let candidates = members.filter { $0.status != .left && !store.contains($0.id, in: Tables.removedNodes) }
        return candidates.ranked(for: "alerts").first?.isSelf == true
    }

    /// Forgets how long each alert has lasted, because this node is not watching them.
    func pause() { tracker = nil }

    /// Sends each receiver the alerts that have fired or resolved since its last notification. The next call retries a
    /// failed delivery.
    func update(_ snapshot: ClusterSnapshot) async throws {
        var tracker = tracker ?? AlertTracker(now: clock.now)
        tracker.observe(snapshot.alerts + snapshot.notices, now: clock.now)
        self.tracker = tracker
        var errors: [String: String?] = [:]
        for row in store.rows(in: Tables.alertReceivers) {
            do {
                try await notify(row.value, named: row.key, tracker: tracker, node: snapshot.node)
                errors[row.key] = .some(nil)
            } catch let error as StellarError {
                // Keep the first error. Its details vary, and each new text would be a write.
                errors[row.key] = store.get(row.key, from: Tables.deliveryErrors) ?? error.message
            }
        }
        if !unsaved.isEmpty { try await store.write(unsaved.map { Tables.sentAlerts.put($0.value, at: $0.key) }) }
        unsaved = [:]
        for (name, error) in errors { try await store.update(name, in: Tables.deliveryErrors, to: error) }
    }

    private func notify(_ receiver: AlertReceiver, named name: String, tracker: AlertTracker, node: String) async throws
    {
        guard receiver.format != .heartbeat else {
            guard nextHeartbeats[name].map({ $0 <= clock.now }) ?? true else { return }
            try await transport.send(receiver.request(for: .init(), from: node))
            // Half an interval early, so that the next check after it is on time.
            nextHeartbeats[name] = clock.now + Self.heartbeatInterval - Self.interval / 2
            return
        }
        var sent = Dictionary(store.rows(in: Tables.sentAlerts, under: name).map { ($0.key, $0.value) }) { $1 }
        for (key, alert) in unsaved where key.parent == name { sent[key] = alert }
        var changes = tracker.changes(since: sent.values.sorted { $0.id < $1.id })
        changes.firing.removeAll { $0.kind == Alert.deliveryFailed && $0.subject == name }
        // A notice is sent once, and needs no all-clear.
        for alert in changes.resolved where alert.isNotice {
            unsaved[NestedKey(name, alert.id)] = .some(nil)
        }
        changes.resolved.removeAll(where: \.isNotice)
        guard !changes.isEmpty else { return }
        try await transport.send(receiver.request(for: changes, from: node))
        for alert in changes.firing { unsaved[NestedKey(name, alert.id)] = alert }
        for alert in changes.resolved { unsaved[NestedKey(name, alert.id)] = .some(nil) }
    }
}

import StellarCore
package import StellarSystem
import Synchronization

/// Leaves an event when a user begins to use a container directly, because a session may never end in a way that is logged.
package final class SessionLog: Sendable {
    /// A forwarded port has a call for each connection, and those must not push other events out of the log.
    private static let repeatInterval = Duration.seconds(60)

    private let events: EventLog
    private let clock: HostClock
    private let recent = Mutex<[String: ContinuousClock.Instant]>([:])

    package init(events: EventLog, clock: HostClock) {
        self.events = events
        self.clock = clock
    }

    /// - Parameter action: In the past tense, and followed by `subject`.
    package func add(_ action: String, _ subject: String, method: String, by requester: Requester) {
        let user = requester.name.isEmpty ? "root" : requester.name
        let text = "\(action) \(subject) (by \(user))"
        let isNew = recent.withLock { [now = clock.now] recent in
            recent = recent.filter { now - $0.value < Self.repeatInterval }
            defer { recent[text] = recent[text] ?? now }
            return recent[text] == nil
        }
        if isNew { events.add(.call, of: "cluster", text, fields: ["method": method, "name": subject, "user": user]) }
    }
}

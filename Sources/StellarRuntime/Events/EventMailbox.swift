import StellarSystem

/// A queue of events between the task that reads them from containerd and the task that handles them.
typealias EventMailbox = FeedReader<EventBacklog>

/// The unread events. A reader that falls too far behind gets one ``RuntimeEvent/Kind/resynchronize`` in place of them.
struct EventBacklog: FeedBacklog {
    /// Enough for some hundred containers that exit at once, with two events each; an event takes 100 bytes.
    static let limit = 1024

    private var events: [RuntimeEvent] = []

    mutating func add(_ event: RuntimeEvent) {
        if events.count < Self.limit {
            events.append(event)
        } else {
            events = [RuntimeEvent(id: "", kind: .resynchronize, time: event.time)]
        }
    }

    mutating func take() -> RuntimeEvent? { events.isEmpty ? nil : events.removeFirst() }
}

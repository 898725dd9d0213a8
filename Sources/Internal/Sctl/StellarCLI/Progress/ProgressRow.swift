import StellarAPI
import StellarCore

/// The progress of one version of a replica, or of a service's dependencies and steps.
struct ProgressRow: Equatable {
    /// In the order in which rows give way on a short terminal.
    enum Condition: Comparable { case removed, done, busy, failed }

    let name: String
    private(set) var version: ReplicaVersion?
    private(set) var node = ""
    private(set) var state: ReplicaState?
    private(set) var message = ""
    /// Why it failed. This outlasts its removal by a rollback.
    private var failure: String?
    private var restingState: String?
    /// When it was busy, since the start of the command.
    private var start: Duration?
    private var end: Duration?

    init(name: String) { self.name = name }

    var title: String { name + (version.map { " (\($0.rawValue))" } ?? "") }
    var displayState: String {
        state == .stopped ? restingState ?? RestingState.completed.rawValue : state?.rawValue ?? ""
    }
    var reason: String { failure ?? message }
    var isLeaving: Bool { state == .deleting || state == .removed }

    /// Whether the command had to wait for it, unlike for a replica that it left alone.
    var wasBusy: Bool { start != nil }

    var condition: Condition {
        guard failure == nil else { return .failed }
        return switch state {
        case .removed: .removed
        case .stopped: .done
        case .running where message.isEmpty: .done
        default: .busy
        }
    }

    /// Whether nothing was started. Images are pulled for replicas that may never exist.
    var isOnlyPlanned: Bool { failure == nil && (state == .pulling || state == .waiting && message.isEmpty) }

    func elapsed(at now: Duration) -> Duration { start.map { (end ?? now) - $0 } ?? .zero }

    mutating func apply(_ event: ProgressEvent, at now: Duration) {
        if !event.node.isEmpty { node = event.node }
        version = event.version ?? version
        state = ReplicaState(rawValue: event.state)
        restingState = event.restingState
        message = event.message
        if state == .failed { failure = message.nonEmpty ?? failure ?? "" }
        // A replica may exit until its database is up, and then become ready.
        if state == .running || state == .stopped, message.isEmpty { failure = nil }
        if condition != .busy {
            end = end ?? now
        } else if !isOnlyPlanned, start == nil || end != nil {
            start = now
            end = nil
        }
    }

    /// The line for plain output.
    var line: String {
        // Avoid "waiting: waiting for db".
        if node.isEmpty, message.hasPrefix(displayState + " ") { return "\(title): \(message)" }
        return "\(title): \(displayState)" + (node.isEmpty ? "" : " on \(node)")
            + (message.isEmpty ? "" : ": \(message)")
    }
}

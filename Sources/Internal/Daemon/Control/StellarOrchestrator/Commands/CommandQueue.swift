import StellarCore
import StellarPlanning
import StellarState
import StellarSystem
import Synchronization

/// The commands that users are waiting for on this node, in order of arrival. A command can cancel earlier ones.
final class CommandQueue: Sendable {
    /// Identifies a command in the queue.
    struct Ticket: Hashable {
        let app: String
        fileprivate let number: UInt64
    }

    enum Stage {
        case waiting, running
        /// The command has run long enough to be stored as a ``PendingCommand``.
        case slow
        /// The command's turn is over, but it may be driving its rollout.
        case following
    }

    struct Entry {
        let ticket: Ticket
        let request: ChangeRequest
        var stage = Stage.waiting
        fileprivate(set) var cancellationReason: String?
    }

    /// The image lookups, pulls and backups of the running commands, by app.
    let slowSteps = CancellableTasks<String>()
    private let entries = Mutex<[String: [Entry]]>([:])
    private let lastNumber = Atomic<UInt64>(0)

    /// Adds a command. The caller must ``remove(_:)`` it.
    func add(_ request: ChangeRequest) -> Ticket {
        let ticket = Ticket(app: request.command.app, number: lastNumber.wrappingAdd(1, ordering: .relaxed).newValue)
        entries.withLock { $0[ticket.app, default: []].append(Entry(ticket: ticket, request: request)) }
        return ticket
    }

    /// Removes a command, if it is still in the queue.
    func remove(_ ticket: Ticket) {
        entries.withLock { entries in
            entries[ticket.app]?.removeAll { $0.ticket == ticket }
            if entries[ticket.app]?.isEmpty == true { entries[ticket.app] = nil }
        }
    }

    func hasCommand(for app: String) -> Bool { entries.withLock { $0[app] != nil } }

    /// The earlier commands for the same app that hold or wait for its lock, and have not been cancelled.
    func commands(before ticket: Ticket) -> [Entry] {
        entries.withLock { $0[ticket.app] ?? [] }.prefix { $0.ticket != ticket }
            .filter { $0.stage != .following && $0.cancellationReason == nil }
    }

    /// Keeps a waiting command from running, or ends the ``slowSteps`` of a running one. A command that is past those finishes.
    func cancel(_ ticket: Ticket, because reason: String) {
        withEntry(ticket) { entry in
            entry.cancellationReason = reason
            if entry.stage == .running || entry.stage == .slow { slowSteps.end(ticket.app, as: reason) }
        }
    }

    func checkNotCancelled(_ ticket: Ticket) throws {
        let entry = entries.withLock { $0[ticket.app]?.first { $0.ticket == ticket } }
        if let reason = entry?.cancellationReason { throw AppError(.aborted, reason) }
    }

    /// Marks the start of a command's ``slowSteps``. Throws if the command was cancelled.
    func begin(_ ticket: Ticket) throws {
        withEntry(ticket) { $0.stage = .running }
        try checkNotCancelled(ticket)
    }

    func markSlow(_ ticket: Ticket) { withEntry(ticket) { $0.stage = .slow } }

    /// Runs a command's turn, unless it was cancelled. The caller must hold the app's lock.
    func run<Result: Sendable>(_ ticket: Ticket, _ body: () async throws -> Result) async throws -> Result {
        try await slowSteps.during(ticket.app) {
            defer { withEntry(ticket) { $0.stage = .following } }
            try checkNotCancelled(ticket)
            return try await body()
        }
    }

    private func withEntry(_ ticket: Ticket, _ body: (inout Entry) -> Void) {
        entries.withLock { entries in
            guard let index = entries[ticket.app]?.firstIndex(where: { $0.ticket == ticket }) else { return }
            body(&entries[ticket.app, default: []][index])
        }
    }
}

extension CommandQueue.Entry {
    /// Whether a later command cancels this one. Only a delete of the app or a different deploy does.
    func isSuperseded(by later: ChangeRequest, given current: DesiredApp?) -> Bool {
        guard later.expectedVersion == nil else { return false }
        let spec = request.command.spec(given: current)
        if let spec, (try? later.requester.checkAccess(to: spec)) == nil { return false }
        if later.command == .delete(ticket.app) { return request.command.isDeploy || stage != .waiting }
        // A deploy keeps the effect of other commands, such as a stop, so it cancels one only if that holds it up.
        guard later.command.isWholeDeploy, request.command.isDeploy || stage == .slow else { return false }
        return spec?.withoutSecretVersions != later.command.spec(given: current)?.withoutSecretVersions
            || later.backsUp == false && request.backsUp != false
    }
}

package import StellarCore

/// The reason why a replica is not running.
package struct SlotFailure: DaemonError, Sendable, Hashable {
    package var id: ContainerID
    package var code: ErrorCode
    /// One line that says what failed and how to fix it.
    package var reason: String
    /// The container's last lines of output, oldest first.
    package var log: [String] = []
    /// The process did start, so the failure is the app's and not the node's.
    package var hasRun = false
    /// The process's exit status, if known.
    package var exitStatus: UInt32?

    package init(
        id: ContainerID,
        code: ErrorCode,
        reason: String,
        log: [String] = [],
        hasRun: Bool = false,
        exitStatus: UInt32? = nil
    ) {
        self.id = id
        self.code = code
        self.reason = reason
        self.log = log
        self.hasRun = hasRun
        self.exitStatus = exitStatus
    }

    package var message: String { "\(id): \(reason)" }

    /// Combines failures into one error that describes the first by id and lists the others; nil if there are none.
    package static func error(_ failures: [SlotFailure], withLog: Bool) -> Cause? {
        let sorted = failures.sorted { $0.id < $1.id }
        guard let first = sorted.first else { return nil }
        var message = "\(first.id): \(first.reason)"
        if sorted.count > 1 {
            message += "; also not running: \(sorted.dropFirst().map(\.id.description).joined(separator: ", "))"
        }
        if withLog, !first.log.isEmpty { message += FailureText.output + first.log.joined(separator: "\n") }
        return Cause(first.code, message)
    }
}

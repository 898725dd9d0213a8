package import StellarCore
import StellarPlanning

/// The reason why a replica is not running.
package struct SlotFailure: DaemonError, Sendable, Hashable {
    /// The number of log lines that a failed deploy shows.
    package static let logLines = 20

    package var id: ContainerID
    package var code: StellarError.Code
    /// One line that says what failed and how to fix it.
    package var reason: String
    /// The container's last lines of output, oldest first.
    package var log: [String] = []
    /// Whether the replica's process started before the failure, which means that the app is at fault and not the node.
    package var hasRun = false
    /// Whether the replica is only waiting for a volume that is not available, and has no fault of its own.
    package var isWaiting = false
    /// Whether the container could not be inspected, so that a running process may be unaffected.
    package var isInconclusive = false
    /// The process's exit status, if known.
    package var exitStatus: UInt32?

    package init(
        id: ContainerID,
        code: StellarError.Code,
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

    /// Wraps an error that occurred while starting or removing a replica.
    package init(_ id: ContainerID, _ error: any Error) {
        let cause = StellarError(of: error)
        self = error as? SlotFailure ?? SlotFailure(id: id, code: cause.code, reason: cause.message)
    }

    /// This failure, marked as ``isWaiting``.
    package var waiting: SlotFailure {
        var failure = self
        failure.isWaiting = true
        return failure
    }

    package var message: String { "\(id): \(reason)" }

    /// Combines replica failures into one error, which gives the reason for the lowest replica id and names the other
    /// replicas. Returns nil if `failures` is empty.
    ///
    /// - Parameter withLog: whether to append the first replica's last lines of output, on lines of their own.
    package static func error(_ failures: [SlotFailure], withLog: Bool) -> StellarError? {
        let sorted = failures.sorted { $0.id < $1.id }
        guard let first = sorted.first else { return nil }
        var message = "\(first.id): \(first.reason)"
        if sorted.count > 1 {
            message += "; also not running: \(sorted.dropFirst().map(\.id.description).joined(separator: ", "))"
        }
        if withLog, !first.log.isEmpty {
            message += "\n(last output)\n" + first.log.joined(separator: "\n").withoutRemedies
        }
        return StellarError(first.code, message)
    }
}

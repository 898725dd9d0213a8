package import StellarCore
import StellarState

/// The error of a command about an app.
package struct AppError: DaemonError, Hashable {
    /// The state in which a rollout that did not succeed has left the app.
    package enum Outcome: Sendable {
        case rolledBack, paused, waitingForNode, superseded
    }

    package var code: StellarError.Code
    package var message: String
    package var outcome: Outcome?

    package init(_ code: StellarError.Code, _ message: String) {
        self.code = code
        self.message = message
    }
}

extension AppError {
    /// Wraps any error as an `AppError`, with the status code and message that `StellarError(of:)` gives it.
    package init(of error: any Error) {
        let cause = StellarError(of: error)
        self.init(cause.code, cause.message)
        outcome = (error as? AppError)?.outcome
    }

    package init(outcome: Outcome?, _ message: String) {
        self.init(.aborted, message)
        self.outcome = outcome
    }

    package static func notFound(_ name: String) -> AppError {
        AppError(.notFound, name.contains(".") ? "\(name) not found" : "application \(name) not found")
    }

    /// The error for a command that was overridden by `write`, a newer command for the same app.
    ///
    /// - Parameter summary: describes the newer command; nil if this node does not have it yet.
    static func superseded(_ app: String, by write: AppVersion.Write, summary: String?) -> AppError {
        AppError(
            outcome: .superseded,
            "superseded by a newer command\(summary.map { " (\($0))" } ?? "") for \(app) from \(write.origin) at "
                + "\(WallClock.rfc3339(write.time)) (see: sctl why \(app))"
        )
    }

    static func superseded(_ app: String, by write: AppVersion.Write, in cache: AppCache) -> AppError {
        guard cache.versions[app]?.command == write else { return superseded(app, by: write, summary: nil) }
        guard let desired = cache.apps[app] else {
            return AppError(
                outcome: .superseded,
                "app \(app) was deleted during this command, through node \(write.origin)"
            )
        }
        return superseded(app, by: write, summary: desired.commandText)
    }

    static func tooManyConflicts(_ app: String) -> AppError {
        AppError(.aborted, "too many concurrent changes to \(app) from other nodes; try again (see: sctl why \(app))")
    }
}

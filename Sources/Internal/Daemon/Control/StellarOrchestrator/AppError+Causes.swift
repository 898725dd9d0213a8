import StellarCore
package import StellarPlanning
import StellarState

extension AppError {
    /// Wraps any error as an `AppError`, with the status code and message that `StellarError(of:)` gives it.
    package init(of error: any Error) {
        self.init(StellarError(of: error))
        outcome = (error as? AppError)?.outcome
    }

    /// The error for a command that was overridden by `write`, a newer command for the same app.
    ///
    /// - Parameter summary: describes the newer command; nil if this node does not have it yet.
    static func superseded(_ app: String, by write: AppVersion.Write, summary: String?) -> AppError {
        AppError(
            outcome: .superseded,
            "superseded by a newer command\(summary.map { " (\($0))" } ?? "") for \(app) from \(write.origin) at "
                + "\(WallClock.rfc3339(write.time)) (see: \(Remedy("why", app)))"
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
        AppError(
            .aborted,
            "too many concurrent changes to \(app) from other nodes; try again (see: \(Remedy("why", app)))"
        )
    }
}

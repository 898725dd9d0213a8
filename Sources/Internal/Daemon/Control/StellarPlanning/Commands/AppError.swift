package import StellarCore

/// The error of a command about an app.
package struct AppError: DaemonError, Hashable {
    /// The state in which a rollout that did not succeed has left the app.
    package enum Outcome: Sendable {
        case rolledBack, stopped, waitingForNode, superseded
    }

    package var code: StellarError.Code
    package var message: String { didSet { list = nil } }
    private var list: [String]?
    package var problems: [String] { list ?? [message] }
    package var outcome: Outcome?
    /// The daemon's own listeners that have ports which the app publishes.
    package var listeners: Set<ClusterListener> = []

    package var stellarError: StellarError {
        var error: StellarError = StellarError(code, problems: problems)
        error.listeners = listeners
        return error
    }

    package init(_ code: StellarError.Code, _ message: String) {
        self.code = code
        self.message = message
    }
}

extension AppError {
    package init(_ cause: StellarError) {
        self.init(cause.code, cause.message)
        if cause.problems.count > 1 { list = cause.problems }
        listeners = cause.listeners
    }

    package init(outcome: Outcome?, _ message: String) {
        self.init(.aborted, message)
        self.outcome = outcome
    }

    package static func notFound(_ name: String) -> AppError {
        AppError(.notFound, name.contains(".") ? "\(name) not found" : "application \(name) not found")
    }
}

package import StellarCore
import StellarStore

/// An error that can convert itself to a `StellarError`. The daemon conforms error types from modules that StellarState does not
/// import, so that `StellarError(of:)` can handle them.
package protocol StellarErrorConvertible: Error {
    var stellarError: StellarError { get }
}

extension StellarError {
    /// Whether a server could not answer, as opposed to refusing the request.
    package var isOutage: Bool { code == .unavailable || code == .deadlineExceeded }

    /// Converts any error to a status code and a message.
    package init(of error: any Error) {
        switch error {
        case let error as StellarError: self = error
        case let error as any DaemonError: self.init(error.code, problems: error.problems)
        case let error as any StellarErrorConvertible: self = error.stellarError
        case let error as AppFileErrors: self.init(.invalidArgument, error.description)
        case let error as PlacementErrors: self.init(.failedPrecondition, error.description)
        case let error as StorageError:
            self.init(error.code == .full ? .resourceExhausted : .internalError, "storage: \(error.message)")
        case let error as StoreError: self.init(Self.code(error), error.description)
        case let error as StorePeerError: self.init(Self.code(error.code), error.message)
        case is CancellationError: self.init(.cancelled, "cancelled")
        default: self.init(.unknown, "\(error)")
        }
    }

    private static func code(_ error: StoreError) -> StellarError.Code {
        switch error {
        case .full: .resourceExhausted
        case .stopping: .unavailable
        case .bucket, .key, .value, .clock: .invalidArgument
        }
    }

    private static func code(_ code: StorePeerError.Code) -> StellarError.Code {
        switch code {
        case .notFound: .notFound
        case .unavailable: .unavailable
        case .timedOut: .deadlineExceeded
        }
    }
}

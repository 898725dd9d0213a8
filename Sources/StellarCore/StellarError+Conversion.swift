/// An error that can convert itself to a ``StellarError``.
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
        case let error as any StellarErrorConvertible: self = error.stellarError
        case let error as AppFileErrors: self.init(.invalidArgument, error.description)
        case let error as PlacementErrors: self.init(.failedPrecondition, error.description)
        case is CancellationError: self.init(.cancelled, "cancelled")
        default: self.init(.unknown, "\(error)")
        }
    }
}

package import StellarCore
package import StellarStore

extension StorageError: StellarErrorConvertible {
    package var stellarError: StellarError {
        StellarError(code == .full ? .resourceExhausted : .internalError, "storage: \(message)")
    }
}

extension StoreError: StellarErrorConvertible {
    package var stellarError: StellarError {
        switch self {
        case .full: StellarError(.resourceExhausted, description)
        case .stopping: StellarError(.unavailable, description)
        case .bucket, .key, .value, .clock: StellarError(.invalidArgument, description)
        }
    }
}

extension StorePeerError: StellarErrorConvertible {
    package var stellarError: StellarError {
        switch code {
        case .notFound: StellarError(.notFound, message)
        case .unavailable: StellarError(.unavailable, message)
        case .timedOut: StellarError(.deadlineExceeded, message)
        }
    }
}

import StellarAPI
package import StellarCore
import StellarRPC
import StellarState

extension RPCError {
    /// Converts any daemon error to a gRPC status.
    package init(of error: any Error) {
        if let error = error as? RPCError {
            self = error
        } else if let errors = error as? AppFileErrors {
            self.init(errors)
        } else {
            let cause = StellarError(of: error)
            self.init(RPCCode(rawValue: cause.code.rawValue), cause.message)
        }
    }
}

extension RPCError: StellarErrorConvertible {
    package var stellarError: StellarError {
        StellarError(StellarError.Code(rawValue: code.rawValue) ?? .unknown, message)
    }
}

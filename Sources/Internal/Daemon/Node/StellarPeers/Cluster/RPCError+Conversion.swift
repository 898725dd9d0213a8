import StellarAPI
import StellarCore
import StellarRPC

extension RPCError {
    /// Converts any daemon error to a gRPC status.
    package init(of error: any Error) {
        if let error = error as? RPCError {
            self = error
        } else if let errors = error as? AppFileErrors {
            self.init(errors)
        } else {
            self.init(cause: StellarError(of: error))
        }
    }
}

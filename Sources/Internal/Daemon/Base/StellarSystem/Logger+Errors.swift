package import Logging
import StellarCore

extension Logger {
    /// Logs a warning that has the message of `error` as its `reason`.
    package func warning(_ message: Message, cause error: any Error, metadata: Metadata = [:]) {
        warning(message, metadata: metadata.merging(["reason": "\(StellarError(of: error).message)"]) { $1 })
    }
}

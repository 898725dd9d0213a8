package import StellarCore

/// An error that has details beyond the code and message of a `StellarError`.
package protocol DaemonError: StellarErrorConvertible, CustomStringConvertible {
    var code: StellarError.Code { get }
    /// One line for the user: what failed, why, and how to fix it.
    var message: String { get }
    /// The problems that the message describes.
    var problems: [String] { get }
}

extension DaemonError {
    package var description: String { message }
    package var problems: [String] { [message] }
    package var stellarError: StellarError { StellarError(code, problems: problems) }
}

extension StellarError: DaemonError {}

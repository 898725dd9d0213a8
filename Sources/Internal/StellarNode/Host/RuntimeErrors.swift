import StellarCore
import StellarRPC
import StellarRuntime
package import StellarState

extension RPCError: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(StellarError.Code(rawValue: code.rawValue) ?? .unknown, message) }
}

extension ConfigurationError: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(.invalidArgument, description) }
}

extension SpecError: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(.failedPrecondition, description) }
}

extension VolumeArchive.Failure: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(.failedPrecondition, description) }
}

package import StellarCore
import StellarRuntime
import StellarState

extension SpecError: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(code, description) }
}

extension VolumeArchive.Failure: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(.failedPrecondition, description) }
}

package import StellarCore
import StellarRuntime
import StellarState

extension VolumeArchive.Failure: StellarErrorConvertible {
    package var stellarError: StellarError { StellarError(.failedPrecondition, description) }
}

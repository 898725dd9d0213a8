import StellarRPC
import StellarRuntime
package import StellarState

extension RPCError: CauseConvertible {
    package var asCause: Cause { Cause(ErrorCode(rawValue: code.rawValue) ?? .unknown, message) }
}

extension ConfigurationError: CauseConvertible {
    package var asCause: Cause { Cause(.invalidArgument, description) }
}

extension SpecError: CauseConvertible {
    package var asCause: Cause { Cause(.failedPrecondition, description) }
}

extension VolumeArchive.Failure: CauseConvertible {
    package var asCause: Cause { Cause(.failedPrecondition, description) }
}

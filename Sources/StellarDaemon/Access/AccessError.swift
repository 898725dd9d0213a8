import StellarState

/// An error in an access control operation.
struct AccessError: DomainError {
    var code: ErrorCode
    var message: String
}

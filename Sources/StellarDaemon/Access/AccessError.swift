import StellarState

/// Why something about access to the cluster cannot be done.
struct AccessError: DomainError {
    var code: ErrorCode
    var message: String
}

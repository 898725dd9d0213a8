import StellarState

/// An error from looking up a node's subnet or changing routes.
struct SubnetError: DomainError {
    var code: ErrorCode
    var message: String
}

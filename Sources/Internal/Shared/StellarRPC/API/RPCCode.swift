/// A gRPC status code, as defined in gRPC's `doc/statuscodes.md`. Unrecognized values are preserved.
public struct RPCCode: Sendable, Hashable, RawRepresentable {
    public let rawValue: Int

    public init(rawValue: Int) {
        self.rawValue = rawValue
    }

    public static let ok = RPCCode(rawValue: 0)
    /// The caller cancelled the call.
    public static let cancelled = RPCCode(rawValue: 1)
    public static let unknown = RPCCode(rawValue: 2)
    /// The argument is invalid, regardless of the state of the system.
    public static let invalidArgument = RPCCode(rawValue: 3)
    public static let deadlineExceeded = RPCCode(rawValue: 4)
    public static let notFound = RPCCode(rawValue: 5)
    public static let alreadyExists = RPCCode(rawValue: 6)
    public static let permissionDenied = RPCCode(rawValue: 7)
    /// A limit or quota was exceeded.
    public static let resourceExhausted = RPCCode(rawValue: 8)
    /// The system is in the wrong state for the call; a retry fails until the state changes.
    public static let failedPrecondition = RPCCode(rawValue: 9)
    public static let aborted = RPCCode(rawValue: 10)
    public static let outOfRange = RPCCode(rawValue: 11)
    public static let unimplemented = RPCCode(rawValue: 12)
    /// `INTERNAL`; so named because `internal` is a keyword.
    public static let internalError = RPCCode(rawValue: 13)
    /// The peer is unreachable or is shutting down; a retry may succeed.
    public static let unavailable = RPCCode(rawValue: 14)
    public static let dataLoss = RPCCode(rawValue: 15)
    public static let unauthenticated = RPCCode(rawValue: 16)

    private static let names = [
        "OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS",
        "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED",
        "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
    ]
}

extension RPCCode: CustomStringConvertible {
    /// The canonical name, such as `NOT_FOUND`, or `CODE_<n>` for an unrecognized code.
    public var description: String {
        Self.names.indices.contains(rawValue) ? Self.names[rawValue] : "CODE_\(rawValue)"
    }
}

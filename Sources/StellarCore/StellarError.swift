/// The error that Stellar's libraries throw when an operation fails.
///
/// Use ``code`` to decide what to do, and show ``message`` to the user. A cancelled task throws `CancellationError` instead.
public struct StellarError: Error, Sendable, Hashable, Codable, CustomStringConvertible {
    /// The kind of an error. The raw values are gRPC status codes (`doc/statuscodes.md` in gRPC).
    public enum Code: Int, Sendable, Hashable, Codable {
        /// The other side cancelled the operation.
        case cancelled = 1
        /// No other code fits.
        case unknown = 2
        /// An argument is invalid, regardless of the state of the system.
        case invalidArgument = 3
        /// The operation timed out. It may still have taken effect.
        case deadlineExceeded = 4
        /// The object does not exist.
        case notFound = 5
        /// The name, address or port is in use.
        case alreadyExists = 6
        /// The caller lacks a role or a privilege.
        case permissionDenied = 7
        /// A limit was reached, or the disk is full.
        case resourceExhausted = 8
        /// The system is in the wrong state. A retry fails until that changes.
        case failedPrecondition = 9
        /// The operation was rolled back or superseded.
        case aborted = 10
        /// A position is outside the valid range.
        case outOfRange = 11
        /// The other side does not support the operation.
        case unimplemented = 12
        /// A program or system call failed unexpectedly.
        case internalError = 13
        /// The other side is unreachable or shutting down. A retry may succeed.
        case unavailable = 14
        /// Data is corrupt or lost.
        case dataLoss = 15
        /// The credentials are missing or invalid.
        case unauthenticated = 16
    }

    /// The kind of the error.
    public var code: Code
    /// A message for the user that describes the failure and how to fix it.
    public var message: String { didSet { list = nil } }
    private var list: [String]?
    /// The other node that reported the error, if that is known. It is not sent over the network.
    package var remoteNode: String?
    /// The `errno` of the file operation that failed, if that is the cause.
    package var errorNumber: Int32?
    /// How the caller's own connection failed; nil for any other error, such as one that a daemon has reported.
    package var connectionFailure: ConnectionFailure?
    /// The first few fields of an app that a daemon has refused as invalid.
    package var invalidFields: [AppFileError] = []
    /// The daemon's own listeners whose ports a refused app publishes.
    package var listeners: Set<ClusterListener> = []

    /// The details of a failed call are not encoded.
    private enum CodingKeys: String, CodingKey {
        case code, message, list, remoteNode, errorNumber
    }

    /// Creates an error.
    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    /// Creates one error for the failures of independent checks. Its message contains them all.
    package init(_ code: Code, problems: [String]) {
        self.init(code, problems.joined(separator: "\nAlso: "))
        if problems.count > 1 { list = problems }
    }

    /// The problems that the message describes. A refused deploy can have several.
    public var problems: [String] { list ?? [message] }

    /// The commands that the message recommends.
    public var remedies: [Remedy] { Remedy.all(in: message) }

    /// The message.
    public var description: String { message }
}

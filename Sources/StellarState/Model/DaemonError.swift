/// An error with a status code and a message. Each subsystem has its own type, and the API converts it to a gRPC
/// status.
package protocol DaemonError: Error, CustomStringConvertible {
    var code: ErrorCode { get }
    /// One line for the user: what failed, why, and how to fix it.
    var message: String { get }
}

extension DaemonError {
    package var description: String { message }
}

/// A ``DaemonError`` that consists only of a code and a message.
package protocol DomainError: DaemonError, Hashable, Sendable {
    init(code: ErrorCode, message: String)
}

extension DomainError {
    package init(_ code: ErrorCode, _ message: String) { self.init(code: code, message: message) }
}

/// The kind of an error. The raw values are gRPC status codes (statuscodes.md of gRPC).
package enum ErrorCode: Int, Sendable, Hashable {
    case cancelled = 1
    case unknown = 2
    case invalidArgument = 3
    case deadlineExceeded = 4
    case notFound = 5
    case alreadyExists = 6
    case permissionDenied = 7
    case resourceExhausted = 8
    case failedPrecondition = 9
    case aborted = 10
    case outOfRange = 11
    case unimplemented = 12
    case internalError = 13
    case unavailable = 14
    case dataLoss = 15
    case unauthenticated = 16
}

/// A general-purpose error with a status code and a message. ``init(of:)`` converts any other error to a `Cause`.
package struct Cause: DomainError {
    package var code: ErrorCode
    package var message: String

    package init(code: ErrorCode, message: String) {
        self.code = code
        self.message = message
    }
}

/// An error in setting up or using the node's network.
///
/// The message names the object and what to do about it; users see it unchanged. The codes have the names of gRPC's status
/// codes, which the API returns.
package struct NetworkError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The kind of failure.
    package struct Code: Sendable, Hashable, CustomStringConvertible {
        /// gRPC's name of the status code, in lower camel case.
        package let description: String

        private init(_ description: String) {
            self.description = description
        }

        package static let invalidArgument = Code("invalidArgument")
        package static let notFound = Code("notFound")
        package static let alreadyExists = Code("alreadyExists")
        package static let permissionDenied = Code("permissionDenied")
        package static let failedPrecondition = Code("failedPrecondition")
        package static let resourceExhausted = Code("resourceExhausted")
        package static let deadlineExceeded = Code("deadlineExceeded")
        package static let unavailable = Code("unavailable")
        package static let internalError = Code("internalError")
    }

    package var code: Code
    package var message: String

    package init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    package var description: String {
        message
    }
}

import StellarCore
package import SwiftProtobuf

/// Removes everything from a response that is about the apps that a limited login does not cover.
package struct ResponseFilter: Sendable {
    private let filter: @Sendable (any Message, AccessIdentity) -> (any Message)?

    init<Response: Message>(_ limit: @escaping @Sendable (inout Response, AccessIdentity) -> Void) {
        filter = { (message: any Message, login: AccessIdentity) -> (any Message)? in
            guard var response = message as? Response else { return nil }
            limit(&response, login)
            return response
        }
    }

    /// - Throws: `StellarError` if the filter is for another type of response.
    package func visiblePart<Response: Message>(of response: Response, to login: AccessIdentity) throws -> Response {
        guard let part = filter(response, login) as? Response else {
            throw StellarError(.internalError, "cannot limit \(Response.protoMessageName) to the apps of this login")
        }
        return part
    }
}

extension [String] {
    /// Replaces problems or warnings with their number, because their text can quote any app.
    package mutating func hideDetails() {
        if !isEmpty { self = ["\(count) not shown, because this login is limited to some apps"] }
    }
}

import StellarAPI
import StellarCore
import StellarRPC

/// The response to a ``GatewayRequest``.
struct GatewayResponse: Sendable {
    /// Sends one server-sent event with a JSON value (HTML Living Standard, section 9.2).
    typealias Send = @Sendable (_ event: String, _ data: JSONNode) async throws -> Void

    enum Body: Sendable {
        case text(String, type: String)
        /// An error before the first event becomes the status of the response. A later one becomes an `error` event.
        case events(@Sendable (@escaping Send) async throws -> Void)
    }

    var status = 200
    var body: Body

    static func json(_ value: some JSONValue) -> GatewayResponse {
        GatewayResponse(body: .text(JSONNode(value.json).text(indent: 2) + "\n", type: "application/json"))
    }

    static func plain(_ text: String, status: Int) -> GatewayResponse {
        GatewayResponse(status: status, body: .text(text + "\n", type: "text/plain; charset=utf-8"))
    }

    static func events(_ produce: @escaping @Sendable (@escaping Send) async throws -> Void) -> GatewayResponse {
        GatewayResponse(body: .events(produce))
    }

    static func failure(_ error: any Error) -> GatewayResponse {
        let failure = ErrorBody(error)
        var response = json(failure)
        response.status = failure.status
        return response
    }
}

/// The body of an error response.
struct ErrorBody: JSONMessage {
    private let error: RPCError

    init(_ error: any Error) { self.error = error as? RPCError ?? RPCError(.unknown, "\(error)") }

    var members: KeyValuePairs<String, any JSONValue> {
        ["message": error.message, "code": Int64(error.code.rawValue)]
    }

    var status: Int {
        switch error.code {
        case .invalidArgument, .outOfRange: 400
        case .unauthenticated: 401
        case .permissionDenied: 403
        case .notFound: 404
        case .cancelled: 408
        case .alreadyExists, .aborted: 409
        case .failedPrecondition: 412
        case .resourceExhausted: 429
        case .unimplemented: 501
        case .unavailable: 503
        case .deadlineExceeded: 504
        default: 500
        }
    }
}

import StellarAPI
import StellarCore
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf
import Synchronization

/// One operation of the HTTP API. The router and the OpenAPI description both read these.
struct Route: Sendable {
    /// A query parameter of a GET, or a member of the body of a POST.
    struct Parameter: Sendable {
        var name: String
        /// A JSON Schema type: `string`, `integer` (of 32 bits, and not negative) or `boolean`.
        var type = "string"
        var isRequired = false
        var summary: String

        fileprivate func accepts(_ value: String) -> Bool {
            switch type {
            case "integer": UInt32(value) != nil
            case "boolean": Bool(value) != nil
            default: true
            }
        }
    }

    enum Content: Sendable {
        case json(any (JSONValue & SendableMetatype).Type)
        case text
        case events
    }

    var method: String
    /// The URL path, which may contain one variable segment, `{name}`.
    var path: String
    var summary: String
    var parameters: [Parameter] = []
    var content: Content
    var handler: @Sendable (RouteCall) async throws -> GatewayResponse

    /// Creates a route that responds with JSON.
    static func json<Value: JSONValue & SendableMetatype>(
        _ method: String,
        _ path: String,
        summary: String,
        parameters: [Parameter] = [],
        value: @escaping @Sendable (RouteCall) async throws -> Value
    ) -> Route {
        Route(method: method, path: path, summary: summary, parameters: parameters, content: .json(Value.self)) {
            .json(try await value($0))
        }
    }

    /// Creates a route that responds with server-sent events.
    static func events(
        _ path: String,
        summary: String,
        parameters: [Parameter] = [],
        produce: @escaping @Sendable (RouteCall, @escaping GatewayResponse.Send) async throws -> Void
    ) -> Route {
        Route(method: "GET", path: path, summary: summary, parameters: parameters, content: .events) { call in
            .events { try await produce(call, $0) }
        }
    }

    func matches(_ path: String) -> Bool {
        self.path.split(separator: "/").elementsEqual(path.split(separator: "/")) { $0 == $1 || $0 == "{name}" }
    }

    /// The request's parameters and the variable segment of its path.
    ///
    /// - Throws: `RPCError` with `invalidArgument` for a parameter that is unknown, invalid or missing.
    func arguments(of request: GatewayRequest) throws(RPCError) -> [String: String] {
        var values = try request.parameters()
        for (name, value) in values {
            guard let parameter = parameters.first(where: { $0.name == name }) else {
                let known = parameters.isEmpty ? "no parameters" : parameters.map(\.name).joined(separator: ", ")
                throw RPCError(.invalidArgument, "unknown parameter \"\(name)\"; \(path) takes \(known)")
            }
            guard parameter.accepts(value) else {
                let expected = parameter.type == "boolean" ? "true or false" : "a whole number, 0 or more"
                throw RPCError(.invalidArgument, "\(name) must be \(expected)")
            }
        }
        if let missing = parameters.first(where: { $0.isRequired && values[$0.name] == nil }) {
            throw RPCError(.invalidArgument, "\(missing.name) is required")
        }
        for (pattern, segment) in zip(path.split(separator: "/"), request.path.split(separator: "/"))
        where pattern == "{name}" {
            values["name"] = PercentEncoding.decode(String(segment))
        }
        return values
    }
}

/// An authenticated request, through which a route calls gRPC methods as the token's owner.
struct RouteCall: Sendable {
    var arguments: [String: String]
    var token: String
    var owner: AccessIdentity
    var ends: Caller.Ends
    var dispatcher: RPCDispatcher
    var backend: any GatewayBackend
    var gatewayPort: Int

    /// An argument, or an empty string if the request does not have it.
    subscript(name: String) -> String { arguments[name] ?? "" }

    /// Calls a method, and returns its last response.
    @discardableResult
    func call<Response: Message>(
        _ method: RPCMethod,
        _ request: some Message = Google_Protobuf_Empty(),
        returning: Response.Type
    ) async throws -> Response {
        let last = Last<Response>()
        try await stream(method, request) { (response: Response) in last.value.withLock { $0 = response } }
        return last.value.withLock { $0 }
    }

    func stream<Response: Message>(
        _ method: RPCMethod,
        _ request: some Message,
        receive: @escaping @Sendable (Response) async throws -> Void
    ) async throws {
        try await dispatcher.call(method, message: request, as: .bearer(ends, identity: owner.uri), receive: receive)
    }
}

private final class Last<Response: Message>: Sendable {
    let value = Mutex(Response())
}

import StellarAPI
import StellarCore
import StellarRPC
import SwiftProtobuf

/// The OpenAPI 3.1 description of the HTTP API, generated from the routes and the JSON members of their responses.
struct OpenAPI {
    /// The named schemas that the operations refer to.
    private var schemas: [String: JSONNode] = [:]

    static var document: JSONNode {
        var api = OpenAPI()
        let paths = Dictionary(grouping: Route.all, by: \.path).sorted { $0.key < $1.key }.map { path, routes in
            (path, JSONNode.dictionary(routes.map { ($0.method.lowercased(), api.operation($0)) }))
        }
        let bearer = JSONNode(object: ["bearer": ["type": "http", "scheme": "bearer"]])
        return JSONNode(object: [
            "openapi": "3.1.0", "info": ["title": "Stellar", "version": StellarVersion.current],
            "security": [JSONNode(object: ["bearer": [String]()])],
            "components": JSONNode(object: [
                "securitySchemes": bearer,
                "schemas": JSONNode.dictionary(api.schemas.sorted { $0.key < $1.key }.map { ($0, $1) }),
            ]), "paths": JSONNode.dictionary(paths),
        ])
    }

    private mutating func operation(_ route: Route) -> JSONNode {
        let name = Route.Parameter(name: "name", isRequired: true, summary: "")
        let inPath = route.path.contains("{name}") ? [parameter(name, in: "path")] : []
        let inQuery = route.method == "GET" ? route.parameters.map { parameter($0, in: "query") } : []
        let properties = route.parameters.map {
            ($0.name, JSONNode(object: ["type": $0.type, "description": $0.summary]))
        }
        let body = JSONNode(object: [
            "type": "object", "properties": JSONNode.dictionary(properties),
            "required": route.parameters.filter(\.isRequired).map(\.name),
        ])
        let hasBody = route.method == "POST" && !route.parameters.isEmpty
        let success =
            switch route.content {
            case .json(let type): content("application/json", schema(of: type))
            case .text: content("text/plain", schema(of: String.self))
            case .events: content("text/event-stream", schema(of: String.self))
            }
        let failure = content("application/json", schema(of: ErrorBody(RPCError(.unknown, ""))))
        return JSONNode(object: [
            "operationId": route.operationID, "summary": route.summary, "parameters": inPath + inQuery,
            "requestBody": hasBody ? JSONNode(object: ["content": content("application/json", body)]) : nil,
            "responses": JSONNode(object: [
                "200": JSONNode(object: ["description": "Success.", "content": success]),
                "default": JSONNode(object: ["description": "An error, with its gRPC code.", "content": failure]),
            ]),
        ])
    }

    private func parameter(_ parameter: Route.Parameter, in location: String) -> JSONNode {
        JSONNode(object: [
            "name": parameter.name, "in": location, "required": parameter.isRequired,
            "description": parameter.summary, "schema": ["type": parameter.type],
        ])
    }

    private func content(_ mediaType: String, _ schema: JSONNode) -> JSONNode {
        JSONNode.dictionary([(mediaType, JSONNode(object: ["schema": schema]))])
    }

    private mutating func schema(of message: any JSONMessage) -> JSONNode {
        let properties = message.members.map { ($0.key, schema(of: type(of: $0.value))) }
        // Nested types need their parent's name, but not the module's.
        let name = String(reflecting: type(of: message)).split { "<>".contains($0) }
            .flatMap { $0.split(separator: ".").dropFirst() }.joined()
        schemas[name] = JSONNode(object: ["type": "object", "properties": JSONNode.dictionary(properties)])
        return JSONNode(object: ["$ref": "#/components/schemas/\(name)"])
    }

    private mutating func schema(of type: any JSONValue.Type) -> JSONNode {
        switch type {
        case let optional as any OptionalValue.Type: schema(of: optional.wrappedType)
        case let list as any ListValue.Type: JSONNode(object: ["type": "array", "items": schema(of: list.elementType)])
        case is String.Type: JSONNode(object: ["type": "string"])
        case is Google_Protobuf_Timestamp.Type: JSONNode(object: ["type": "string", "format": "date-time"])
        case is Bool.Type: JSONNode(object: ["type": "boolean"])
        case is Double.Type: JSONNode(object: ["type": "number"])
        case is any FixedWidthInteger.Type: JSONNode(object: ["type": "integer"])
        case is Explanation.Type: schema(of: Explanation(of: "", in: nil, lines: []))
        case let gathered as any GatheredValue.Type: schema(of: gathered.empty)
        case is Outcome.Type: schema(of: Outcome(name: "", action: ""))
        case let message as any (Message & JSONMessage).Type: schema(of: message.init())
        default: JSONNode(object: [:])
        }
    }
}

extension Route {
    /// Such as `getApps`, `getAppsByName` or `postAppsRollbackByName`.
    var operationID: String {
        let words = path.split { "/.".contains($0) }.filter { $0 != "v1" && $0 != "{name}" }
        return method.lowercased() + words.map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined()
            + (path.contains("{name}") ? "ByName" : "")
    }
}

private protocol OptionalValue {
    static var wrappedType: any JSONValue.Type { get }
}

private protocol ListValue {
    static var elementType: any JSONValue.Type { get }
}

private protocol GatheredValue {
    static var empty: any JSONMessage { get }
}

extension Gathered: GatheredValue {
    fileprivate static var empty: any JSONMessage { Gathered() }
}

extension Optional: OptionalValue where Wrapped: JSONValue {
    fileprivate static var wrappedType: any JSONValue.Type { Wrapped.self }
}

extension Array: ListValue where Element: JSONValue {
    fileprivate static var elementType: any JSONValue.Type { Element.self }
}

// Converts the model to a JSON document, omitting default values. This is the inverse of AppDecoder.
extension AppFile {
    /// Returns the app as an app file document.
    package static func node(of app: App) -> JSONNode {
        node(of: app, services: app.services.map(node(of:)))
    }

    static func node(of app: App, services: [JSONNode], inactive: [String] = []) -> JSONNode {
        var members = ObjectBuilder()
        members.add("name", .string(app.name))
        members.add("labels", strings: app.labels.list)
        members.add("services", .array(services))
        members.add("inactive_services", strings: inactive)
        members.add("secrets", object: node(of: app.secrets))
        return members.node
    }

    /// Returns the service as it appears in an app file.
    package static func node(of service: Service) -> JSONNode {
        node(of: service, fields: ServiceField.all)
    }

    /// Returns an object with only the given fields of a service.
    static func node(of service: Service, fields: [ServiceField]) -> JSONNode {
        let service = service.withoutDerivedValues
        var members = ObjectBuilder()
        for field in fields { field.row.encode(service, &members) }
        return members.node
    }

    static func node(of limits: [ProcessLimit]) -> JSONNode {
        var members = ObjectBuilder()
        for limit in limits {
            var pair = ObjectBuilder()
            pair.add("soft", value(of: limit.soft))
            pair.add("hard", value(of: limit.hard))
            members.add(limit.name, pair.node.value)
        }
        return members.node
    }

    private static func value(of limit: UInt64) -> JSONNode.Value {
        limit == ProcessLimit.unlimited ? .string("unlimited") : .number("\(limit)")
    }
}

extension NetworkMode {
    var node: JSONNode {
        switch self {
        case .cluster, .disabled: JSONNode(.bool(self == .cluster))
        case .host: JSONNode(.string("host"))
        case .service(let name): JSONNode(.string("service:\(name)"))
        }
    }
}

/// Builds a JSON object, omitting empty lists and objects.
package struct ObjectBuilder {
    private var members: [JSONNode.Member] = []

    package init() {}

    package var node: JSONNode { JSONNode(.object(members)) }

    package mutating func add(_ name: String, _ value: JSONNode.Value) {
        members.append(JSONNode.Member(name, JSONNode(value)))
    }

    package mutating func add(_ name: String, duration: Duration) {
        add(name, .string(GoDuration.format(duration)))
    }

    package mutating func add(_ name: String, strings: [String]) {
        add(name, list: strings.map { JSONNode(.string($0)) })
    }

    package mutating func add(_ name: String, list: [JSONNode]) {
        if !list.isEmpty { add(name, .array(list)) }
    }

    /// Adds a dictionary, sorted by key.
    package mutating func add(_ name: String, map: [String: String]) {
        add(name, object: JSONNode(.map(map)))
    }

    package mutating func add(_ name: String, object: JSONNode) {
        if object.value != .object([]) { add(name, object.value) }
    }
}

extension JSONNode.Value {
    static func strings(_ strings: [String]) -> Self { .array(strings.map { JSONNode(.string($0)) }) }

    /// An object of strings, sorted by key.
    static func map(_ map: [String: String]) -> Self {
        .object(map.sorted { $0.key < $1.key }.map { JSONNode.Member($0.key, JSONNode(.string($0.value))) })
    }
}

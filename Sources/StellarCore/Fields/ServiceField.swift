/// One field of a service: a ``Field``, and the effect of changing it.
///
/// ``all`` has a row for each stored property of ``Service``. The decoder, the encoder, ``SpecificationHash``, the
/// privilege check, redaction, the diff between revisions and the JSON Schema all read that table, and through it the
/// ``ObjectTable`` of each nested object. No property of a row has a default value, so the author of a new field has to
/// decide each.
struct ServiceField: Sendable {
    /// The effect of changing the field on a running container.
    enum Change: Sendable {
        case recreatesContainer
        case keepsContainer
    }

    /// The name in the app file.
    let name: String
    let row: Field<Service>
    let change: Change
    let schema: JSONSchema

    init<Value: Equatable & Sendable>(
        _ name: String,
        _ keyPath: any WritableKeyPath<Service, Value> & Sendable,
        summary: String,
        format: FieldFormat<Service, Value>,
        change: Change,
        role: FieldRole<Value>,
        visibility: FieldVisibility<Value>
    ) {
        var description: String = summary
        if !format.isAlwaysWritten, case .string(let word) = format.encode(Service.blank[keyPath: keyPath]) {
            description += " Default: `\(word)`."
        }
        self.name = name
        self.change = change
        row = Field(name, keyPath, summary: description, format: format, role: role, visibility: visibility)
        let isPrivileged: Bool = row.outlines.flatMap(\.flattened).contains(where: \.outline.isPrivileged)
        let roleName: String = if case .admin = role { "admin" } else { isPrivileged ? "varies" : "deploy" }
        schema = row.outlines[0].schema
            .with("x-recreates-replicas", .bool(change == .recreatesContainer))
            .with("x-role", .string(roleName))
    }
}

extension Service: FieldOwner {
    static let blank: Self = Self(name: "", image: "")
}

/// A setting that can give a service control of its node. Only the admin role can deploy it.
public struct PrivilegedSetting: Sendable, Hashable, CustomStringConvertible {
    /// The service's field in the app file, such as `mounts` or `privileged`.
    public let field: String
    /// A phrase for users, such as `the host network`. It contains no secret values.
    public let description: String
}

extension Service {
    /// Returns the settings that can give the service control of its node, in the order of the app file's fields.
    ///
    /// A cluster also requires the admin role to publish the port of its HTTP API, which this cannot know.
    ///
    /// - Parameter allowedMounts: The absolute paths of the host directories that the deploy role may mount, as in the
    ///   nodes' `AllowedMounts` setting. Their subdirectories are not allowed.
    public func privilegedSettings(allowedMounts: [String] = []) -> [PrivilegedSetting] {
        ServiceField.all.flatMap { field in
            field.row.privileges(self, allowedMounts).map { PrivilegedSetting(field: field.name, description: $0) }
        }
    }

    /// The descriptions of the ``privilegedSettings(allowedMounts:)``.
    package func privileges(allowedMounts: [String]) -> [String] {
        privilegedSettings(allowedMounts: allowedMounts).map(\.description)
    }

    /// The service without its secrets, such as environment variables and passwords.
    package var redacted: Service { removing(.secrets) }

    func removing(_ redaction: Redaction) -> Service {
        var service: Service = self
        for field in ServiceField.all { field.row.redact(&service, redaction) }
        return service
    }

    /// The sorted names of the app file's fields that differ from an earlier revision. Values are not exposed.
    package func changedFields(since earlier: Service) -> [String] {
        let (new, old): (JSONNode, JSONNode) = (AppFile.node(of: self), AppFile.node(of: earlier))
        return ServiceField.names.filter { new[$0] != old[$0] }.sorted()
    }

    /// The number of replicas of a global service follows the number of nodes, so it is not part of the app file.
    var withoutDerivedValues: Service {
        var service = self
        if isGlobal { service.replicas = 1 }
        return service
    }
}

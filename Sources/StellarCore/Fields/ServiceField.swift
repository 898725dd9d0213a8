/// One field of a service: how the app file writes it, and how the cluster treats it.
///
/// ``all`` has a row for each stored property of ``Service``. The decoder, the encoder, ``SpecificationHash``, the
/// privilege check, redaction, the diff between revisions and the JSON Schema all read that table. No property of a row
/// has a default value, so the author of a new field has to decide each.
struct ServiceField: Sendable {
    /// The effect of changing the field on a running container.
    enum Change: Sendable {
        case recreatesContainer
        case keepsContainer
    }

    /// The role that is needed to deploy a service with the field.
    enum Role<Value>: Sendable {
        /// No value can give control of a node.
        case deploy
        /// Every value except the default needs the admin role.
        case admin
        /// Some values need the admin role. The function describes each privileged setting in a value.
        case adminIf(@Sendable (Value, _ allowedMounts: [String]) -> [String])

        /// The role as the reference documentation shows it.
        var name: String {
            switch self {
            case .deploy: "deploy"
            case .admin: "admin"
            case .adminIf: "varies"
            }
        }
    }

    /// How much of the field is shown to the view role, and to logins that are limited to other apps.
    enum Visibility<Value>: Sendable {
        case visible
        /// The field is shown as if it had its default value.
        case secret
        /// The function returns the visible parts. It must copy those parts, so that a part added later is secret.
        case only(@Sendable (Value) -> Value)
    }

    /// The field as the decoder finds it in a document.
    struct Source {
        var name: String
        /// All members of the service's object.
        var fields: DocumentReader.Fields
        /// The service, with the values of the earlier rows.
        var service: Service
    }

    /// The name in the app file.
    let name: String
    let keyPath: any PartialKeyPath<Service> & Sendable
    let change: Change
    let schema: JSONSchema
    /// Sets the field from a document. A missing field keeps its default.
    let decode: @Sendable (inout AppDecoder, DocumentReader.Fields, inout Service) -> Void
    /// Returns nil if the field is left out of the app file, because it has its default value.
    let encode: @Sendable (Service) -> JSONNode.Value?
    let privileges: @Sendable (Service, _ allowedMounts: [String]) -> [String]
    let redact: @Sendable (inout Service) -> Void

    init<Value: Equatable & Sendable>(
        _ name: String,
        _ keyPath: any WritableKeyPath<Service, Value> & Sendable,
        summary: String,
        format: FieldFormat<Value>,
        change: Change,
        role: Role<Value>,
        visibility: Visibility<Value>
    ) {
        let defaultValue = Service(name: "", image: "")[keyPath: keyPath]
        self.name = name
        self.keyPath = keyPath
        self.change = change
        var description = summary
        if !format.isRequired, case .string(let word) = format.encode(defaultValue) {
            description += " Default: `\(word)`."
        }
        schema = format.schema.described(description)
            .with("x-recreates-replicas", .bool(change == .recreatesContainer))
            .with("x-role", .string(role.name))
        decode = { decoder, fields, service in
            let source = Source(name: name, fields: fields, service: service)
            if let value = format.decode(&decoder, source) { service[keyPath: keyPath] = value }
        }
        encode = { service in
            let value = service[keyPath: keyPath]
            return value != defaultValue || format.isRequired ? format.encode(value) : nil
        }
        privileges = { service, allowedMounts in
            switch role {
            case .deploy: []
            case .admin: service[keyPath: keyPath] == defaultValue ? [] : [name]
            case .adminIf(let describe): describe(service[keyPath: keyPath], allowedMounts)
            }
        }
        redact = { service in
            switch visibility {
            case .visible: break
            case .secret: service[keyPath: keyPath] = defaultValue
            case .only(let visibleParts): service[keyPath: keyPath] = visibleParts(service[keyPath: keyPath])
            }
        }
    }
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
            field.privileges(self, allowedMounts).map { PrivilegedSetting(field: field.name, description: $0) }
        }
    }

    /// The descriptions of the ``privilegedSettings(allowedMounts:)``.
    package func privileges(allowedMounts: [String]) -> [String] {
        privilegedSettings(allowedMounts: allowedMounts).map(\.description)
    }

    /// The service without its secrets, such as environment variables and passwords.
    package var redacted: Service {
        var service = self
        for field in ServiceField.all { field.redact(&service) }
        return service
    }

    /// The sorted names of the app file's fields that differ from an earlier revision. Values are not exposed.
    package func changedFields(since earlier: Service) -> [String] {
        let new = withoutDerivedValues
        let old = earlier.withoutDerivedValues
        return ServiceField.all.filter { $0.encode(new) != $0.encode(old) }.map(\.name).sorted()
    }

    /// The number of replicas of a global service follows the number of nodes, so it is not part of the app file.
    var withoutDerivedValues: Service {
        var service = self
        if isGlobal { service.replicas = 1 }
        return service
    }
}

/// The role that is needed to deploy a field. The members of an object add the roles of their own rows.
enum FieldRole<Value: Equatable>: Sendable {
    /// No value can give control of a node.
    case deploy
    /// Every value except the default needs the admin role.
    case admin
    /// Some values need the admin role. The function describes each privileged setting in a value.
    case adminIf(@Sendable (Value, _ allowedMounts: [String]) -> [String])
    /// Some values need the admin role. The row of the service's field checks this member together with others.
    case checkedByService

    var isPrivileged: Bool { if case .deploy = self { false } else { true } }

    func privileges(
        of value: @autoclosure () -> Value,
        name: String,
        default defaultValue: Value,
        allowedMounts: [String]
    ) -> [String] {
        switch self {
        case .deploy, .checkedByService: []
        case .admin: value() == defaultValue ? [] : [name]
        case .adminIf(let describe): describe(value(), allowedMounts)
        }
    }
}

/// What is removed from a service before it is shown.
enum Redaction: Sendable {
    /// Values that are always secret, such as environment variables and passwords.
    case secrets
    /// Also commands and other free text, into which a compose file can put any variable. The view role sees the rest.
    case freeText
}

/// How much of a field is left after a ``Redaction``. The members of an object are also redacted by their own rows.
enum FieldVisibility<Value>: Sendable {
    case visible
    /// The field is shown as if it had its default value.
    case secret
    /// The field is like a secret one only if free text is removed.
    case freeText
    /// The function returns the visible parts. It must copy those parts, so that a part added later is secret.
    case only(@Sendable (Value, Redaction) -> Value)

    func redact<Owner: FieldOwner>(
        _ keyPath: WritableKeyPath<Owner, Value>,
        of owner: inout Owner,
        _ redaction: Redaction
    ) {
        switch (self, redaction) {
        case (.visible, _), (.freeText, .secrets): break
        case (.secret, _), (.freeText, .freeText): owner[keyPath: keyPath] = Owner.blank[keyPath: keyPath]
        case (.only(let visibleParts), _): owner[keyPath: keyPath] = visibleParts(owner[keyPath: keyPath], redaction)
        }
    }
}

extension FieldVisibility<[String]> {
    /// A command is free text, and the passwords in its URLs are secret.
    static var command: Self { .only { $1.visibleWords(of: $0) } }
}

extension Redaction {
    func visibleWords(of command: [String]) -> [String] {
        switch self {
        case .secrets: command.map(\.maskingURLPasswords)
        case .freeText: command.isEmpty ? [] : [Service.hiddenText]
        }
    }
}

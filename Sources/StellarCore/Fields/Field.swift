/// A type that the app file writes as an object, with one ``Field`` for each stored property.
protocol FieldOwner: Equatable, Sendable {
    /// The value before any field is decoded. A field is left out of the app file while it has its value from here.
    static var blank: Self { get }
}

/// One row of a field table: how the app file writes a property, who may deploy it, and who may see it.
///
/// The members of a service are in ``ServiceField/all``, and those of each nested object in its ``ObjectTable``.
struct Field<Owner: FieldOwner>: Sendable {
    /// The field as the decoder finds it in a document.
    struct Source {
        var name: String
        /// All members of the enclosing object.
        var fields: DocumentReader.Fields
        /// The enclosing object, with the values of the earlier rows.
        var owner: Owner

        /// The field's value; nil if it is missing.
        var place: DocumentReader.Place? { fields.node(name).map { .init(node: $0, path: fields.path(name)) } }
    }

    /// The members that the row adds to its object. Only a union has several.
    let outlines: [FieldOutline]
    let keyPath: (any PartialKeyPath<Owner> & Sendable)?
    /// Sets the property from a document. Returns false if the object is unusable without the value that it lacks.
    let decode: @Sendable (inout AppDecoder, DocumentReader.Fields, inout Owner) -> Bool
    let encode: @Sendable (Owner, inout ObjectBuilder) -> Void
    let privileges: @Sendable (Owner, _ allowedMounts: [String]) -> [String]
    let redact: @Sendable (inout Owner, Redaction) -> Void
}

extension Field {
    /// A member that holds one property.
    ///
    /// - Parameter level: The feature level that added the member. Older nodes cannot read it, so a deploy that uses it is
    ///   refused while the cluster has one.
    init<Value: Equatable & Sendable>(
        _ name: String,
        _ keyPath: any WritableKeyPath<Owner, Value> & Sendable,
        summary: String,
        format: FieldFormat<Owner, Value>,
        role: FieldRole<Value>,
        visibility: FieldVisibility<Value>,
        level: UInt32? = nil
    ) {
        let defaultValue: Value = Owner.blank[keyPath: keyPath]
        let outline: FieldOutline = FieldOutline(
            name: name,
            schema: format.schema.described(summary),
            isRequired: format.isRequired,
            isPrivileged: role.isPrivileged,
            level: level,
            members: format.members?.outlines ?? []
        )
        self.init(
            outlines: [outline],
            keyPath: keyPath,
            decode: { decoder, fields, owner in
                let source: Source = Source(name: name, fields: fields, owner: owner)
                guard let value = format.decode(&decoder, source) else { return !format.isEssential }
                owner[keyPath: keyPath] = value
                return true
            },
            encode: { owner, members in
                let value: Value = owner[keyPath: keyPath]
                if value != defaultValue || format.isAlwaysWritten { members.add(name, format.encode(value)) }
            },
            privileges: { owner, allowed in
                role.privileges(of: owner[keyPath: keyPath], name: name, default: defaultValue, allowedMounts: allowed)
                    + (format.members?.privileges(owner[keyPath: keyPath], allowed) ?? [])
            },
            redact: { owner, redaction in
                format.members?.redact(&owner[keyPath: keyPath], redaction)
                visibility.redact(keyPath, of: &owner, redaction)
            }
        )
    }

    /// Several members that together hold one property, which is an enum. The object is unusable if `decode` returns nil.
    ///
    /// Any role can deploy them.
    init<Value: Sendable>(
        union keyPath: any WritableKeyPath<Owner, Value> & Sendable,
        members: [(name: String, schema: JSONSchema, summary: String)],
        decode: @escaping @Sendable (inout AppDecoder, DocumentReader.Fields) -> Value?,
        encode: @escaping @Sendable (Value, inout ObjectBuilder) -> Void,
        visibility: FieldVisibility<Value>
    ) {
        self.init(
            outlines: members.map { FieldOutline(name: $0.name, schema: $0.schema.described($0.summary)) },
            keyPath: keyPath,
            decode: { decoder, fields, owner in
                guard let value = decode(&decoder, fields) else { return false }
                owner[keyPath: keyPath] = value
                return true
            },
            encode: { owner, members in encode(owner[keyPath: keyPath], &members) },
            privileges: { _, _ in [] },
            redact: { owner, redaction in visibility.redact(keyPath, of: &owner, redaction) }
        )
    }

    /// A member that is only validated here, because the row of another object stores its value.
    init<Value>(unstored name: String, summary: String, format: FieldFormat<Owner, Value>) {
        self.init(
            outlines: [FieldOutline(name: name, schema: format.schema.described(summary))],
            keyPath: nil,
            decode: { decoder, fields, owner in
                _ = format.decode(&decoder, Source(name: name, fields: fields, owner: owner))
                return true
            },
            encode: { _, _ in },
            privileges: { _, _ in [] },
            redact: { _, _ in }
        )
    }
}

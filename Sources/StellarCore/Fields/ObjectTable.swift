/// The field table of an object that is nested in a service, such as `update` or an entry of `mounts`.
///
/// The order of the rows is the order of the encoded object. Reordering them can change ``SpecificationHash``, which would
/// recreate running containers, so new rows go at the end.
struct ObjectTable<Object: FieldOwner>: Sendable {
    /// A way to write the object as a single value, such as `data:/data` for a volume.
    struct ShortForm: Sendable {
        var schemas: [JSONSchema]
        /// Whether a value that is not an object is meant as the short form.
        var matches: @Sendable (JSONNode.Value) -> Bool = { _ in true }
        var decode: @Sendable (inout AppDecoder, DocumentReader.Place) -> Object?

        /// A short form that is a string.
        static func text(
            _ schema: JSONSchema = .string,
            decode: @escaping @Sendable (inout AppDecoder, String, DocumentReader.Place) -> Object?
        ) -> Self {
            Self(
                schemas: [schema],
                matches: { if case .string = $0 { true } else { false } },
                decode: { decoder, place in place.node.scalar.flatMap { decode(&decoder, $0, place) } }
            )
        }
    }

    let rows: [Field<Object>]
    let names: [String]
    let schema: JSONSchema
    private let what: String
    private let hints: [String: String]
    private let shortForm: ShortForm?
    private let abbreviate: @Sendable (Object) -> JSONNode.Value?
    private let check: @Sendable (inout AppDecoder, Object, DocumentReader.Fields) -> Void

    /// - Parameters:
    ///   - what: The kind of object, for errors: `a mount`.
    ///   - details: The Markdown that follows the summary of the enclosing row.
    ///   - hints: The advice for some unknown names.
    ///   - abbreviate: Returns what to encode instead of all members, if anything.
    ///   - check: Reports the errors that involve several members. An invalid member has its value from `Object.blank`.
    init(
        _ what: String,
        rows: [Field<Object>],
        details: String? = nil,
        hints: [String: String] = [:],
        shortForm: ShortForm? = nil,
        abbreviate: @escaping @Sendable (Object) -> JSONNode.Value? = { _ in nil },
        check: @escaping @Sendable (inout AppDecoder, Object, DocumentReader.Fields) -> Void = { _, _, _ in }
    ) {
        let outlines: [FieldOutline] = rows.flatMap(\.outlines)
        var object: JSONSchema = .object(
            required: outlines.filter(\.isRequired).map(\.name),
            properties: outlines.map { ($0.name, $0.schema) }
        )
        if let details { object = object.described(details) }
        schema = shortForm.map { .anyOf($0.schemas + [object]) } ?? object
        names = outlines.map(\.name)
        self.rows = rows
        self.what = what
        self.hints = hints
        self.shortForm = shortForm
        self.abbreviate = abbreviate
        self.check = check
    }

    /// Returns nil if the value is not such an object, or if an essential member is invalid.
    ///
    /// - Parameter checkInContext: Applies the rules that depend on values outside the object. It is not called for the
    ///   short form.
    func decode(
        _ place: DocumentReader.Place,
        with decoder: inout AppDecoder,
        checkInContext: (inout AppDecoder, inout Object, DocumentReader.Fields) -> Void = { _, _, _ in }
    ) -> Object? {
        if let shortForm, place.node.objectMembers == nil, shortForm.matches(place.node.value) {
            return shortForm.decode(&decoder, place)
        }
        guard let fields = decoder.reader.object(place.node, place.path, of: what, known: names, hints: hints) else {
            return nil
        }
        var object: Object = .blank
        var isUsable: Bool = true
        for row in rows where !row.decode(&decoder, fields, &object) { isUsable = false }
        checkInContext(&decoder, &object, fields)
        check(&decoder, object, fields)
        return isUsable ? object : nil
    }

    func node(of object: Object) -> JSONNode {
        if let value = abbreviate(object) { return JSONNode(value) }
        var members: ObjectBuilder = ObjectBuilder()
        for row in rows { row.encode(object, &members) }
        return members.node
    }

    var members: NestedMembers<Object> {
        NestedMembers(
            outlines: rows.flatMap(\.outlines),
            privileges: { object, allowed in rows.flatMap { $0.privileges(object, allowed) } },
            redact: { object, redaction in for row in rows { row.redact(&object, redaction) } }
        )
    }
}

/// The rows of the objects in a value, as the enclosing row applies them.
struct NestedMembers<Value>: Sendable {
    var outlines: [FieldOutline]
    var privileges: @Sendable (Value, _ allowedMounts: [String]) -> [String]
    var redact: @Sendable (inout Value, Redaction) -> Void

    var inList: NestedMembers<[Value]> {
        NestedMembers<[Value]>(
            outlines: outlines,
            privileges: { list, allowed in list.flatMap { privileges($0, allowed) } },
            redact: { list, redaction in for index in list.indices { redact(&list[index], redaction) } }
        )
    }

    /// The same members, in one case of an enum such as `Optional`.
    func inCase<Outer>(
        _ wrap: @escaping @Sendable (Value) -> Outer,
        unwrap: @escaping @Sendable (Outer) -> Value?
    ) -> NestedMembers<Outer> {
        NestedMembers<Outer>(
            outlines: outlines,
            privileges: { outer, allowed in unwrap(outer).map { privileges($0, allowed) } ?? [] },
            redact: { outer, redaction in
                guard var value = unwrap(outer) else { return }
                redact(&value, redaction)
                outer = wrap(value)
            }
        )
    }
}

/// How the value of a ``ServiceField`` is written in the app file.
struct FieldFormat<Value: Sendable>: Sendable {
    /// Reports errors to the decoder. Returns nil if the field is missing or invalid.
    typealias Decode = @Sendable (inout AppDecoder, ServiceField.Source) -> Value?

    var schema: JSONSchema
    var decode: Decode
    var encode: @Sendable (Value) -> JSONNode.Value
    var isRequired = false

    /// A value with a structure of its own, usually an object.
    static func value(
        _ schema: JSONSchema,
        encode: @escaping @Sendable (Value) -> JSONNode,
        decode: @escaping Decode
    ) -> Self {
        Self(schema: schema, decode: decode, encode: { encode($0).value })
    }

    /// A list of such values.
    static func list<Element>(
        of schema: JSONSchema,
        encode: @escaping @Sendable (Element) -> JSONNode,
        decode: @escaping Decode
    ) -> Self where Value == [Element] {
        Self(schema: .list(of: schema), decode: decode, encode: { .array($0.map(encode)) })
    }

    /// The format of an optional property. A missing field is nil.
    static func optional<Wrapped>(_ format: FieldFormat<Wrapped>) -> Self where Value == Wrapped? {
        Self(
            schema: format.schema,
            decode: { .some(format.decode(&$0, $1)) },
            encode: { $0.map(format.encode) ?? .null }
        )
    }
}

extension FieldFormat<Bool> {
    /// `true` or `false`.
    static var flag: Self {
        Self(schema: .boolean, decode: { $0.reader.bool($1.fields, $1.name) }, encode: { .bool($0) })
    }

    /// One of two words.
    ///
    /// - Parameter what: the kind of value, for errors: `a mode`.
    static func either(_ what: String, false off: String, true on: String) -> Self {
        Self(
            schema: .words([off, on]),
            decode: { $0.choice($1.fields, $1.name, what, among: [off, on]).map { $0 == on } },
            encode: { .string($0 ? on : off) }
        )
    }
}

extension FieldFormat<String> {
    /// A string that `decode` validates.
    static func text(_ decode: @escaping Decode) -> Self {
        Self(schema: .string, decode: decode, encode: { .string($0) })
    }

    /// A string that every service must have. `decode` reports a missing one.
    static func required(_ schema: JSONSchema, _ decode: @escaping Decode) -> Self {
        Self(schema: schema, decode: decode, encode: { .string($0) }, isRequired: true)
    }
}

extension FieldFormat<[String]> {
    /// A list of strings that are validated one by one.
    ///
    /// - Parameter what: the kind of entry, for errors: `IP address`.
    static func list(of what: String, isValid: @escaping @Sendable (String) -> Bool) -> Self {
        Self(
            schema: .strings,
            decode: { decoder, source in
                decoder.limitedStrings(source.fields, source.name).compactMap { text, place in
                    if isValid(text) { return text }
                    decoder.report(place, "invalid \(what) \(quoted(text))")
                    return nil
                }
            },
            encode: { .strings($0) }
        )
    }
}

extension FieldFormat<Duration> {
    /// A duration such as `30s`, from zero to `maximum`.
    static func duration(upTo maximum: Duration) -> Self {
        Self(
            schema: .duration,
            decode: { $0.reader.duration($1.fields, $1.name, in: .zero...maximum) },
            encode: { .string(GoDuration.format($0)) }
        )
    }
}

extension FieldFormat where Value: RawRepresentable<String> & CaseIterable {
    /// One of the raw values of an enum.
    ///
    /// - Parameter what: the kind of value, for errors: `a pull policy`.
    static func choice(_ what: String) -> Self {
        Self(
            schema: .words(of: Value.self),
            decode: { $0.choice($1.fields, $1.name, what) },
            encode: { .string($0.rawValue) }
        )
    }
}

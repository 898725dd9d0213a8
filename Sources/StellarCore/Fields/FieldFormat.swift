/// How the value of a ``Field`` is written in the app file.
struct FieldFormat<Owner: FieldOwner, Value: Sendable>: Sendable {
    /// Reports errors to the decoder. Returns nil if the field is missing or invalid.
    typealias Decode = @Sendable (inout AppDecoder, Field<Owner>.Source) -> Value?

    var schema: JSONSchema
    var decode: Decode
    var encode: @Sendable (Value) -> JSONNode.Value
    /// nil unless the value is an object with a table, or contains such objects.
    var members: NestedMembers<Value>?
    var isAlwaysWritten: Bool = false
    var isEssential: Bool = false
    var isRequired: Bool = false

    /// The field is encoded even if it has its default value.
    var alwaysWritten: Self { changing { $0.isAlwaysWritten = true } }

    /// If `decode` returns nil, the enclosing object is skipped, so that the mistake causes no further errors.
    var essential: Self { changing { $0.isEssential = true } }

    /// The field must be present. `decode` reports a missing one.
    var required: Self { alwaysWritten.essential.changing { $0.isRequired = true } }

    /// The same format with its own validation.
    func decoding(_ decode: @escaping Decode) -> Self { changing { $0.decode = decode } }

    private func changing(_ change: (inout Self) -> Void) -> Self {
        var format: Self = self
        change(&format)
        return format
    }

    /// The format of an optional property. A missing field is nil.
    static func optional<Wrapped>(_ format: FieldFormat<Owner, Wrapped>) -> Self where Value == Wrapped? {
        Self(
            schema: format.schema,
            decode: { .some(format.decode(&$0, $1)) },
            encode: { $0.map(format.encode) ?? .null },
            members: format.members?.inCase({ .some($0) }, unwrap: { $0 })
        )
    }

    /// A list of objects. `decode` checks its length, and its entries against each other.
    static func list<Element>(of table: ObjectTable<Element>, decode: @escaping Decode) -> Self
    where Value == [Element] {
        Self(
            schema: .list(of: table.schema),
            decode: decode,
            encode: { .array($0.map(table.node(of:))) },
            members: table.members.inList
        )
    }
}

extension FieldFormat where Value: FieldOwner {
    /// An object with a table of its own.
    static func object(_ table: ObjectTable<Value>) -> Self {
        Self(
            schema: table.schema,
            decode: { decoder, source in source.place.flatMap { table.decode($0, with: &decoder) } },
            encode: { table.node(of: $0).value },
            members: table.members
        )
    }
}

// MARK: Flags and words

extension FieldFormat where Value == Bool {
    /// `true` or `false`.
    static var flag: Self {
        Self(schema: .boolean, decode: { $0.reader.bool($1.fields, $1.name) }, encode: { .bool($0) })
    }

    /// `true` or `false`, for a property that says the opposite.
    static var negatedFlag: Self {
        Self(schema: .boolean, decode: { $0.reader.bool($1.fields, $1.name).map(!) }, encode: { .bool(!$0) })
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

extension FieldFormat where Value: RawRepresentable<String> & CaseIterable {
    /// One of the raw values of an enum.
    ///
    /// - Parameter what: the kind of value, for errors: `a pull policy`.
    static func choice(_ what: String) -> Self { .choice { $0.choice($1.fields, $1.name, what) } }

    /// One of the raw values of an enum, or another spelling that `decode` accepts.
    static func choice(schema: JSONSchema = .words(of: Value.self), _ decode: @escaping Decode) -> Self {
        Self(schema: schema, decode: decode, encode: { .string($0.rawValue) })
    }
}

// MARK: Text

extension FieldFormat where Value == String {
    /// Any string.
    static var anyText: Self { .text { $0.reader.string($1.fields, $1.name) } }

    /// A string that `decode` validates.
    static func text(_ schema: JSONSchema = .string, _ decode: @escaping Decode) -> Self {
        Self(schema: schema, decode: decode, encode: { .string($0) })
    }

    /// The path in the container at which something is mounted.
    static var destination: Self { .text(AppSchema.absolutePath) { $0.destination($1.fields) }.required }
}

extension FieldFormat where Value == [String] {
    /// A list of any strings.
    static var anyStrings: Self { .strings { $0.limitedStrings($1.fields, $1.name).map(\.text) } }

    /// A list of strings that `decode` validates.
    static func strings(_ schema: JSONSchema = .strings, _ decode: @escaping Decode) -> Self {
        Self(schema: schema, decode: decode, encode: { .strings($0) })
    }

    /// A list of strings that are validated one by one.
    ///
    /// - Parameter what: the kind of entry, for errors: `IP address`.
    static func list(of what: String, isValid: @escaping @Sendable (String) -> Bool) -> Self {
        .strings { decoder, source in
            decoder.limitedStrings(source.fields, source.name).compactMap { text, place in
                if isValid(text) { return text }
                decoder.report(place, "invalid \(what) \(quoted(text))")
                return nil
            }
        }
    }

    /// Absolute paths without wildcards.
    static var literalPaths: Self {
        .list(of: "absolute path without wildcards") {
            PathRule.problem(with: $0) == nil && !$0.utf8.contains { $0 < 0x20 || "*?[\\".utf8.contains($0) }
        }
    }
}

extension FieldFormat where Value == [String: String] {
    /// An object of strings that `decode` validates.
    static func map(_ decode: @escaping Decode) -> Self {
        Self(schema: .stringMap, decode: decode, encode: { .map($0) })
    }
}

extension FieldFormat where Value == [HostEntry] {
    /// Entries of /etc/hosts, as `NAME=ADDRESS`.
    static var hosts: Self {
        Self(
            schema: .strings,
            decode: { $0.extraHosts($1.fields) },
            encode: { .strings($0.map { "\($0.name)=\($0.address)" }) }
        )
    }
}

extension FieldFormat where Value == [ProcessLimit] {
    static var ulimits: Self {
        Self(schema: AppSchema.ulimits, decode: { $0.ulimits($1.fields) }, encode: { AppFile.node(of: $0).value })
    }
}

// MARK: Numbers

extension FieldFormat where Value: BinaryInteger {
    /// A whole number in a range that has no negative numbers.
    ///
    /// - Parameter what: the kind of number, for errors: `a number of files`.
    static func integer(_ what: String, in range: ClosedRange<Value>) -> Self {
        let bounds: ClosedRange<UInt64> = UInt64(range.lowerBound)...UInt64(range.upperBound)
        return .number(.integer(Int(range.lowerBound)...Int(range.upperBound))) {
            $0.reader.integer($1.fields, $1.name, what, in: bounds).map { Value($0) }
        }
    }

    /// A whole number that `decode` validates.
    static func number(_ schema: JSONSchema, _ decode: @escaping Decode) -> Self {
        Self(schema: schema, decode: decode, encode: { .number("\($0)") })
    }

    /// Permissions as a string of octal digits, which `decode` validates.
    static func octal(_ schema: JSONSchema, _ decode: @escaping Decode) -> Self {
        Self(schema: schema, decode: decode, encode: { .string("0" + String($0, radix: 8)) })
    }
}

extension FieldFormat where Value == UInt16 {
    /// A port that must be present.
    static var port: Self { .number(AppSchema.portNumber) { $0.endpointPort($1.fields) }.required }
}

extension FieldFormat where Value == UInt32 {
    /// The largest number is not an ID, because it means "no change" in setresuid(2).
    private static var ownerIDs: ClosedRange<UInt32> { 0...UInt32.max - 1 }

    static var userID: Self { .integer("a user id", in: ownerIDs) }
    static var groupID: Self { .integer("a group id", in: ownerIDs) }
}

extension FieldFormat where Value == UInt64 {
    /// A number of bytes, or a string with a unit.
    static var size: Self { .number(.size) { $0.bytes($1.fields, $1.name) } }

    /// A number of CPUs, for a property in thousandths of a CPU.
    static var cpus: Self {
        Self(schema: .anyOf(.number, .string), decode: { $0.cpu($1.fields) }, encode: { .string("\($0)m") })
    }
}

extension FieldFormat where Value == Duration {
    /// A duration such as `30s`.
    static func duration(in range: ClosedRange<Duration>) -> Self {
        Self(
            schema: .duration,
            decode: { $0.reader.duration($1.fields, $1.name, in: range) },
            encode: { .string(GoDuration.format($0)) }
        )
    }

    /// A duration from zero to `maximum`.
    static func duration(upTo maximum: Duration) -> Self { .duration(in: .zero...maximum) }
}

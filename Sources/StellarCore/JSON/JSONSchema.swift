/// A JSON Schema (draft 7, which editors support best), with the few keywords that the app file needs.
struct JSONSchema: Sendable {
    private var keywords: [JSONNode.Member]
    /// The names of an object's members; empty for other types.
    private(set) var names: [String] = []

    private init(_ keywords: KeyValuePairs<String, JSONNode.Value>) {
        self.keywords = keywords.map { JSONNode.Member($0.key, JSONNode($0.value)) }
    }

    var value: JSONNode.Value { .object(keywords) }

    static let boolean = Self(["type": .string("boolean")])
    static let number = Self(["type": .string("number")])
    static let string = Self(["type": .string("string")])
    static let strings = list(of: .string)
    static let stringMap = map(of: .string)
    /// Bytes, or a string with a unit.
    static let size = anyOf(Self(["type": .string("integer"), "minimum": .number("0")]), .string)
    /// A duration in Go's format.
    static let duration = string(matching: #"^\+?(0|(([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$"#)

    static func string(matching pattern: String) -> Self {
        Self(["type": .string("string"), "pattern": .string(pattern)])
    }

    static func integer(_ range: ClosedRange<Int>) -> Self {
        Self([
            "type": .string("integer"), "minimum": .number("\(range.lowerBound)"),
            "maximum": .number("\(range.upperBound)"),
        ])
    }

    static func words(_ words: [String]) -> Self { Self(["enum": .strings(words)]) }

    static func words<Word: RawRepresentable<String> & CaseIterable>(of _: Word.Type) -> Self {
        words(Word.allCases.map(\.rawValue))
    }

    static func list(of element: Self) -> Self { Self(["type": .string("array"), "items": element.value]) }

    static func map(of value: Self) -> Self { Self(["type": .string("object"), "additionalProperties": value.value]) }

    static func anyOf(_ schemas: Self...) -> Self { anyOf(schemas) }

    static func anyOf(_ schemas: [Self]) -> Self { Self(["anyOf": .array(schemas.map { JSONNode($0.value) })]) }

    /// An object with these described members and no others.
    static func object(required: [String] = [], _ members: [(name: String, schema: Self, description: String)]) -> Self
    {
        object(required: required, properties: members.map { ($0.name, $0.schema.described($0.description)) })
    }

    /// An object with these members and no others.
    static func object(required: [String] = [], properties members: [(name: String, schema: Self)]) -> Self {
        let properties = members.map { JSONNode.Member($0.name, JSONNode($0.schema.value)) }
        var schema = Self([
            "type": .string("object"), "additionalProperties": .bool(false), "properties": .object(properties),
        ])
        schema.names = members.map(\.name)
        return required.isEmpty ? schema : schema.with("required", .strings(required))
    }

    /// The schema of an object that must have at least one of these members.
    func requiring(anyOf names: String...) -> Self {
        with("anyOf", .array(names.map { JSONNode(Self(["required": .strings([$0])]).value) }))
    }

    /// Returns the schema with the text that editors show for the value. An existing description follows the new one.
    func described(_ description: String) -> Self {
        guard let index = keywords.firstIndex(where: { $0.name == "description" }) else {
            return with("description", .string(description))
        }
        var schema = self
        let details = schema.keywords.remove(at: index).node.scalar ?? ""
        return schema.with("description", .string("\(description)\n\n\(details)"))
    }

    /// The schema with another keyword in front.
    func with(_ keyword: String, _ value: JSONNode.Value) -> Self {
        var schema = self
        schema.keywords.insert(JSONNode.Member(keyword, JSONNode(value)), at: 0)
        return schema
    }
}

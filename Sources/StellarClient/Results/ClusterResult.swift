package import StellarAPI
package import StellarCore
package import StellarPlatform
import SwiftProtobuf

/// A result whose `Codable` form is the JSON of `sctl -o json` and the HTTP API.
///
/// Use a `JSONEncoder` or `JSONDecoder` with its default settings. To create a value for a test, decode it.
public protocol ClusterResult: Sendable, Hashable, Codable {
    /// The result as JSON.
    var document: ResultDocument { get }

    /// Creates a result from its JSON. Members that are missing or invalid get default values.
    init(document: ResultDocument)

    /// Whether a document is of this type. Decoding any other document throws.
    static func accepts(_ document: ResultDocument) -> Bool
}

extension ClusterResult {
    /// Decodes the JSON of `sctl` or the HTTP API.
    public init(from decoder: any Swift.Decoder) throws {
        let document = try ResultDocument(from: decoder)
        guard Self.accepts(document) else {
            throw DecodingError.dataCorrupted(
                .init(codingPath: decoder.codingPath, debugDescription: "this is not the JSON of \(Self.self)")
            )
        }
        self.init(document: document)
    }

    /// Encodes the JSON that `sctl` prints.
    public func encode(to encoder: any Encoder) throws { try document.encode(to: encoder) }

    /// Creates the result for an API message.
    package init(json message: some JSONValue) { self.init(document: ResultDocument(message)) }
}

/// The JSON of a ``ClusterResult``, including any members that this version of the library does not know.
public struct ResultDocument: Sendable, Hashable, Codable {
    private enum Value: Sendable, Hashable {
        case null
        case bool(Bool)
        case integer(Int64)
        /// A number that is not an `Int64`, so that equal numbers have equal values.
        case fraction(Double)
        case string(String)
        case array([ResultDocument])
        case object([String: ResultDocument])

        init(number: Double) { self = Int64(exactly: number).map(Value.integer) ?? .fraction(number) }
    }

    private var value = Value.null
    /// The order in which `sctl` prints an object's members. It does not affect equality.
    private var order: [String] = []

    private init() {}

    package init(_ source: some JSONValue) {
        switch source.json {
        case .null: break
        case .bool(let flag): value = .bool(flag)
        case .number(let text): value = Int64(text).map(Value.integer) ?? Value(number: Double(text) ?? 0)
        case .string(let text): value = .string(text)
        case .array(let nodes): value = .array(nodes.map { ResultDocument($0) })
        case .object(let members):
            value = .object(Dictionary(members.map { ($0.name, ResultDocument($0.node)) }, uniquingKeysWith: { $1 }))
            order = members.map(\.name)
        }
    }

    /// Decodes any JSON value that is nested at most 64 levels deep.
    public init(from decoder: any Swift.Decoder) throws { self.init(try CodedNode(from: decoder).node) }

    /// Encodes the JSON value.
    public func encode(to encoder: any Encoder) throws { try CodedNode(JSONNode(json)).encode(to: encoder) }

    /// Whether the values are equal, in any order of their members.
    public static func == (left: Self, right: Self) -> Bool { left.value == right.value }

    /// Hashes the value.
    public func hash(into hasher: inout Hasher) { hasher.combine(value) }
}

extension ResultDocument: CustomStringConvertible {
    /// The JSON, on one line.
    public var description: String { JSONNode(json).text(indented: false) }
}

extension ResultDocument: JSONValue {
    package var json: JSONNode.Value {
        switch value {
        case .null: .null
        case .bool(let flag): .bool(flag)
        case .integer(let number): number.json
        case .fraction(let number): number.json
        case .string(let text): .string(text)
        case .array(let elements): elements.json
        case .object: JSONNode.dictionary(order.map { ($0, JSONNode(self[$0].json)) }).value
        }
    }

    package var isAbsent: Bool { value == .null }
}

/// Reading values. A value that is missing or has another type is nil, empty, false or 0.
extension ResultDocument {
    package subscript(name: String) -> ResultDocument { members[name] ?? ResultDocument() }

    package func has(_ names: String...) -> Bool { names.allSatisfy { !self[$0].isAbsent } }

    package var members: [String: ResultDocument] { if case .object(let members) = value { members } else { [:] } }
    package var elements: [ResultDocument] { if case .array(let elements) = value { elements } else { [] } }
    package var isTrue: Bool { value == .bool(true) }

    /// A string, or the text of a number.
    package var string: String? { JSONNode(json).scalar }
    package var text: String { string ?? "" }
    package var strings: [String] { elements.map(\.text) }
    package var dictionary: [String: String] { members.mapValues(\.text) }

    package var int: Int? { if case .integer(let number) = value { Int(clamping: number) } else { nil } }
    package var bytes: UInt64? { int.map { UInt64(clamping: $0) } }
    package var seconds: Duration { .seconds(min(max(Double(text) ?? 0, 0), 1e12)) }

    package var date: Date? { string.flatMap { try? Google_Protobuf_Timestamp(jsonString: "\"\($0)\"") }?.date }
    /// A time that the document always has.
    package var time: Date { date ?? Date(timeIntervalSince1970: 0) }

    /// A replica's ID. A name with fewer parts is completed, so that its entry is not lost.
    package var replica: ContainerID {
        let name = Selection(text)
        return ContainerID(app: name?.app ?? "", service: name?.service ?? "", replica: name?.replica ?? 0)
    }

    package func word<Word: RawRepresentable<String>>() -> Word? { Word(rawValue: text) }
    package func results<Result: ClusterResult>() -> [Result] { elements.map { Result(document: $0) } }
}

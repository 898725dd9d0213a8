package import StellarCore
import StellarPlatform
package import SwiftProtobuf

/// A value that `--output json` can print. See `Docs/Guides/Scripting.md`.
///
/// SwiftProtobuf's JSON encoding is not used, because it omits zeros and empty lists, which would force scripts to know
/// the default values.
package protocol JSONValue {
    var json: JSONNode.Value { get }
    /// Whether to omit the value from its enclosing object.
    var isAbsent: Bool { get }
}

/// A JSON object whose members follow the names and order of an API message's fields.
package protocol JSONMessage: JSONValue {
    var members: KeyValuePairs<String, any JSONValue> { get }
}

extension JSONNode {
    /// Creates a JSON object, omitting absent members.
    package init(object members: KeyValuePairs<String, any JSONValue>) {
        self = .dictionary(members.filter { !$0.value.isAbsent }.map { ($0.key, JSONNode($0.value.json)) })
    }
}

extension JSONMessage {
    package var json: JSONNode.Value { JSONNode(object: members).value }

    package var isAbsent: Bool { false }

    /// The object with more members at its end.
    package func adding(_ others: KeyValuePairs<String, any JSONValue>) -> JSONNode {
        JSONNode(.object([members, others].flatMap { JSONNode(object: $0).objectMembers ?? [] }))
    }

    /// Serializes the object as JSON, with one member per line.
    package func jsonText() -> String { JSONNode(json).text(indent: 2) }
}

extension String: JSONValue {
    package var json: JSONNode.Value { .string(self) }
    package var isAbsent: Bool { isEmpty }
}

extension Bool: JSONValue {
    package var json: JSONNode.Value { .bool(self) }
    package var isAbsent: Bool { false }
}

extension JSONValue where Self: FixedWidthInteger {
    package var json: JSONNode.Value { .number("\(self)") }
    package var isAbsent: Bool { false }
}

extension FixedWidthInteger {
    /// nil instead of 0, for fields in which 0 means "none".
    package var unlessZero: Self? { self == 0 ? nil : self }
}

/// Rounded to six decimal places.
extension Double: JSONValue {
    package var json: JSONNode.Value {
        let rounded = (self * 1e6).rounded() / 1e6
        return rounded.isFinite ? .number("\(rounded)") : .null
    }
    package var isAbsent: Bool { false }
}

extension Int32: JSONValue {}
extension Int64: JSONValue {}
extension UInt32: JSONValue {}
extension UInt64: JSONValue {}

extension Array: JSONValue where Element: JSONValue {
    package var json: JSONNode.Value { .array(map { JSONNode($0.json) }) }
    package var isAbsent: Bool { false }
}

/// Printed as an object, sorted by key.
extension [String: String]: JSONValue {
    package var json: JSONNode.Value {
        .object(sorted { $0.key < $1.key }.map { .init($0.key, JSONNode($0.value.json)) })
    }
    package var isAbsent: Bool { false }
}

extension Optional: JSONValue where Wrapped: JSONValue {
    package var json: JSONNode.Value { self?.json ?? .null }
    package var isAbsent: Bool { self?.isAbsent ?? true }
}

/// RFC 3339, in UTC.
extension Google_Protobuf_Timestamp: JSONValue {
    /// The timestamp in RFC 3339 format, or an empty string if it is outside the years 1 to 9999.
    package var text: String { (try? jsonString())?.filter { $0 != "\"" } ?? "" }
    package var json: JSONNode.Value { .string(text) }
    package var isAbsent: Bool { false }
}

extension Google_Protobuf_Duration {
    /// The value of a member whose name ends in `_seconds`.
    var inSeconds: Double { duration / .seconds(1) }
}

extension JSONNode: JSONValue {
    package var json: JSONNode.Value { value }
    package var isAbsent: Bool { false }
}

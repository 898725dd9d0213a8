import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// What `--output json` can print, by the rules of `Docs/JSON.md`.
///
/// SwiftProtobuf's own JSON is not it: that leaves out a number that is 0 and an empty list, so that a program must know the
/// default values.
protocol JSONValue {
    var json: JSONNode.Value { get }
    /// The member is left out.
    var isAbsent: Bool { get }
}

/// An object, with the names of the API's messages in their order.
protocol JSONMessage: JSONValue {
    var members: KeyValuePairs<String, any JSONValue> { get }
}

extension JSONMessage {
    var json: JSONNode.Value {
        .object(members.filter { !$0.value.isAbsent }.map { .init($0.key, JSONNode($0.value.json)) })
    }

    var isAbsent: Bool { false }

    /// RFC 8259, one member per line.
    ///
    /// - Parameter indent: spaces per level; the original's `inspect` has one.
    func jsonText(indent: Int = 2) -> String { JSONNode(json).text(indent: indent) }
}

extension Array where Element: JSONMessage {
    var jsonText: String { JSONNode(json).text(indent: 2) }
}

extension String: JSONValue {
    var json: JSONNode.Value { .string(self) }
    var isAbsent: Bool { isEmpty }
}

extension Bool: JSONValue {
    var json: JSONNode.Value { .bool(self) }
    var isAbsent: Bool { false }
}

extension JSONValue where Self: FixedWidthInteger {
    var json: JSONNode.Value { .number("\(self)") }
    var isAbsent: Bool { false }
}

extension FixedWidthInteger {
    /// nil instead of 0, for fields in which 0 means "none".
    var unlessZero: Self? { self == 0 ? nil : self }
}

extension Int32: JSONValue {}
extension Int64: JSONValue {}
extension UInt32: JSONValue {}
extension UInt64: JSONValue {}

extension Array: JSONValue where Element: JSONValue {
    var json: JSONNode.Value { .array(map { JSONNode($0.json) }) }
    var isAbsent: Bool { false }
}

/// By key.
extension [String: String]: JSONValue {
    var json: JSONNode.Value {
        .object(sorted { $0.key < $1.key }.map { .init($0.key, JSONNode($0.value.json)) })
    }
    var isAbsent: Bool { false }
}

extension Optional: JSONValue where Wrapped: JSONValue {
    var json: JSONNode.Value { self?.json ?? .null }
    var isAbsent: Bool { self?.isAbsent ?? true }
}

/// RFC 3339, in UTC.
extension Google_Protobuf_Timestamp: JSONValue {
    /// protobuf's JSON mapping of a timestamp is that form in quotes; it fails outside the years 1 to 9999.
    var text: String { (try? jsonString())?.filter { $0 != "\"" } ?? "" }
    var json: JSONNode.Value { .string(text) }
    var isAbsent: Bool { false }
}

/// As a Go duration, which the app file takes: `1.5s`.
extension Google_Protobuf_Duration: JSONValue {
    var json: JSONNode.Value { .string(GoDuration.format(duration)) }
    var isAbsent: Bool { false }
}

extension JSONNode: JSONValue {
    var json: JSONNode.Value { value }
    var isAbsent: Bool { false }
}

/// A type whose `init()` gives its empty value: false, 0, or a collection without elements.
package protocol EmptyValue {
    init()
}

extension Bool: EmptyValue {}
extension Int: EmptyValue {}
extension Array: EmptyValue {}
extension Set: EmptyValue {}
extension Dictionary: EmptyValue {}

/// Leaves a field of a ``StoredValue`` out of its JSON while it is empty, which keeps records small. A missing field decodes
/// as empty, so the field's default must be the empty value.
@propertyWrapper
package struct OmittedIfEmpty<Value: EmptyValue & Codable & Sendable & Hashable>: Codable, Sendable, Hashable {
    package var wrappedValue: Value

    package init(wrappedValue: Value) { self.wrappedValue = wrappedValue }

    package init(from decoder: any Decoder) throws {
        wrappedValue = try decoder.singleValueContainer().decode(Value.self)
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(wrappedValue)
    }
}

// The synthesized `Codable` methods of a record call these overloads.

extension KeyedDecodingContainer {
    package func decode<Value>(_ type: OmittedIfEmpty<Value>.Type, forKey key: Key) throws -> OmittedIfEmpty<Value> {
        try decodeIfPresent(type, forKey: key) ?? OmittedIfEmpty(wrappedValue: Value())
    }
}

extension KeyedEncodingContainer {
    package mutating func encode<Value>(_ field: OmittedIfEmpty<Value>, forKey key: Key) throws {
        if field.wrappedValue != Value() { try encode(field.wrappedValue, forKey: key) }
    }
}

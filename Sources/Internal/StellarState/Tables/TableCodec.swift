import FoundationEssentials
import SwiftProtobuf

/// Converts the values of a ``Table`` to and from bytes.
///
/// Use `json` unless the Datastore API fixes the format. JSON decoding ignores unknown members.
struct TableCodec<Value: Sendable>: Sendable {
    let encode: @Sendable (Value) -> [UInt8]
    /// Decodes a stored value; returns nil if the bytes are malformed.
    let decode: @Sendable ([UInt8]) -> Value?
}

extension TableCodec where Value: Codable {
    /// JSON with sorted keys, so that equal values have equal bytes.
    static var json: Self {
        Self { value in
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            return Array((try? encoder.encode(value)) ?? Data())
        } decode: {
            try? JSONDecoder().decode(Value.self, from: Data($0))
        }
    }
}

extension TableCodec where Value: Message {
    /// The JSON form of an API message.
    static var json: Self {
        Self {
            (try? $0.jsonUTF8Bytes()) ?? []
        } decode: { bytes in
            var options = JSONDecodingOptions()
            options.ignoreUnknownFields = true
            return try? Value(jsonUTF8Bytes: bytes, options: options)
        }
    }
}

extension TableCodec where Value: LosslessStringConvertible {
    static var text: Self {
        Self(encode: { Array($0.description.utf8) }, decode: { Value(String(decoding: $0, as: UTF8.self)) })
    }
}

extension TableCodec where Value == [UInt8] {
    /// A codec that stores bytes unchanged, for values that are already encoded, such as ciphertext.
    static var bytes: Self { Self(encode: { $0 }, decode: { $0 }) }
}

/// A value that is stored as JSON.
package protocol StoredValue: Codable, Sendable, Hashable {}

extension StoredValue {
    package var encoded: [UInt8] { TableCodec<Self>.json.encode(self) }

    /// Decodes the value from JSON. Throws `DecodingError` if the bytes are malformed.
    package init(decoding bytes: [UInt8]) throws { self = try JSONDecoder().decode(Self.self, from: Data(bytes)) }

    /// Decodes the value from JSON; nil if the bytes are malformed.
    package init?(_ bytes: [UInt8]) {
        guard let value = TableCodec<Self>.json.decode(bytes) else { return nil }
        self = value
    }
}

import StellarPlanning
import SwiftProtobuf

/// Converts the values of a ``Table`` to and from bytes.
///
/// Prefer `json`. JSON decoding ignores unknown members.
struct TableCodec<Value: Sendable>: Sendable {
    let encode: @Sendable (Value) -> [UInt8]
    /// Decodes a stored value; returns nil if the bytes are malformed.
    let decode: @Sendable ([UInt8]) -> Value?
}

extension TableCodec where Value: Codable {
    static var json: Self {
        Self(encode: { StoredJSON.encode($0) }, decode: { try? StoredJSON.decode($0) })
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

import FoundationEssentials
import StellarCore

/// A value that is stored as JSON.
package protocol StoredValue: Codable, Sendable, Hashable {}

extension StoredValue {
    package var encoded: [UInt8] { StoredJSON.encode(self) }

    /// Decodes the value from JSON. Throws `DecodingError` if the bytes are malformed.
    package init(decoding bytes: [UInt8]) throws { self = try StoredJSON.decode(bytes) }

    /// Decodes the value from JSON; nil if the bytes are malformed.
    package init?(_ bytes: [UInt8]) {
        guard let value = try? Self(decoding: bytes) else { return nil }
        self = value
    }
}

/// JSON with sorted keys, so that equal values have equal bytes unless they contain a set.
package enum StoredJSON {
    package static func encode(_ value: some Encodable) -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.userInfo = AppFile.embeddedAsText
        return Array((try? encoder.encode(value)) ?? Data())
    }

    package static func decode<Value: Decodable>(_ bytes: [UInt8]) throws -> Value {
        let decoder = JSONDecoder()
        decoder.userInfo = AppFile.embeddedAsText
        return try decoder.decode(Value.self, from: Data(bytes))
    }
}

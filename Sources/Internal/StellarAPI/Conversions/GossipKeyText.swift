import StellarPlatform

/// Parses and formats gossip encryption keys.
///
/// A key is 16, 24 or 32 bytes (AES-128, AES-192 or AES-256), written in base64 (RFC 4648) or hexadecimal.
public enum GossipKeyText {
    /// An error that describes an invalid key. It never includes the input, which may be a mistyped secret.
    public enum Problem: Error, Hashable, CustomStringConvertible {
        /// The text is neither base64 nor hexadecimal.
        case notAKey
        /// The key has an unsupported size. The associated value is its size in bytes.
        case wrongSize(Int)

        /// A message that describes the problem and how to generate a key.
        public var description: String {
            switch self {
            case .notAKey: "the key is neither base64 nor hexadecimal; create one with: openssl rand -base64 32"
            case .wrongSize(let count):
                "the key has \(count) bytes, but must have 16, 24 or 32; create one with: openssl rand -base64 32"
            }
        }
    }

    /// The sizes of AES keys, in bytes (FIPS 197 section 5).
    public static let sizes = [16, 24, 32]

    /// Parses a key, ignoring leading and trailing white space.
    ///
    /// Input that is valid in both encodings is read as hexadecimal. For example, 32 hexadecimal digits are a 16-byte
    /// key. Only about one in 10^15 random 24-byte keys has a base64 form that is ambiguous in this way.
    ///
    /// - Throws: ``Problem`` if the encoding or the size is invalid.
    public static func read(_ text: String) throws(Problem) -> [UInt8] {
        let digits = trimmed(text)
        guard !digits.isEmpty else { throw .notAKey }
        let hexadecimal = bytes(hexadecimal: digits)
        let bytes = hexadecimal ?? Data(base64Encoded: String(decoding: digits, as: UTF8.self)).map { Array($0) }
        guard let bytes else { throw .notAKey }
        guard sizes.contains(bytes.count) else { throw .wrongSize(bytes.count) }
        return bytes
    }

    /// Returns the key encoded in base64.
    public static func base64(_ key: [UInt8]) -> String { Data(key).base64EncodedString() }

    private static func trimmed(_ text: String) -> ArraySlice<UInt8> {
        var bytes = Array(text.utf8)[...]
        while let last = bytes.last, last <= 0x20 { bytes.removeLast() }
        while let first = bytes.first, first <= 0x20 { bytes.removeFirst() }
        return bytes
    }

    private static func bytes(hexadecimal digits: ArraySlice<UInt8>) -> [UInt8]? {
        guard digits.count % 2 == 0 else { return nil }
        var bytes: [UInt8] = []
        var index = digits.startIndex
        while index < digits.endIndex {
            guard let high = value(digits[index]), let low = value(digits[index + 1]) else { return nil }
            bytes.append(high << 4 | low)
            index += 2
        }
        return bytes
    }

    private static func value(_ digit: UInt8) -> UInt8? {
        switch digit {
        case 0x30...0x39: digit - 0x30
        case 0x41...0x46: digit - 0x41 + 10
        case 0x61...0x66: digit - 0x61 + 10
        default: nil
        }
    }
}

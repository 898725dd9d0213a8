/// Crockford's Base32 encoding without padding, which is easy to read aloud and type (crockford.com/base32.html).
package enum Base32 {
    private static let digits = Array("0123456789abcdefghjkmnpqrstvwxyz".utf8)

    package static func text(_ bytes: some Sequence<UInt8>) -> String {
        var (text, buffer, bits) = ([UInt8](), 0, 0)
        for byte in bytes {
            (buffer, bits) = (buffer << 8 | Int(byte), bits + 8)
            while bits >= 5 {
                bits -= 5
                text.append(digits[buffer >> bits & 31])
            }
            buffer &= 1 << bits - 1
        }
        if bits > 0 { text.append(digits[buffer << (5 - bits) & 31]) }
        return String(decoding: text, as: UTF8.self)
    }

    /// Decodes text case-insensitively, reading `o` as 0, and `i` and `l` as 1.
    ///
    /// - Returns: The bytes, or `nil` if a character is invalid. Trailing bits that do not fill a byte are dropped.
    package static func bytes(_ text: some StringProtocol) -> [UInt8]? {
        var (bytes, buffer, bits) = ([UInt8](), 0, 0)
        for letter in text.lowercased().utf8 {
            let meant: UInt8 =
                switch letter {
                case UInt8(ascii: "o"): UInt8(ascii: "0")
                case UInt8(ascii: "i"), UInt8(ascii: "l"): UInt8(ascii: "1")
                default: letter
                }
            guard let digit = digits.firstIndex(of: meant) else { return nil }
            (buffer, bits) = (buffer << 5 | digit, bits + 5)
            if bits >= 8 {
                bits -= 8
                bytes.append(UInt8(truncatingIfNeeded: buffer >> bits))
                buffer &= 1 << bits - 1
            }
        }
        return bytes
    }
}

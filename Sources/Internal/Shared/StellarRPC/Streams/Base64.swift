import StellarPlatform

/// Base64 (RFC 4648 section 4) of `-bin` metadata. Encodes without padding and decodes with or without it, as gRPC
/// requires.
package enum Base64 {
    package static func encode(_ bytes: [UInt8]) -> String { Data(bytes).base64EncodedString().filter { $0 != "=" } }

    /// - Returns: nil if the text is not base64.
    package static func decode(_ text: some StringProtocol) -> [UInt8]? {
        // Some clients send the URL alphabet (RFC 4648 section 5).
        var padded = String(text.map { $0 == "-" ? "+" : $0 == "_" ? "/" : $0 })
        if padded.last != "=" { padded += String(repeating: "=", count: -padded.utf8.count & 3) }
        guard padded.utf8.count.isMultiple(of: 4), !padded.dropLast(2).contains("=") else { return nil }
        return Data(base64Encoded: padded).map { [UInt8]($0) }
    }
}

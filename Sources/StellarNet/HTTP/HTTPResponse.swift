/// An HTTP/1 response, whose body may be incomplete (RFC 9112).
package struct HTTPResponse: Sendable, Hashable {
    /// The status code, from 200 to 599.
    package var status: Int
    /// The body, with chunked encoding removed.
    package var body: [UInt8]

    /// Parses a response. Returns nil if the headers are incomplete or the bytes are not HTTP/1.
    package init?(_ bytes: [UInt8]) {
        var rest = bytes[...]
        while rest.starts(with: "HTTP/1.".utf8), let end = rest.range(ofText: "\r\n\r\n") {
            let lines = rest[..<end.lowerBound].split { $0 == UInt8(ascii: "\r") || $0 == UInt8(ascii: "\n") }
            rest = rest[end.upperBound...]
            let words = (lines.first ?? []).split(separator: UInt8(ascii: " "), maxSplits: 2)
            guard words.count > 1, let status = Int(String(decoding: words[1], as: UTF8.self)),
                (100...599).contains(status)
            else { return nil }
            // Skip interim responses, such as 103 (Early Hints).
            if status < 200 { continue }
            let isChunked = lines.dropFirst().contains { line in
                let lower = line.lazy.map { $0 | 0x20 }
                return lower.starts(with: "transfer-encoding:".utf8)
                    && ArraySlice(lower).range(ofText: "chunked") != nil
            }
            self.status = status
            body = isChunked ? Self.joined(rest) : Array(rest)
            return
        }
        return nil
    }

    /// Whether the body contains `text`.
    package func contains(_ text: String) -> Bool { text.isEmpty || body[...].range(ofText: text) != nil }

    /// The content of the chunks, up to the first that is incomplete or malformed.
    private static func joined(_ chunks: ArraySlice<UInt8>) -> [UInt8] {
        var (rest, content): (ArraySlice<UInt8>, [UInt8]) = (chunks, [])
        while let line = rest.range(ofText: "\r\n") {
            let digits = rest[..<line.lowerBound].prefix { $0 != UInt8(ascii: ";") && $0 != UInt8(ascii: " ") }
            guard let size = Int(String(decoding: digits, as: UTF8.self), radix: 16), size > 0 else { break }
            content += rest[line.upperBound...].prefix(size)
            rest = rest[line.upperBound...].dropFirst(size).dropFirst(2)
        }
        return content
    }
}

extension ArraySlice<UInt8> {
    /// `firstRange(of:)` is not specialized for bytes, and cost as much as the connection of a health check.
    fileprivate func range(ofText text: String) -> Range<Int>? {
        let wanted = Array(text.utf8)
        return indices.first { self[$0] == wanted.first && self[$0...].starts(with: wanted) }.map {
            $0..<$0 + wanted.count
        }
    }
}

import StellarCore

/// Reads `.env` files and the files of `env_file`. Errors do not quote the file, because it may contain passwords.
struct EnvFile {
    private static let newline = UInt8(ascii: "\n")
    private static let backslash = UInt8(ascii: "\\")
    /// The escape sequences in double quotes. A dollar sign is escaped again, for the interpolator.
    private static let escapes: [Unicode.Scalar: String] = [
        "a": "\u{7}", "b": "\u{8}", "f": "\u{C}", "n": "\n", "r": "\r", "t": "\t", "v": "\u{B}", "\\": "\\", "$": "$$",
    ]

    private var rest: ArraySlice<UInt8>

    /// Returns the assignments of a file, in order.
    ///
    /// - Parameters:
    ///   - path: The absolute path of the file.
    ///   - place: The reference to the file, for errors.
    ///   - context: Reads the file and collects the errors.
    ///   - isRaw: Whether values are taken literally, as by `docker run --env-file`.
    ///   - lookup: The variables that take precedence in interpolation.
    ///   - earlier: The variables of earlier files.
    static func read(
        _ path: String,
        for place: Located?,
        context: LoadContext,
        isRaw: Bool = false,
        lookup: (String) -> String?,
        earlier: [String: String]
    ) -> [JSONNode.Member] {
        guard let (bytes, start) = context.read(path, for: place) else { return [] }
        var file = EnvFile(rest: bytes[...])
        var own: [String: String] = [:]
        var members: [JSONNode.Member] = []
        while file.skipToStatement() {
            let line = Located(JSONNode(.null, offset: start + file.rest.startIndex), path: "")
            guard context.charge(64, at: line.node.offset) else { break }
            guard let name = file.takeName() else {
                context.fail("expected NAME=value; start a comment with #", at: line)
                _ = file.takeLine()
                continue
            }
            let value: String?
            if file.rest.isEmpty || file.rest.removeFirst() == newline {
                value = lookup(name)
            } else if isRaw {
                value = String(decoding: file.takeLine(), as: UTF8.self)
            } else if let (text, expands) = file.takeValue() {
                value = expands ? context.expand(text, at: line) { lookup($0) ?? own[$0] ?? earlier[$0] } : text
            } else {
                value = context.reject(line, "the value of \(name) has no closing quote")
            }
            guard let value else { continue }
            own[name] = value
            members.append(JSONNode.Member(name, line.node.with(.string(value)), offset: line.node.offset))
        }
        return members
    }

    private static func isBlank(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t")
    }

    /// Skips white space and comments, and returns whether anything follows.
    private mutating func skipToStatement() -> Bool {
        while true {
            rest = rest.drop { Self.isBlank($0) || $0 == Self.newline }
            guard rest.first == UInt8(ascii: "#") else { return !rest.isEmpty }
            _ = takeLine()
        }
    }

    private mutating func takeLine() -> ArraySlice<UInt8> {
        let line = rest.prefix { $0 != Self.newline }
        rest = rest[line.endIndex...]
        return line
    }

    /// Reads up to the `=` or `:`, or to the end of the line.
    private mutating func takeName() -> String? {
        let head = rest.prefix { !"=:\n".utf8.contains($0) }
        rest = rest[head.endIndex...]
        let words = head.split(whereSeparator: Self.isBlank).map { String(decoding: $0, as: UTF8.self) }
        guard let name = words.last, words.count == 1 || words == ["export", name] else { return nil }
        return name.allSatisfy { $0.isLetter || $0.isNumber || "_.-[]".contains($0) } ? name : nil
    }

    /// Reads a value, and says whether variables are substituted in it. Returns nil if a quote is not closed.
    private mutating func takeValue() -> (text: String, expands: Bool)? {
        rest = rest.drop(while: Self.isBlank)
        guard let quote = rest.first, "\"'".utf8.contains(quote) else {
            let line = takeLine()
            let comment = line.indices.dropFirst().first {
                line[$0] == UInt8(ascii: "#") && line[$0 - 1] == UInt8(ascii: " ")
            }
            var text: String = String(decoding: line[..<(comment ?? line.endIndex)], as: UTF8.self)
            // As in Compose, this includes the no-break space that a value gets when it is copied from a web page.
            while text.unicodeScalars.last?.properties.isWhitespace == true { text.unicodeScalars.removeLast() }
            return (text, true)
        }
        rest.removeFirst()
        let expands = quote == UInt8(ascii: "\"")
        var value: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte == quote { return (String(decoding: value, as: UTF8.self), expands) }
            guard byte == Self.backslash, let next = rest.popFirst() else {
                value.append(byte)
                continue
            }
            if expands, let replacement = Self.escapes[Unicode.Scalar(next)] {
                value += replacement.utf8
            } else {
                value += next == quote ? [next] : [byte, next]
            }
        }
        return nil
    }
}

/// A parser for the subset of TOML v1.0.0 that `hosts.toml` uses.
///
/// Supports comments, tables with dotted and quoted names, strings, booleans, integers, inline tables and arrays. To
/// accept files for newer containerd versions, it also reads floats and dates as ``Value/other(_:)``, and a dotted key
/// as one name.
///
/// Preserves order, because hosts are tried in file order, and records each key's line for error messages.
package struct TOMLSubset: Sendable, Hashable {
    package indirect enum Value: Sendable, Hashable {
        case string(String)
        case boolean(Bool)
        case integer(Int)
        case array([Value])
        case table([Entry])
        /// A number with a fraction, a date or a time, as written.
        case other(String)

        /// The kind of the value, for messages.
        package var kind: String {
            switch self {
            case .string: "a string"
            case .boolean: "a boolean"
            case .integer: "a number"
            case .array: "an array"
            case .table: "a table"
            case .other(let text): text
            }
        }
    }

    package struct Entry: Sendable, Hashable {
        package var key: String
        package var value: Value
        package var line: Int
    }

    /// One `[table]`, or the entries before the first (with an empty path).
    package struct Table: Sendable, Hashable {
        package var path: [String]
        package var line: Int
        package var entries: [Entry] = []
    }

    package struct Failure: Error, Sendable, Hashable {
        package let line: Int
        package let message: String
    }

    /// The largest file; a `hosts.toml` has a few hundred bytes.
    package static let maximumSize = 256 << 10
    /// The deepest nesting of arrays; `client` uses two levels.
    private static let maximumDepth = 8

    package private(set) var tables: [Table]

    package init(parsing text: String) throws(Failure) {
        var parser = Parser(text)
        tables = try parser.document()
    }

    private struct Parser {
        let characters: [Character]
        var index = 0
        var line = 1

        init(_ text: String) {
            characters = Array(text)
        }

        var current: Character? { index < characters.count ? characters[index] : nil }

        func failure(_ message: String) -> Failure { Failure(line: line, message: message) }

        mutating func advance() {
            if current?.isNewline == true { line += 1 }
            index += 1
        }

        /// Skips spaces and comments, and line ends if `lines` is true.
        mutating func skipBlank(lines: Bool) {
            while let character = current {
                if character == "#" {
                    while current?.isNewline == false { advance() }
                } else if character == " " || character == "\t" || (lines && character.isNewline) {
                    advance()
                } else {
                    return
                }
            }
        }

        mutating func endOfLine() throws(Failure) {
            skipBlank(lines: false)
            guard let character = current else { return }
            guard character.isNewline else { throw failure("'\(character)' is unexpected here") }
        }

        mutating func document() throws(Failure) -> [Table] {
            var tables = [Table(path: [], line: 1)]
            while true {
                skipBlank(lines: true)
                guard let character = current else { return tables }
                if character == "[" {
                    let start = line
                    advance()
                    let isElement = current == "["
                    if isElement { advance() }
                    let path = try dottedKey()
                    for _ in 0..<(isElement ? 2 : 1) {
                        guard current == "]" else { throw failure("']' is missing after the table's name") }
                        advance()
                    }
                    try endOfLine()
                    if !isElement, let earlier = tables.first(where: { $0.path == path && !path.isEmpty }) {
                        throw Failure(
                            line: start,
                            message:
                                "the table [\(path.joined(separator: "."))] is already defined on line \(earlier.line)"
                        )
                    }
                    tables.append(Table(path: path, line: start))
                } else {
                    let entry = try pair(depth: 0)
                    try endOfLine()
                    let table = tables.count - 1
                    guard !tables[table].entries.contains(where: { $0.key == entry.key }) else {
                        throw Failure(line: entry.line, message: "'\(entry.key)' is set twice")
                    }
                    tables[table].entries.append(entry)
                }
            }
        }

        private mutating func pair(depth: Int) throws(Failure) -> Entry {
            let start = line
            let key = try dottedKey().joined(separator: ".")
            guard current == "=" else { throw failure("'=' is missing after '\(key)'") }
            advance()
            skipBlank(lines: false)
            return Entry(key: key, value: try value(depth: depth), line: start)
        }

        private mutating func inlineTable(depth: Int) throws(Failure) -> Value {
            advance()
            var entries: [Entry] = []
            while true {
                skipBlank(lines: true)
                guard let character = current else { throw failure("'}' is missing at the end of a table") }
                if character == "}" {
                    advance()
                    return .table(entries)
                }
                entries.append(try pair(depth: depth + 1))
                skipBlank(lines: true)
                if current == "," {
                    advance()
                } else if current != "}" {
                    throw failure("',' or '}' is missing in a table")
                }
            }
        }

        mutating func dottedKey() throws(Failure) -> [String] {
            var path: [String] = []
            while true {
                skipBlank(lines: false)
                path.append(try key())
                skipBlank(lines: false)
                guard current == "." else { return path }
                advance()
            }
        }

        mutating func key() throws(Failure) -> String {
            if current == "\"" || current == "'" { return try string() }
            var name = ""
            while let character = current,
                character.isASCII && (character.isLetter || character.isNumber || character == "_" || character == "-")
            {
                name.append(character)
                advance()
            }
            guard !name.isEmpty else {
                throw failure(current.map { "expected a name, not '\($0)'" } ?? "a name is missing")
            }
            return name
        }

        mutating func value(depth: Int) throws(Failure) -> Value {
            guard let character = current, !character.isNewline else { throw failure("a value is missing") }
            switch character {
            case "\"", "'": return .string(try string())
            case "[", "{":
                guard depth < maximumDepth else { throw failure("values are nested too deeply") }
                return try character == "[" ? array(depth: depth) : inlineTable(depth: depth)
            default:
                var word = ""
                while let next = current, !next.isWhitespace, !next.isNewline, !",]}#".contains(next) {
                    word.append(next)
                    advance()
                }
                if word == "true" { return .boolean(true) }
                if word == "false" { return .boolean(false) }
                if let number = Int(word) { return .integer(number) }
                let isNumber = word.first.map { $0.isASCII && ($0.isNumber || "+-".contains($0)) } ?? false
                if isNumber || ["inf", "nan"].contains(word) { return .other(word) }
                throw failure("invalid value '\(word)': strings must be quoted")
            }
        }

        mutating func array(depth: Int) throws(Failure) -> Value {
            advance()
            var values: [Value] = []
            while true {
                skipBlank(lines: true)
                guard let character = current else { throw failure("']' is missing at the end of an array") }
                if character == "]" {
                    advance()
                    return .array(values)
                }
                values.append(try value(depth: depth + 1))
                skipBlank(lines: true)
                if current == "," {
                    advance()
                } else if current != "]" {
                    throw failure("',' or ']' is missing in an array")
                }
            }
        }

        mutating func string() throws(Failure) -> String {
            let quote: Character = current ?? "\""
            advance()
            if current == quote, index + 1 < characters.count, characters[index + 1] == quote {
                return try longString(quote)
            }
            var text = ""
            while let character = current, !character.isNewline {
                advance()
                if character == quote { return text }
                guard character == "\\", quote == "\"" else {
                    text.append(character)
                    continue
                }
                text.append(try escaped())
            }
            throw failure("the closing \(quote) is missing")
        }

        /// Parses a multi-line string.
        private mutating func longString(_ quote: Character) throws(Failure) -> String {
            advance()
            advance()
            if current?.isNewline == true { advance() }
            var text = ""
            while let character = current {
                advance()
                if character == quote, characters[index...].prefix(2).allSatisfy({ $0 == quote }),
                    index + 1 < characters.count
                {
                    advance()
                    advance()
                    return text
                }
                guard character == "\\", quote == "\"" else {
                    text.append(character)
                    continue
                }
                if current?.isNewline == true { skipBlank(lines: true) } else { text.append(try escaped()) }
            }
            throw failure("the closing \(quote)\(quote)\(quote) is missing")
        }

        mutating func escaped() throws(Failure) -> Character {
            let character = current
            advance()
            switch character {
            case "n": return "\n"
            case "t": return "\t"
            case "r": return "\r"
            case "\\": return "\\"
            case "\"": return "\""
            case "u", "U":
                let count = character == "u" ? 4 : 8
                let digits = String(characters[index..<min(index + count, characters.count)])
                guard digits.count == count, let number = UInt32(digits, radix: 16), let scalar = Unicode.Scalar(number)
                else { throw failure("'\\\(character ?? "u")\(digits)' is not a valid character") }
                index += count
                return Character(scalar)
            default:
                throw failure("'\\\(character.map(String.init) ?? "")' is not a valid escape sequence")
            }
        }
    }
}

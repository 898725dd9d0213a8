import FoundationEssentials

/// A Swift file of the project, with its comments and strings separated from its code.
struct SourceFile {
    var path: String
    var lines: [Substring]
    /// Each line with its comments and string contents blanked out.
    var code: [String]

    init?(path: String) {
        guard let data = FileManager.default.contents(atPath: path) else { return nil }
        self.init(path: path, text: String(decoding: data, as: UTF8.self))
    }

    init(path: String, text: String) {
        self.path = path
        lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        code = Self.code(lines)
    }

    private static func code(_ lines: [Substring]) -> [String] {
        var state = State.code
        return lines.map { line in
            var out = ""
            var rest = line[...]
            // A single-line string cannot continue on the next line.
            if state == .string { state = .code }
            while let character = rest.first {
                switch state {
                case .code where rest.hasPrefix("//"): return out
                case .code where rest.hasPrefix("/*"): state = .comment
                case .code where rest.hasPrefix("\"\"\""):
                    state = .longString
                    rest = rest.dropFirst(2)
                case .code where character == "\"": state = .string
                case .comment where rest.hasPrefix("*/"):
                    state = .code
                    rest = rest.dropFirst()
                case .string where character == "\\", .longString where character == "\\":
                    // Keep the code inside an interpolation, and skip any other escape sequence.
                    if rest.hasPrefix("\\(") {
                        let inner = interpolation(rest.dropFirst(2))
                        out += " \(inner) "
                        rest = rest.dropFirst(inner.count + 2)
                    } else {
                        rest = rest.dropFirst()
                    }
                case .string where character == "\"": state = .code
                case .longString where rest.hasPrefix("\"\"\""):
                    state = .code
                    rest = rest.dropFirst(2)
                case .code: out.append(character)
                default: out.append(" ")
                }
                rest = rest.dropFirst()
            }
            return out
        }
    }

    private static func interpolation(_ text: Substring) -> Substring {
        var depth = 1
        for index in text.indices {
            if text[index] == "(" { depth += 1 }
            if text[index] == ")" { depth -= 1 }
            if depth == 0 { return text[..<index] }
        }
        return text
    }

    private enum State {
        case code, comment, string, longString
    }
}

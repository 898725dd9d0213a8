import StellarCore

/// Substitutes variables in a string, as in the section "Interpolation" of the Compose Specification.
///
/// The forms are `$NAME`, `${NAME}`, `${NAME-default}`, `${NAME+replacement}` and `${NAME?message}`. With a colon before
/// the operator, an empty variable counts as unset. `$$` is a dollar sign, and so is a `$` that starts none of these.
struct Interpolator {
    enum Failure: Error, Hashable, CustomStringConvertible {
        case invalidSyntax
        case required(name: String, message: String)
        case tooDeep
        case tooLarge

        var description: String {
            switch self {
            case .invalidSyntax:
                "invalid variable reference: use ${NAME} or ${NAME:-default}, or write $$ for a literal $"
            case .required(let name, let message):
                "the required variable \(name) has no value\(message.isEmpty ? "" : " (\(quoted(message)))"); "
                    + "set it in .env or in the environment"
            case .tooDeep: "variables are nested more than \(Interpolator.maximumDepth) levels deep"
            case .tooLarge: "the value is too large after variables are substituted"
            }
        }
    }

    private static let maximumDepth = 32

    private let limit: Int
    /// The number of bytes that were produced so far.
    private(set) var size = 0
    /// The variables that were used without a value or a default.
    private(set) var unset: Set<String> = []

    /// Creates an interpolator that produces at most `limit` bytes in total.
    init(limit: Int) {
        self.limit = limit
    }

    mutating func expand(_ text: String, lookup: (String) -> String?) throws(Failure) -> String {
        try expand(Array(text.utf8)[...], depth: 0, lookup: lookup)
    }

    private mutating func expand(
        _ text: ArraySlice<UInt8>,
        depth: Int,
        lookup: (String) -> String?
    ) throws(Failure) -> String {
        guard depth <= Self.maximumDepth else { throw .tooDeep }
        var rest = text
        var result = ""
        while let dollar = rest.firstIndex(of: UInt8(ascii: "$")) {
            result += try counted(String(decoding: rest[..<dollar], as: UTF8.self))
            rest = rest[(dollar + 1)...]
            if rest.first == UInt8(ascii: "{") {
                guard let end = Self.closingBrace(in: rest) else { throw .invalidSyntax }
                result += try substitute(rest[..<end].dropFirst(), depth: depth, lookup: lookup)
                rest = rest[(end + 1)...]
            } else if let name = Self.takeName(from: &rest) {
                result += try value(of: name, lookup: lookup)
            } else {
                result += try counted("$")
                if rest.first == UInt8(ascii: "$") { rest.removeFirst() }
            }
        }
        return try result + counted(String(decoding: rest, as: UTF8.self))
    }

    /// Evaluates the text between `${` and `}`.
    private mutating func substitute(
        _ expression: ArraySlice<UInt8>,
        depth: Int,
        lookup: (String) -> String?
    ) throws(Failure) -> String {
        var rest = expression
        guard let name = Self.takeName(from: &rest) else { throw .invalidSyntax }
        if rest.isEmpty { return try value(of: name, lookup: lookup) }
        var value = lookup(name)
        if rest.first == UInt8(ascii: ":") {
            rest.removeFirst()
            if value == "" { value = nil }
        }
        switch (rest.popFirst().map(Unicode.Scalar.init), value) {
        case ("-", let value?), ("?", let value?): return try counted(value)
        case ("-", nil), ("+", .some): return try expand(rest, depth: depth + 1, lookup: lookup)
        case ("+", nil): return ""
        case ("?", nil): throw .required(name: name, message: try expand(rest, depth: depth + 1, lookup: lookup))
        default: throw .invalidSyntax
        }
    }

    private mutating func value(of name: String, lookup: (String) -> String?) throws(Failure) -> String {
        if let value = lookup(name) { return try counted(value) }
        unset.insert(name)
        return ""
    }

    private mutating func counted(_ text: String) throws(Failure) -> String {
        size += text.utf8.count
        guard size <= limit else { throw .tooLarge }
        return text
    }

    private static func takeName(from text: inout ArraySlice<UInt8>) -> String? {
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        let letters = UInt8(ascii: "a")...UInt8(ascii: "z")
        let name = text.prefix { letters.contains($0 | 0x20) || digits.contains($0) || $0 == UInt8(ascii: "_") }
        guard let first = name.first, !digits.contains(first) else { return nil }
        text = text[name.endIndex...]
        return String(decoding: name, as: UTF8.self)
    }

    /// The brace that matches the first one or, if the braces are unbalanced, the last closing brace.
    private static func closingBrace(in text: ArraySlice<UInt8>) -> Int? {
        var open = 0
        for index in text.indices {
            if text[index] == UInt8(ascii: "{") { open += 1 }
            if text[index] == UInt8(ascii: "}") { open -= 1 }
            if open == 0 { return index }
        }
        return text.lastIndex(of: UInt8(ascii: "}"))
    }
}

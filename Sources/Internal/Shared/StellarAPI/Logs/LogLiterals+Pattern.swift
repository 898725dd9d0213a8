extension LogLiterals {
    /// Finds texts of which every match of a valid `Regex` contains one: the longest plain text of each alternative.
    ///
    /// It knows only the common syntax. Returns nil for any other pattern, and if an alternative has no such text.
    package init?(requiredBy pattern: String) {
        let option: [UInt8] = Array("(?i)".utf8)
        let ignoresCase: Bool = pattern.utf8.starts(with: option)
        let body: ArraySlice<UInt8> = Array(pattern.utf8).dropFirst(ignoresCase ? option.count : 0)
        var scanner: PatternScanner = PatternScanner(body, ignoresCase: ignoresCase)
        guard let texts = scanner.longestTexts() else { return nil }
        self.init(texts.map { Array($0.prefix(Self.maximumBytes / Self.maximumCount)) }, ignoresCase: ignoresCase)
    }
}

/// Splits a regular expression into runs of characters that match only themselves.
private struct PatternScanner {
    private enum Token {
        case plain(UInt8)
        /// A quantifier or a possible accent, so the previous character need not occur as it is.
        case modifier
        /// A class or an anchor.
        case other
        case groupStart, groupEnd, alternative
    }

    private static let escapedCharacters: [UInt8] = Array(#"\.^$|?*+()[]{}/-""#.utf8)
    private static let escapedClasses: [UInt8] = Array("dDwWsSbBt".utf8)

    private var rest: ArraySlice<UInt8>
    /// The characters that also match a character outside ASCII, such as K for the Kelvin sign.
    private let ambiguous: [UInt8]

    init(_ pattern: ArraySlice<UInt8>, ignoresCase: Bool) {
        rest = pattern
        ambiguous = Array((ignoresCase ? ";`KkSs" : ";`K").utf8)
    }

    /// Returns the longest run outside groups in each alternative, or nil if the syntax is unknown.
    mutating func longestTexts() -> [[UInt8]]? {
        var alternatives: [[[UInt8]]] = []
        var runs: [[UInt8]] = [[]]
        var depth: Int = 0
        while let byte = rest.popFirst() {
            guard let token = token(startingWith: byte) else { return nil }
            switch token {
            case .plain(let character) where depth == 0 && !ambiguous.contains(character):
                runs[runs.count - 1].append(character)
                continue
            case .alternative where depth == 0: alternatives.append(exchange(&runs, with: []))
            case .modifier: _ = runs[runs.count - 1].popLast()
            case .groupStart: depth += 1
            case .groupEnd: depth -= 1
            case .plain, .alternative, .other: break
            }
            runs.append([])
        }
        return (alternatives + [runs]).map { runs in runs.max { $0.count < $1.count } ?? [] }
    }

    private mutating func token(startingWith byte: UInt8) -> Token? {
        switch Unicode.Scalar(byte) {
        case "\\": return escape()
        case "[": return skipClass() ? .other : nil
        case "{": return skipRepetitions() ? .modifier : nil
        case "(": return skipGroupKind() ? .groupStart : nil
        case ")": return .groupEnd
        case "|": return .alternative
        case "?", "*", "+": return .modifier
        case ".", "^", "$", "]", "}": return .other
        default: return byte >= 0x80 ? .modifier : byte < 0x20 ? .other : .plain(byte)
        }
    }

    private mutating func escape() -> Token? {
        guard let byte = rest.popFirst() else { return nil }
        if Self.escapedCharacters.contains(byte) { return .plain(byte) }
        return Self.escapedClasses.contains(byte) ? .other : nil
    }

    /// Accepts a class that has no other class in it, and does not start with `]`.
    private mutating func skipClass() -> Bool {
        _ = skip("^")
        guard !skip("]") else { return false }
        while let byte = rest.popFirst(), byte != UInt8(ascii: "[") {
            if byte == UInt8(ascii: "]") { return true }
            if byte == UInt8(ascii: "\\"), escape() == nil { break }
        }
        return false
    }

    private mutating func skipRepetitions() -> Bool {
        rest = rest.drop { "0123456789,".utf8.contains($0) }
        return skip("}")
    }

    /// Accepts a plain group, with or without a capture. Other kinds can change the meaning of what follows.
    private mutating func skipGroupKind() -> Bool { skip("?:") || !(skip("?") || skip("*")) }

    private mutating func skip(_ text: String) -> Bool {
        guard rest.starts(with: text.utf8) else { return false }
        rest = rest.dropFirst(text.utf8.count)
        return true
    }
}

/// Reads typed values from a ``JSONNode``, collecting all errors instead of stopping at the first.
///
/// An invalid value is reported once and then treated as missing, so that one mistake produces one error.
package struct DocumentReader {
    private var found: [(offset: Int, error: AppFileError)] = []

    /// The maximum number of errors to return. One more entry counts the rest.
    package static let maximumErrors = 1000

    /// Whether to check the ranges of durations and the lengths of lists. False for stored documents.
    let appliesLimits: Bool

    package init(appliesLimits: Bool = true) {
        self.appliesLimits = appliesLimits
    }

    /// Records an error at the given path and byte offset.
    package mutating func report(_ path: String, at offset: Int, _ message: String) {
        found.append((offset, AppFileError(path: path, message: message)))
    }

    /// All errors in document order, with lines and columns if the text is given.
    package func errors(in bytes: [UInt8]?) -> [AppFileError] {
        let sorted = found.enumerated().sorted { ($0.element.offset, $0.offset) < ($1.element.offset, $1.offset) }
        var positions = bytes.map { TextPositions(in: $0) }
        var errors = sorted.prefix(Self.maximumErrors).map { item in
            var error = item.element.error
            if let (line, column) = positions?.position(of: item.element.offset) {
                error.line = line
                error.column = column
            }
            return error
        }
        if sorted.count > errors.count {
            let rest = sorted.count - errors.count
            errors.append(AppFileError(path: "", message: "and \(rest) more error\(rest == 1 ? "" : "s")"))
        }
        return errors
    }

    /// The members of one object.
    package struct Fields {
        /// The path of the object.
        package let path: String
        package let offset: Int
        fileprivate var nodes: [String: JSONNode] = [:]

        /// The path of a member.
        package func path(_ name: String) -> String {
            path.isEmpty ? name : "\(path).\(name)"
        }

        /// The member's node; nil if it is missing or null.
        package func node(_ name: String) -> JSONNode? {
            guard let node = nodes[name], node.value != .null else { return nil }
            return node
        }

        /// Whether the member is present with the value null, as in YAML's `name:` without a value.
        package func isNull(_ name: String) -> Bool { nodes[name]?.value == .null }

        /// The offset of the member, or of the object if there is no such member.
        package func offset(_ name: String) -> Int { nodes[name]?.offset ?? offset }
    }

    /// Decodes an object's members, matching names case-insensitively. An unknown name is reported with its entry in
    /// `hints`, or else with the closest known name.
    package mutating func object(
        _ node: JSONNode,
        _ path: String,
        of what: String,
        known: [String],
        hints: [String: String] = [:]
    ) -> Fields? {
        guard case .object(let members) = node.value else {
            report(path, at: node.offset, "expected an object (\(what)), not \(node.typeDescription)")
            return nil
        }
        var fields = Fields(path: path, offset: node.offset)
        for member in members {
            let lower = member.name.lowercased()
            guard let name = known.first(where: { $0.lowercased() == lower }) else {
                let hint =
                    hints[lower] ?? Suggestion.nearest(to: lower, in: known).map { "did you mean \(quoted($0))?" }
                let shown = fields.path(Self.shown(member.name))
                let rule = "unknown field in \(what)"
                report(
                    shown,
                    at: member.offset,
                    hint.map { "\(rule); \($0)" } ?? "\(rule) (\(known.joined(separator: ", ")))"
                )
                continue
            }
            if fields.nodes[name] != nil {
                report(fields.path(name), at: member.offset, "is given twice; keep one")
            } else {
                fields.nodes[name] = member.node
            }
        }
        return fields
    }

    /// Formats a member name for a path, quoting it if it has unusual characters.
    private static func shown(_ name: String) -> String {
        name.utf8.count <= 80 && Name.isWord(name, marks: "_-") ? name : quoted(name)
    }

    // MARK: Values

    /// A node with its path.
    package struct Place {
        package var node: JSONNode
        package var path: String
    }

    /// Reports a node of the wrong type, with the fix if there is an easy one.
    package mutating func expected(_ what: String, _ node: JSONNode, _ path: String, fix: String? = nil) {
        let end = fix.map { "; \($0)" } ?? ""
        report(path, at: node.offset, "expected \(what), not \(node.typeDescription)\(end)")
    }

    package mutating func string(_ node: JSONNode, _ path: String) -> String? {
        guard case .string(let text) = node.value else {
            switch node.value {
            case .number, .bool: expected("a string", node, path, fix: "write it in quotes")
            default: expected("a string", node, path)
            }
            return nil
        }
        // A NUL would truncate the value when it is passed as a C string.
        guard !text.utf8.contains(0) else {
            report(path, at: node.offset, "\(quoted(text)) contains a NUL character")
            return nil
        }
        return text
    }

    package mutating func string(_ fields: Fields, _ name: String) -> String? {
        fields.node(name).flatMap { string($0, fields.path(name)) }
    }

    package mutating func bool(_ fields: Fields, _ name: String) -> Bool? {
        guard let node = fields.node(name) else { return nil }
        guard case .bool(let value) = node.value else {
            let isQuoted = [.string("true"), .string("false")].contains(node.value)
            expected("true or false", node, fields.path(name), fix: isQuoted ? "write it without quotes" : nil)
            return nil
        }
        return value
    }

    /// A whole number within a range.
    ///
    /// - Parameter what: the kind of number, for the error: `a port`.
    package mutating func integer(
        _ node: JSONNode,
        _ path: String,
        _ what: String,
        in range: ClosedRange<UInt64>
    ) -> UInt64? {
        guard case .number(let text) = node.value else {
            var isQuoted = false
            if case .string(let text) = node.value { isQuoted = ExactDecimal(text) != nil }
            expected("a number", node, path, fix: isQuoted ? "write it without quotes" : nil)
            return nil
        }
        guard let value = ExactDecimal(text)?.integer(), range.contains(value) else {
            let shown = text.utf8.count <= 40 ? text : text.prefix(40) + "…"
            let message = "invalid value \(shown): expected \(what) (\(range.lowerBound)-\(range.upperBound))"
            report(path, at: node.offset, message)
            return nil
        }
        return value
    }

    package mutating func integer(
        _ fields: Fields,
        _ name: String,
        _ what: String,
        in range: ClosedRange<UInt64>
    ) -> UInt64? {
        fields.node(name).flatMap { integer($0, fields.path(name), what, in: range) }
    }

    package mutating func port(_ node: JSONNode, _ path: String) -> UInt16? {
        integer(node, path, "a port", in: 1...65_535).map { UInt16($0) }
    }

    /// Reads a duration in Go's syntax, and checks its range.
    package mutating func duration(
        _ fields: Fields,
        _ name: String,
        in range: ClosedRange<Duration>
    ) -> Duration? {
        guard let node = fields.node(name) else { return nil }
        let example = "a duration such as \"30s\" or \"1m30s\""
        guard case .string(let text) = node.value else {
            expected(example, node, fields.path(name))
            return nil
        }
        guard let value = GoDuration.parse(text) else {
            let fix = GoDuration.parse(text + "s").map { "; did you mean \(quoted(GoDuration.format($0)))?" } ?? ""
            report(fields.path(name), at: node.offset, "invalid value \(quoted(text)): expected \(example)\(fix)")
            return nil
        }
        guard range.contains(value) || !appliesLimits && value > .zero else {
            let (low, high) = (GoDuration.format(range.lowerBound), GoDuration.format(range.upperBound))
            report(fields.path(name), at: node.offset, "\(quoted(text)) is out of range (\(low) to \(high))")
            return nil
        }
        return value
    }

    /// Returns the elements of a list with their paths, or an empty array if the list is missing.
    ///
    /// - Parameter what: the kind of elements, for an error: `services`.
    package mutating func list(_ fields: Fields, _ name: String, of what: String) -> [Place] {
        guard let node = fields.node(name) else { return [] }
        guard case .array(let elements) = node.value else {
            var fix: String?
            if case .string(let text) = node.value {
                let isCommand = ["args", "command", "entrypoint"].contains(name)
                let items = isCommand ? text.split(separator: " ").prefix(8) : [text[...]]
                fix = "write a list: [\(items.map { quoted($0) }.joined(separator: ", "))]"
            }
            expected("a list of \(what)", node, fields.path(name), fix: fix)
            return []
        }
        return elements.enumerated().map { Place(node: $1, path: "\(fields.path(name))[\($0)]") }
    }

    /// Reads a list of strings. Elements of other types are reported and skipped.
    package mutating func strings(
        _ fields: Fields,
        _ name: String,
        of what: String = "strings"
    ) -> [(text: String, place: Place)] {
        var result: [(String, Place)] = []
        for place in list(fields, name, of: what) {
            if let text = string(place.node, place.path) { result.append((text, place)) }
        }
        return result
    }

    /// Reads an object with arbitrary keys and string values.
    package mutating func stringMap(_ fields: Fields, _ name: String) -> [(key: String, value: String, place: Place)] {
        guard let node = fields.node(name) else { return [] }
        guard case .object(let members) = node.value else {
            expected("an object of strings", node, fields.path(name))
            return []
        }
        var seen: Set<String> = []
        var result: [(String, String, Place)] = []
        for member in members {
            let path = fields.path(name) + "." + Self.shown(member.name)
            guard seen.insert(member.name).inserted else {
                report(path, at: member.offset, "is given twice; keep one")
                continue
            }
            if let value = string(member.node, path) {
                result.append((member.name, value, Place(node: member.node, path: path)))
            }
        }
        return result
    }
}

/// Suggests corrections for misspelled names.
package enum Suggestion {
    /// Returns the known name with the smallest edit distance, if it is close enough. Otherwise, returns the only known
    /// name that contains `name` as a word, such as `max_retries` for `retries`.
    package static func nearest(to name: String, in known: [String]) -> String? {
        guard name.utf8.count <= 40 else { return nil }  // longer than any misspelled field name
        let best = known.map { (name: $0, distance: distance(Array(name.utf8), Array($0.lowercased().utf8))) }
            .min { $0.distance < $1.distance }
        if let best, best.distance <= max(1, best.name.utf8.count / 3) { return best.name }
        // Swapping two letters counts as two edits, which is over the limit for a short name.
        if let anagram = known.first(where: { $0.utf8.sorted() == name.utf8.sorted() }) { return anagram }
        let containing = known.filter { $0.split(separator: "_").contains { $0 == name } }
        return containing.count == 1 ? containing[0] : nil
    }

    /// Returns the Levenshtein distance between two byte strings.
    package static func distance(_ a: [UInt8], _ b: [UInt8]) -> Int {
        var previous = Array(0...b.count)
        for (i, x) in a.enumerated() {
            var current = [i + 1]
            for (j, y) in b.enumerated() {
                current.append(min(previous[j + 1] + 1, current[j] + 1, previous[j] + (x == y ? 0 : 1)))
            }
            previous = current
        }
        return previous[b.count]
    }
}

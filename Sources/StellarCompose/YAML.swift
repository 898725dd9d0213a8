package import StellarCore

/// Converts JSON to block-style YAML 1.2.
package enum YAML {
    package static func text(_ node: JSONNode) -> String { lines(node).map { $0 + "\n" }.joined() }

    private static func lines(_ node: JSONNode) -> [String] {
        switch node.value {
        case .object(let members) where !members.isEmpty:
            return members.flatMap { member in nested(scalar(member.name) + ":", member.node, isInList: false) }
        case .array(let elements) where !elements.isEmpty:
            return elements.flatMap { nested("-", $0, isInList: true) }
        case .string(let text): return [scalar(text)]
        default: return [node.text(indented: false)]
        }
    }

    private static func nested(_ start: String, _ node: JSONNode, isInList: Bool) -> [String] {
        let inner = lines(node)
        let isBlock = node.objectMembers?.isEmpty == false || node.arrayElements?.isEmpty == false
        guard isBlock else { return ["\(start) \(inner[0])"] }
        guard isInList else { return [start] + inner.map { "  \($0)" } }
        return ["\(start) \(inner[0])"] + inner.dropFirst().map { "  \($0)" }
    }

    /// Formats a string, quoting it if YAML could read it as another type or as syntax.
    private static func scalar(_ text: String) -> String {
        let words = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"]
        let isPlain =
            text.first.map { $0.isASCII && $0.isLetter } ?? false && !words.contains(text.lowercased())
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-./@".contains($0)) }
        return isPlain ? text : JSONNode(.string(text)).text(indented: false)
    }
}

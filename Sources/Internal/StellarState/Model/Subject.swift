/// A message subject or subject pattern in NATS syntax: words separated by dots. In a pattern, `*` matches one word and
/// a final `>` matches one or more.
package struct Subject: Hashable, Sendable {
    package static let maximumBytes = 255

    private let words: [Substring]

    /// Returns nil if the text is too long or has an empty word, a space, a control character, or a `>` before the end.
    package init?(_ text: String) {
        guard text.utf8.count <= Self.maximumBytes, text.utf8.allSatisfy({ $0 > 0x20 && $0 != 0x7F }) else {
            return nil
        }
        words = text.split(separator: ".", omittingEmptySubsequences: false)
        guard !words.contains(""), !words.dropLast().contains(">") else { return nil }
    }

    package var isPattern: Bool { words.contains("*") || words.last == ">" }

    /// Whether this pattern matches a subject.
    package func matches(_ subject: Subject) -> Bool {
        for (index, word) in words.enumerated() {
            if word == ">" { return subject.words.count > index }
            guard index < subject.words.count, word == "*" || word == subject.words[index] else { return false }
        }
        return words.count == subject.words.count
    }
}

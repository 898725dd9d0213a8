/// The subject of a message between programs, or a pattern of subjects, as in NATS: words with dots between them. In a pattern `*`
/// stands for one word, and `>` at the end for one or more.
package struct Subject: Hashable, Sendable {
    package static let maximumBytes = 255

    private let words: [Substring]

    /// - Returns: nil for an empty word, a space or a control character, or a `>` that is not the end.
    package init?(_ text: String) {
        guard text.utf8.count <= Self.maximumBytes, text.utf8.allSatisfy({ $0 > 0x20 && $0 != 0x7F }) else {
            return nil
        }
        words = text.split(separator: ".", omittingEmptySubsequences: false)
        guard !words.contains(""), !words.dropLast().contains(">") else { return nil }
    }

    package var isPattern: Bool { words.contains("*") || words.last == ">" }

    /// Whether this pattern stands for a subject.
    package func matches(_ subject: Subject) -> Bool {
        for (index, word) in words.enumerated() {
            if word == ">" { return subject.words.count > index }
            guard index < subject.words.count, word == "*" || word == subject.words[index] else { return false }
        }
        return words.count == subject.words.count
    }
}

/// A set of key-value labels, written as `key=value`.
///
/// Iteration is sorted by key, so equal labels always produce the same output.
public struct Labels: Sendable, Hashable, ExpressibleByDictionaryLiteral {
    /// The labels as a dictionary.
    public var dictionary: [String: String]

    /// Creates labels from a dictionary.
    public init(_ dictionary: [String: String] = [:]) {
        self.dictionary = dictionary
    }

    /// Creates labels from a dictionary literal. If a key occurs more than once, the last value is used.
    public init(dictionaryLiteral elements: (String, String)...) {
        dictionary = Dictionary(elements, uniquingKeysWith: { $1 })
    }

    /// Accesses the value for a key. The value is `nil` if there is no such label.
    public subscript(key: String) -> String? {
        get { dictionary[key] }
        set { dictionary[key] = newValue }
    }

    /// The labels as `key=value` strings, sorted by key.
    public var list: [String] { map { "\($0.key)=\($0.value)" } }

    /// Whether there are no labels.
    public var isEmpty: Bool { dictionary.isEmpty }

    /// Splits a `key=value` string at its first `=`.
    ///
    /// For example, `a=b=c` has the key `a` and the value `b=c`. A string without `=` is a key with an empty value.
    ///
    /// - Returns: The key and the value, or `nil` if the key is empty.
    public static func split(_ text: String) -> (key: String, value: String)? {
        let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard let key = parts.first, !key.isEmpty else { return nil }
        return (String(key), parts.count == 2 ? String(parts[1]) : "")
    }

    /// The maximum combined size of a label's key and value, in bytes. containerd rejects larger labels.
    public static let maximumBytes = 4096
}

extension Labels: Sequence {
    /// Returns an iterator over the labels, sorted by key.
    public func makeIterator() -> IndexingIterator<[(key: String, value: String)]> {
        dictionary.sorted { $0.key < $1.key }.map { (key: $0.key, value: $0.value) }.makeIterator()
    }
}

extension Labels: Codable {
    /// Decodes labels from a dictionary of strings.
    public init(from decoder: any Decoder) throws {
        dictionary = try decoder.singleValueContainer().decode([String: String].self)
    }

    /// Encodes the labels as a dictionary of strings.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(dictionary)
    }
}

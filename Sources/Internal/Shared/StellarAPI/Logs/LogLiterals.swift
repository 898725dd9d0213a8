import StellarCore
package import StellarPlatform

/// Plain texts of which a log line must contain at least one. Their size is limited, and so is the cost of a search.
package struct LogLiterals: Sendable {
    /// Each text costs one pass over a line.
    package static let maximumCount: Int = 8
    /// The total size of the texts, which is also the most comparisons for each byte of a log.
    package static let maximumBytes: Int = 256

    package let texts: [[UInt8]]
    /// Whether ASCII letters match in either case.
    package let ignoresCase: Bool
    private let finders: [TextFinder]

    /// Returns nil if there are no texts, if one is empty, or if they exceed a limit.
    package init?(_ texts: [[UInt8]], ignoresCase: Bool) {
        guard (1...Self.maximumCount).contains(texts.count), texts.allSatisfy({ !$0.isEmpty }),
            texts.joined().count <= Self.maximumBytes
        else { return nil }
        self.texts = texts
        self.ignoresCase = ignoresCase
        finders = texts.map { TextFinder($0, ignoresCase: ignoresCase) }
    }

    /// Returns nil if the request is not a search.
    package init?(of request: ReplicaLogsRequest) throws {
        guard !request.searchTexts.isEmpty else { return nil }
        guard let literals = LogLiterals(request.searchTexts.map { Array($0) }, ignoresCase: request.searchIgnoresCase)
        else {
            throw StellarError(
                .invalidArgument,
                "search_texts: use up to \(Self.maximumCount) non-empty texts, of \(Self.maximumBytes) bytes in total"
            )
        }
        self = literals
    }

    package func occur(in line: UnsafeRawBufferPointer) -> Bool { finders.contains { $0.occurs(in: line) } }

    package func occur(in line: Data) -> Bool {
        line.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) -> Bool in occur(in: bytes) }
    }
}

extension ReplicaLogsRequest {
    /// Asks for the lines that may match a search. It clears `last`, which the caller applies to the matches with a ``LogTail``.
    package mutating func search(for literals: LogLiterals?) {
        clearLast()
        searchTexts = literals?.texts.map { Data($0) } ?? []
        searchIgnoresCase = literals?.ignoresCase ?? false
    }
}

/// Drops the records of one output stream that cannot be part of a matching line.
///
/// A match can span records, so it keeps every line that has several. That may include the first record, whose line can begin
/// before the requested time.
package struct LogSieve: Sendable {
    private let literals: LogLiterals
    private var mayBeInLine: Bool = true

    package init(_ literals: LogLiterals) { self.literals = literals }

    /// Call this with each record of the stream, in order.
    package mutating func keeps(_ text: UnsafeRawBufferPointer, isPartial: Bool) -> Bool {
        defer { mayBeInLine = isPartial }
        return mayBeInLine || isPartial || literals.occur(in: text)
    }
}

/// Searches for one text, with Horspool's algorithm ("Practical fast searching in strings", 1980).
private struct TextFinder: Sendable {
    private let text: [UInt8]
    /// For each byte value, the value to compare.
    private let folded: [UInt8]
    /// For each byte value, how far the window can move if it ends with that byte.
    private let shifts: [Int]

    init(_ text: [UInt8], ignoresCase: Bool) {
        let capitals: ClosedRange<UInt8> = UInt8(ascii: "A")...UInt8(ascii: "Z")
        let folded: [UInt8] = (UInt8.min...UInt8.max).map { ignoresCase && capitals.contains($0) ? $0 | 0x20 : $0 }
        let wanted: [UInt8] = text.map { folded[Int($0)] }
        var shifts: [Int] = Array(repeating: wanted.count, count: folded.count)
        for (index, byte) in wanted.dropLast().enumerated() { shifts[Int(byte)] = wanted.count - 1 - index }
        self.text = wanted
        self.folded = folded
        self.shifts = folded.map { shifts[Int($0)] }
    }

    func occurs(in line: UnsafeRawBufferPointer) -> Bool {
        let last: Int = text.count - 1
        var end: Int = last
        while end < line.count {
            var matched: Int = 0
            while folded[Int(line[end - matched])] == text[last - matched] {
                if matched == last { return true }
                matched += 1
            }
            end += shifts[Int(line[end])]
        }
        return false
    }
}

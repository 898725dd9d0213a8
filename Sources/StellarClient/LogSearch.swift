import StellarAPI
import StellarCore
import StellarPlatform

/// Applies the pattern of a ``LogQuery``.
///
/// A regular expression can take any amount of time, so it runs here. The nodes get only the plain texts that it requires,
/// which older nodes ignore.
struct LogSearch {
    let literals: LogLiterals?
    private let pattern: Regex<AnyRegexOutput>
    private var tail: LogTail?

    /// Returns nil if the query has no pattern.
    init?(_ query: LogQuery) throws {
        guard let text = query.pattern else { return nil }
        guard let pattern = try? Regex(text) else {
            throw StellarError(.invalidArgument, "invalid regular expression \"\(text)\"")
        }
        self.pattern = pattern
        literals = LogLiterals(requiredBy: text)
        tail = query.last.map { LogTail(count: $0) }
    }

    /// Returns the matches to show now. See `LogTail`.
    mutating func add(_ lines: [ReplicaLogRecord], endsPast: Bool) -> [ReplicaLogRecord] {
        let matches: [ReplicaLogRecord] = lines.filter { line in
            literals?.occur(in: line.text) != false
                && String(decoding: line.text, as: UTF8.self).firstMatch(of: pattern) != nil
        }
        return tail?.add(matches, endsPast: endsPast) ?? matches
    }
}

/// The syntax of one of the five fields of a ``CronSchedule``.
struct CronField {
    /// The values that a field selects.
    struct Values: Hashable {
        fileprivate var bits: UInt64 = 0
        /// Whether the field starts with `*`. As in cron(8), this includes `*/2`.
        var isWildcard: Bool

        func contains(_ value: Int) -> Bool { bits >> value & 1 == 1 }
    }

    static let minute = CronField(title: "minute", range: 0...59)
    static let hour = CronField(title: "hour", range: 0...23)
    static let day = CronField(title: "day of month", range: 1...31)
    static let month = CronField(
        title: "month",
        range: 1...12,
        names: ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
    )
    /// Both 0 and 7 are Sunday.
    static let weekday = CronField(
        title: "day of week",
        range: 0...7,
        names: ["sun", "mon", "tue", "wed", "thu", "fri", "sat", "sun"]
    )

    var title: String
    var range: ClosedRange<Int>
    /// The names of the values, starting at the lowest.
    var names: [String] = []

    func parse(_ text: Substring) throws(CronSchedule.ParseError) -> Values {
        var values = Values(isWildcard: text.hasPrefix("*"))
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            let parts = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            let bounds = try parseRange(parts[0])
            var step = 1
            if parts.count == 2 {
                guard let number = Self.number(parts[1]), (1...range.count).contains(number) else {
                    throw error(in: item, advice: "the step must be from 1 to \(range.count)")
                }
                guard parts[0] == "*" || parts[0].contains("-") else {
                    let example = "\(bounds.lowerBound)-\(range.upperBound)/\(number)"
                    throw error(in: item, advice: "a step needs * or a range, as in \(example)")
                }
                step = number
            }
            for value in stride(from: bounds.lowerBound, through: bounds.upperBound, by: step) {
                values.bits |= 1 << value
            }
        }
        return values
    }

    private func parseRange(_ text: Substring) throws(CronSchedule.ParseError) -> ClosedRange<Int> {
        if text == "*" { return range }
        let ends = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        guard let first = values(for: ends[0]).first, case let lasts = values(for: ends[ends.count - 1]), !lasts.isEmpty
        else {
            let named = names.isEmpty ? "" : " or a name such as \(names[1])"
            throw error(in: text, advice: "use a number from \(range.lowerBound) to \(range.upperBound)\(named)")
        }
        guard let last = lasts.first(where: { $0 >= first }) else {
            throw error(in: text, advice: "a range must go from the lower value to the higher one")
        }
        return first...last
    }

    /// The values that a number or a name can stand for. `sun` has two, so that `fri-sun` is a valid range.
    private func values(for text: Substring) -> [Int] {
        if let number = Self.number(text) { return range.contains(number) ? [number] : [] }
        return names.indices.filter { names[$0] == text.lowercased() }.map { $0 + range.lowerBound }
    }

    private static func number(_ text: Substring) -> Int? { text.allSatisfy(\.isNumber) ? Int(text) : nil }

    private func error(in text: Substring, advice: String) -> CronSchedule.ParseError {
        CronSchedule.ParseError(description: "invalid \(title) \"\(text)\": \(advice)")
    }
}

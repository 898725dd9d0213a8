/// The rule at the end of a TZif file, such as `CET-1CEST,M3.5.0,M10.5.0/3` (tzset(3); RFC 8536, section 3.3).
struct TimeZoneFooter {
    /// A day that comes once a year.
    fileprivate enum Day {
        /// `Jn`: 1 to 365, never counting 29 February.
        case julian(Int)
        /// `n`: 0 to 365.
        case ordinal(Int)
        /// `Mm.w.d`. Week 5 is the last one.
        case weekday(month: Int, week: Int, weekday: Int)

        func midnight(in year: Int) -> Int64 {
            switch self {
            case .julian(let number):
                let leapDay = number >= 60 ? CivilDate.days(inMonth: 2, of: year) - 28 : 0
                return Day.ordinal(number - 1 + leapDay).midnight(in: year)
            case .ordinal(let number):
                return CivilDate(year: year, month: 1, day: 1).midnight + Int64(number) * CivilDate.secondsPerDay
            case .weekday(let month, let week, let weekday):
                var date = CivilDate(year: year, month: month, day: 1)
                date.day += (weekday - date.weekday + 7) % 7 + (week - 1) * 7
                if date.day > date.daysInMonth { date.day -= 7 }
                return date.midnight
            }
        }
    }

    /// A yearly clock change.
    private struct Change {
        var day: Day
        /// Seconds after the start of ``day`` in UTC.
        var time: Int64
        var newOffset: Int64
    }

    private let standardOffset: Int64
    /// The start and the end of daylight saving time; empty if the zone has none.
    private var changes: [Change] = []

    init?(_ text: ArraySlice<UInt8>) {
        var reader = FooterReader(input: text)
        // The text counts offsets west of UTC.
        guard reader.skipName(), let west = reader.time(maximumHours: 24) else { return nil }
        standardOffset = -west
        if reader.input.isEmpty { return }
        guard reader.skipName(),
            let daylightWest = reader.input.first == UInt8(ascii: ",") ? west - 3600 : reader.time(maximumHours: 24),
            let start = reader.change(), let end = reader.change(), reader.input.isEmpty
        else { return nil }
        changes = [
            Change(day: start.day, time: start.time + west, newOffset: -daylightWest),
            Change(day: end.day, time: end.time + daylightWest, newOffset: -west),
        ]
    }

    func offset(at time: Int64) -> Int64 {
        transitions(around: time).last { $0.time <= time }?.offset ?? standardOffset
    }

    func nextTransition(after time: Int64) -> Int64? { transitions(around: time).first { $0.time > time }?.time }

    /// The transitions in the years around `time`, sorted. If two coincide, the later year's comes last.
    private func transitions(around time: Int64) -> [TimeZoneRules.Transition] {
        guard !changes.isEmpty else { return [] }
        let supported = CivilDate.supportedTimes
        let year = CivilDate(time: min(max(time, supported.lowerBound), supported.upperBound)).year
        return (year - 2...year + 2).flatMap { year in
            changes.map { TimeZoneRules.Transition(time: $0.day.midnight(in: year) + $0.time, offset: $0.newOffset) }
        }.sorted { $0.time < $1.time }
    }
}

private struct FooterReader {
    var input: ArraySlice<UInt8>

    /// Skips a zone abbreviation: `CET` or `<+03>`.
    mutating func skipName() -> Bool {
        let isQuoted = skip("<")
        let name = input.prefix { isQuoted ? $0 != UInt8(ascii: ">") : $0.isASCIILetterCode }
        input = input.dropFirst(name.count)
        return !name.isEmpty && (!isQuoted || skip(">"))
    }

    /// Reads `[+-]hh[:mm[:ss]]` as seconds.
    mutating func time(maximumHours: Int) -> Int64? {
        let isNegative = !skip("+") && skip("-")
        guard let hours = number(in: 0...maximumHours), let minutes = skip(":") ? number(in: 0...59) : 0,
            let seconds = skip(":") ? number(in: 0...59) : 0
        else { return nil }
        let total = Int64(hours * 3600 + minutes * 60 + seconds)
        return isNegative ? -total : total
    }

    /// Reads `,day[/time]`. The time is local, and 02:00 by default.
    mutating func change() -> (day: TimeZoneFooter.Day, time: Int64)? {
        guard skip(","), let day = day(), let time = skip("/") ? time(maximumHours: 167) : 7200 else { return nil }
        return (day, time)
    }

    private mutating func day() -> TimeZoneFooter.Day? {
        if skip("J") { return number(in: 1...365).map { .julian($0) } }
        guard skip("M") else { return number(in: 0...365).map { .ordinal($0) } }
        guard let month = number(in: 1...12), skip("."), let week = number(in: 1...5), skip("."),
            let weekday = number(in: 0...6)
        else { return nil }
        return .weekday(month: month, week: week, weekday: weekday)
    }

    private mutating func number(in range: ClosedRange<Int>) -> Int? {
        let digits = input.prefix(while: \.isASCIIDigitCode)
        input = input.dropFirst(digits.count)
        return Int(String(decoding: digits, as: UTF8.self)).flatMap { range.contains($0) ? $0 : nil }
    }

    private mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard input.first == UInt8(ascii: character) else { return false }
        input = input.dropFirst()
        return true
    }
}

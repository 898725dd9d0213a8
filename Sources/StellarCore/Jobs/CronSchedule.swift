/// A schedule in the syntax of crontab(5), such as `30 3 * * mon-fri` or `@daily`.
///
/// The five fields are the minute, the hour, the day of the month, the month and the day of the week. Each is a list of
/// values, ranges (`1-5`) or `*`; ranges and `*` can have a step (`*/15`). If neither day field starts with `*`, a day
/// matches when either of them does.
///
/// The schedule `@addresses` has no times; see ``followsAddresses``.
public struct CronSchedule: Sendable, Hashable, CustomStringConvertible {
    /// An error that describes an invalid cron schedule.
    public struct ParseError: Error, Hashable, CustomStringConvertible {
        /// A message that explains the problem and how to fix it.
        public let description: String
    }

    /// The text that the schedule was parsed from.
    public let description: String
    /// Whether this is `@addresses`, which runs a job whenever the cluster's healthy public addresses change.
    public let followsAddresses: Bool

    private let minutes: CronField.Values
    private let hours: CronField.Values
    private let days: CronField.Values
    private let months: CronField.Values
    private let weekdays: CronField.Values

    private static let maximumBytes = 512
    /// The calendar repeats after 400 years, so a schedule that does not match by then never does.
    private static let searchLimit = 146_097 * CivilDate.secondsPerDay
    private static let shorthands = [
        "@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
        "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
    ]

    /// Parses a schedule of at most 512 ASCII characters.
    ///
    /// The shorthands `@hourly`, `@daily`, `@midnight`, `@weekly`, `@monthly`, `@yearly` and `@annually` are also
    /// accepted.
    ///
    /// - Throws: ``ParseError`` if the syntax is invalid, or if no date matches, as with `0 0 30 2 *`.
    public init(_ text: String) throws(ParseError) {
        followsAddresses = text.lowercased() == "@addresses"
        let fields = try Self.fields(of: followsAddresses ? "* * * * *" : text)
        description = text
        minutes = try CronField.minute.parse(fields[0])
        hours = try CronField.hour.parse(fields[1])
        days = try CronField.day.parse(fields[2])
        months = try CronField.month.parse(fields[3])
        weekdays = try CronField.weekday.parse(fields[4])
        let longestMonth = (1...12).filter(months.contains).map { CivilDate.days(inMonth: $0, of: 2000) }.max() ?? 31
        guard matchesEitherDayField || (1...longestMonth).contains(where: days.contains) else {
            throw ParseError(description: "the schedule never runs: month \(fields[3]) has no day \(fields[2])")
        }
    }

    private static func fields(of text: String) throws(ParseError) -> [Substring] {
        guard text.utf8.count <= maximumBytes, text.utf8.allSatisfy({ $0 == 9 || (32...126).contains($0) }) else {
            throw ParseError(description: "a schedule is one line of at most \(maximumBytes) ASCII characters")
        }
        let fields = text.split { $0 == " " || $0 == "\t" }
        if fields.count == 1, let expanded = shorthands[fields[0].lowercased()] {
            return expanded.split(separator: " ")
        }
        guard fields.first?.hasPrefix("@") != true else {
            throw ParseError(
                description: "use @hourly, @daily, @weekly, @monthly, @yearly, @addresses, or five cron fields"
            )
        }
        guard fields.count == 5 else {
            throw ParseError(
                description: "expected 5 fields (minute, hour, day of month, month, day of week), as in "
                    + "\"30 3 * * *\", but found \(fields.count)"
            )
        }
        return fields
    }

    /// Returns the time of the next run.
    ///
    /// Clock changes are handled as in Debian's cron(8). A schedule whose minute or hour starts with `*` runs whenever the
    /// clock shows a matching time. Any other schedule has fixed times: a time that is skipped runs right after the jump,
    /// and a time that repeats runs only the first time.
    ///
    /// - Parameters:
    ///   - time: A time in seconds since 1970. The result is strictly later.
    ///   - zone: The rules of the job's ``JobPolicy/timeZone``, or ``TimeZoneRules/utc`` if it has none.
    /// - Returns: Seconds since 1970, or `nil` if the schedule is `@addresses` or has no run before the year 10000.
    public func next(after time: Int64, in zone: TimeZoneRules) -> Int64? {
        let supported = CivilDate.supportedTimes
        guard !followsAddresses, time < supported.upperBound else { return nil }
        let time = max(time, supported.lowerBound)
        let limit = min(time + Self.searchLimit, supported.upperBound)
        let hasFixedTimes = !minutes.isWildcard && !hours.isWildcard
        let latestShown = zone.latestLocalTime(until: time)
        // Look at one period with a constant offset after another.
        var start = time + 1
        while start <= limit {
            let offset = zone.offset(at: start)
            guard let local = firstLocalTime(from: hasFixedTimes ? latestShown + 1 : start + offset) else { return nil }
            let run = max(local - offset, start)
            guard let end = zone.nextTransition(after: start), end <= run else { return run <= limit ? run : nil }
            start = end
        }
        return nil
    }

    private var matchesEitherDayField: Bool { !days.isWildcard && !weekdays.isWildcard }

    /// The first matching local time that is not before `earliest`. Local times count seconds as if the zone were UTC.
    private func firstLocalTime(from earliest: Int64) -> Int64? {
        var date = CivilDate(time: earliest)
        var firstMinute = Int(earliest - date.midnight + 59) / 60
        let lastYear = date.year + 400
        while date.year <= lastYear {
            if matches(date),
                let minute = (firstMinute..<1440).first(where: { hours.contains($0 / 60) && minutes.contains($0 % 60) })
            {
                return date.midnight + Int64(minute) * 60
            }
            date = months.contains(date.month) ? date.nextDay : date.startOfNextMonth
            firstMinute = 0
        }
        return nil
    }

    private func matches(_ date: CivilDate) -> Bool {
        guard months.contains(date.month) else { return false }
        let matchesWeekday = weekdays.contains(date.weekday) || (date.weekday == 0 && weekdays.contains(7))
        return matchesEitherDayField
            ? days.contains(date.day) || matchesWeekday : days.contains(date.day) && matchesWeekday
    }
}

/// A line of a container's log, or a part of a long line, in the Kubernetes CRI log format that log collectors
/// understand:
///
///     2026-12-23T14:29:36.123456789Z stdout F listening on port 80
///
/// The time, stream and tag have fixed widths. The tag is `F` (full) for the last part of a line, and `P` (partial) for
/// earlier parts.
package struct LogRecord: Sendable, Hashable {
    /// It has no raw values, because `stellar-log` cannot compare strings.
    package enum Stream: Sendable, Hashable {
        case stdout, stderr
    }

    /// Nanoseconds since 1970; 0 if the line has no timestamp.
    package var time: Int64
    package var stream: Stream
    /// Whether the line ends here.
    package var isEnd: Bool
    package var text: [UInt8]

    package init(time: Int64, stream: Stream, isEnd: Bool = true, text: [UInt8]) {
        (self.time, self.stream, self.isEnd, self.text) = (time, stream, isEnd, text)
    }

    /// The length in bytes of the header before the text.
    package static let headerLength = LogTime.length + 10

    /// - Parameter time: A timestamp formatted by ``LogTime``.
    package static func header(_ time: [UInt8], _ stream: Stream, isEnd: Bool) -> [UInt8] {
        time + Array(" \(stream == .stdout ? "stdout" : "stderr") \(isEnd ? "F" : "P") ".utf8)
    }
}

/// Formats and parses log timestamps such as `2026-12-23T14:29:36.123456789Z` (RFC 3339). They have a fixed length, so
/// they sort correctly as text.
package enum LogTime {
    package static let length = 30
    private static let day: Int64 = 86_400
    private static let second: Int64 = 1_000_000_000

    /// - Parameter nanoseconds: The time in nanoseconds since 1970.
    package static func bytes(_ nanoseconds: Int64) -> [UInt8] {
        let time = max(nanoseconds, 0)
        let (seconds, fraction) = (time / second, time % second)
        let (year, month, date) = date(seconds / day)
        let clock = seconds % day
        var bytes: [UInt8] = []
        bytes.reserveCapacity(length)
        func add(_ number: Int64, _ digits: Int, _ end: Unicode.Scalar) {
            var (rest, text) = (number, [UInt8](repeating: 0, count: digits))
            for index in text.indices.reversed() {
                text[index] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
            bytes += text
            bytes.append(UInt8(ascii: end))
        }
        add(year, 4, "-")
        add(month, 2, "-")
        add(date, 2, "T")
        add(clock / 3600, 2, ":")
        add(clock / 60 % 60, 2, ":")
        add(clock % 60, 2, ".")
        add(fraction, 9, "Z")
        return bytes
    }

    /// - Returns: Nanoseconds since 1970, or nil if the timestamp is invalid.
    package static func parse(_ bytes: UnsafeRawBufferPointer) -> Int64? {
        guard bytes.count == length else { return nil }
        @inline(__always)
        func number(at start: Int, digits: Int, before end: Unicode.Scalar) -> Int64? {
            var value: Int64 = 0
            var index: Int = start
            while index < start + digits {
                let digit: UInt8 = bytes[index] &- UInt8(ascii: "0")
                guard digit <= 9 else { return nil }
                value = value &* 10 &+ Int64(digit)
                index += 1
            }
            return bytes[index] == UInt8(ascii: end) ? value : nil
        }
        // After the year 2261, the nanoseconds overflow Int64.
        guard let year = number(at: 0, digits: 4, before: "-"), year >= 1970, year <= 2261,
            let month = number(at: 5, digits: 2, before: "-"), month >= 1, month <= 12,
            let date = number(at: 8, digits: 2, before: "T"), date >= 1, date <= 31,
            let hours = number(at: 11, digits: 2, before: ":"),
            let minutes = number(at: 14, digits: 2, before: ":"),
            let seconds = number(at: 17, digits: 2, before: "."),
            let fraction = number(at: 20, digits: 9, before: "Z")
        else { return nil }
        let clock: Int64 = hours * 3600 + minutes * 60 + seconds
        return (days(year, month, date) * day + clock) * second + fraction
    }

    /// Converts days since 1 January 1970 to a Gregorian date. It counts years from March, which puts the leap day
    /// last.
    private static func date(_ days: Int64) -> (year: Int64, month: Int64, day: Int64) {
        // There are 719,468 days from 1 March of year 0 to 1970, and 146,097 days in 400 years.
        let all = days + 719_468
        let (era, dayOfEra) = (all / 146_097, all % 146_097)
        let year = (dayOfEra - dayOfEra / 1460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * year + year / 4 - year / 100)
        // The five months starting in March or August have 153 days.
        let month = (5 * dayOfYear + 2) / 153
        let day = dayOfYear - (153 * month + 2) / 5 + 1
        return (era * 400 + year + (month < 10 ? 0 : 1), month < 10 ? month + 3 : month - 9, day)
    }

    private static func days(_ year: Int64, _ month: Int64, _ day: Int64) -> Int64 {
        let shifted = month > 2 ? year : year - 1
        let (era, yearOfEra) = (shifted / 400, shifted % 400)
        let dayOfYear = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1
        return era * 146_097 + yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear - 719_468
    }
}

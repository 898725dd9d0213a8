/// A line of a container's log, or a part of a long line, in the Kubernetes CRI log format that log collectors
/// understand:
///
///     2026-12-23T14:29:36.123456789Z stdout F listening on port 80
///
/// The time, stream and tag have fixed widths. The tag is `F` (full) for the last part of a line, and `P` (partial) for
/// earlier parts.
package struct LogRecord: Sendable, Hashable {
    package enum Stream: String, Sendable, Hashable, CaseIterable {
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
        time + Array(" \(stream.rawValue) \(isEnd ? "F" : "P") ".utf8)
    }

    /// Decodes a log line without its newline. A line in any other format is treated as plain text, because a
    /// node without `stellar-log` writes logs without timestamps.
    package init(line: ArraySlice<UInt8>) {
        let header = Array(line.prefix(Self.headerLength))
        guard header.count == Self.headerLength, let time = LogTime.parse(header[..<LogTime.length]),
            let stream = Stream(rawValue: String(decoding: header[(LogTime.length + 1)...].prefix(6), as: UTF8.self)),
            [UInt8(ascii: "F"), UInt8(ascii: "P")].contains(header[Self.headerLength - 2])
        else {
            self.init(time: 0, stream: .stdout, text: Array(line))
            return
        }
        let isEnd = header[Self.headerLength - 2] == UInt8(ascii: "F")
        self.init(time: time, stream: stream, isEnd: isEnd, text: Array(line.dropFirst(Self.headerLength)))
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
        func add(_ number: Int64, _ digits: Int, _ end: Character) {
            var (rest, text) = (number, [UInt8](repeating: 0, count: digits))
            for index in text.indices.reversed() {
                text[index] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            }
            bytes += text
            bytes.append(end.asciiValue ?? 0)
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
    package static func parse(_ bytes: ArraySlice<UInt8>) -> Int64? {
        guard bytes.count == length, bytes.last == UInt8(ascii: "Z") else { return nil }
        var numbers: [Int64] = []
        var start = bytes.startIndex
        for (digits, end) in [(4, "-"), (2, "-"), (2, "T"), (2, ":"), (2, ":"), (2, "."), (9, "Z")]
            as [(Int, Character)]
        {
            var number: Int64 = 0
            for byte in bytes[start..<start + digits] {
                guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) else { return nil }
                number = number * 10 + Int64(byte - UInt8(ascii: "0"))
            }
            guard bytes[start + digits] == end.asciiValue else { return nil }
            numbers.append(number)
            start += digits + 1
        }
        // After the year 2261, the nanoseconds overflow Int64.
        guard (1970...2261).contains(numbers[0]), (1...12).contains(numbers[1]), (1...31).contains(numbers[2]) else {
            return nil
        }
        let clock = numbers[3] * 3600 + numbers[4] * 60 + numbers[5]
        return (days(numbers[0], numbers[1], numbers[2]) * day + clock) * second + numbers[6]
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

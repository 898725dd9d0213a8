import Testing

@testable import StellarCore

@Suite struct CronScheduleTests {
    private static let berlin = "CET-1CEST,M3.5.0,M10.5.0/3"

    /// A TZif file with no transitions and this footer.
    private func file(footer: String) -> [UInt8] {
        let counts: [UInt8] = [0, 0, 0, 0, 1, 1].flatMap { [0, 0, 0, $0] }
        let block = Array("TZif2".utf8) + [UInt8](repeating: 0, count: 15) + counts + [UInt8](repeating: 0, count: 7)
        return block + block + Array("\n\(footer)\n".utf8)
    }

    /// Parses `YEAR-MONTH-DAY HOUR:MINUTE` in UTC.
    private func time(_ text: String) -> Int64 {
        let parts = text.split { !$0.isNumber }.compactMap { Int($0) }
        return CivilDate(year: parts[0], month: parts[1], day: parts[2]).midnight + Int64(parts[3] * 60 + parts[4]) * 60
    }

    /// Checks that each of `times` after the first is the next run after the one before it.
    private func expectRuns(of text: String, footer: String = "UTC0", at times: [String]) throws {
        let schedule = try CronSchedule(text)
        let zone = try #require(TimeZoneRules(tzif: file(footer: footer)))
        let found = times.dropLast().map { schedule.next(after: time($0), in: zone) }
        #expect(found == times.dropFirst().map(time), "\(text)")
    }

    @Test func fieldsSelectTimes() throws {
        #expect(time("2026-01-01 00:00") == 1_767_225_600)
        try expectRuns(of: "@daily", at: ["2026-12-31 00:00", "2027-01-01 00:00"])
        try expectRuns(of: "10-40/20 */12 * * *", at: ["2026-01-01 00:10", "2026-01-01 00:30", "2026-01-01 12:10"])
        try expectRuns(of: "0 0 * JAN sat-sun", at: ["2026-01-01 00:00", "2026-01-03 00:00", "2026-01-04 00:00"])
        try expectRuns(of: "0 0 * * 7", at: ["2026-01-01 00:00", "2026-01-04 00:00"])
        try expectRuns(of: "0 0 29 2 *", at: ["2096-02-29 00:00", "2104-02-29 00:00"])
    }

    @Test func eitherDayFieldMatchesUnlessOneIsAWildcard() throws {
        try expectRuns(of: "0 0 13 * fri", at: ["2026-01-03 00:00", "2026-01-09 00:00", "2026-01-13 00:00"])
        try expectRuns(of: "0 0 */2 * fri", at: ["2026-01-01 00:00", "2026-01-09 00:00", "2026-01-23 00:00"])
    }

    @Test func aSkippedTimeRunsOnceAfterTheJump() throws {
        let times = ["2026-03-28 01:30", "2026-03-29 01:00", "2026-03-30 00:10"]
        try expectRuns(of: "10,30 2 * * *", footer: Self.berlin, at: times)
        try expectRuns(of: "*/30 2 * * *", footer: Self.berlin, at: ["2026-03-28 01:30", "2026-03-30 00:00"])
    }

    @Test func aRepeatedTimeRunsOnceUnlessItIsAWildcard() throws {
        let first = ["2026-10-24 00:30", "2026-10-25 00:30", "2026-10-26 01:30"]
        try expectRuns(of: "30 2 * * *", footer: Self.berlin, at: first)
        try expectRuns(of: "30 2 * * *", footer: Self.berlin, at: ["2026-10-25 01:10", "2026-10-26 01:30"])
        let hourly = ["2026-10-25 00:30", "2026-10-25 01:30", "2026-10-25 02:30"]
        try expectRuns(of: "30 * * * *", footer: Self.berlin, at: hourly)
    }

    @Test func footersWithDayNumbersAndPermanentDaylightSavingTime() throws {
        try expectRuns(of: "0 12 * * *", footer: "AAA0BBB,J60,J300", at: ["2028-02-29 12:00", "2028-03-01 11:00"])
        try expectRuns(of: "0 12 * * *", footer: "AAA0BBB,59,300", at: ["2028-02-28 12:00", "2028-02-29 11:00"])
        try expectRuns(of: "0 12 * * *", footer: "EST5EDT,0/0,J365/25", at: ["2026-12-31 16:00", "2027-01-01 16:00"])
    }

    @Test func extremeTimesDoNotTrap() throws {
        let zone = try #require(TimeZoneRules(tzif: file(footer: Self.berlin)))
        let schedule = try CronSchedule("* * * * *")
        #expect(schedule.next(after: .max, in: zone) == nil)
        #expect(schedule.next(after: .min, in: zone) != nil)
        #expect(schedule.next(after: -61, in: .utc) == -60)
    }

    @Test(arguments: [
        ("", "expected 5 fields"), ("0 0 3 * * *", "found 6"), ("@reboot", "use @hourly"),
        ("60 * * * *", "invalid minute \"60\": use a number from 0 to 59"), ("* * 0 * *", "day of month"),
        ("* * * * monday", "such as mon"), ("*/0 * * * *", "step"), ("*/90 * * * *", "step"),
        ("5/10 * * * *", "5-59/10"), ("* 22-2 * * *", "lower value"), ("1, * * * *", "invalid minute"),
        ("+1 * * * *", "invalid minute"), ("0 0 30 2 *", "never runs"), ("0 0 * * *\n", "one line"),
    ])
    func invalidSchedulesAreExplained(text: String, hint: String) {
        let error = #expect(throws: CronSchedule.ParseError.self) { try CronSchedule(text) }
        #expect(error?.description.contains(hint) == true, "\(String(describing: error))")
    }

    @Test func invalidZoneFilesAreRefused() {
        let valid = file(footer: Self.berlin)
        for length in valid.indices { #expect(TimeZoneRules(tzif: Array(valid[..<length])) == nil) }
        for footer in ["CET", "CET-25", "CET-1CEST", "CET-1CEST,M13.5.0,M10.5.0", "<+01-1"] {
            #expect(TimeZoneRules(tzif: file(footer: footer)) == nil, "\(footer)")
        }
    }

    @Test func zoneNamesCannotLeaveTheDatabase() {
        #expect(["UTC", "Etc/GMT+5", "America/Argentina/La_Rioja"].allSatisfy(TimeZoneRules.isValidName))
        for name in ["", "/etc/passwd", "Europe/../../x", "Europe/", "Europe//Berlin", "localtime", "UTC\0", "É"] {
            #expect(!TimeZoneRules.isValidName(name), "\(name)")
        }
    }
}

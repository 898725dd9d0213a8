@testable import StellarCore

/// Fuzzes cron schedule parsing, and the calculation of the next run.
@Sendable func fuzzCron(_ input: [UInt8]) {
    guard let schedule = try? CronSchedule(String(decoding: input, as: UTF8.self)), !schedule.followsAddresses else {
        return
    }
    for time in [Int64.min, -1, 1_800_000_000] {
        let next = schedule.next(after: time, in: .utc)
        require(next.map { $0 > time && $0 % 60 == 0 } == true, "a valid schedule has a later run at a full minute")
    }
    require(schedule.next(after: .max, in: .utc) == nil, "there is no run after the end of time")
}

/// Fuzzes TZif parsing, and cron schedules in the parsed time zone.
@Sendable func fuzzTimeZone(_ input: [UInt8]) {
    guard let zone = TimeZoneRules(tzif: input) else { return }
    let times = [Int64.min, 0, 1_800_000_000, .max].flatMap { [$0, zone.nextTransition(after: $0) ?? $0] }
    for schedule in ["30 2 * * *", "*/20 * * * *"].compactMap({ try? CronSchedule($0) }) {
        for time in times {
            require(schedule.next(after: time, in: zone).map { $0 > time } ?? true, "the next run is later")
        }
    }
}

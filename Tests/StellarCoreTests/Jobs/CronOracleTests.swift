import FoundationEssentials
import StellarTestKit
import Testing

@testable import StellarCore

/// Compares schedules and time zones with independent implementations: croniter, and Python's zoneinfo.
@Suite(.requires(.croniter)) struct CronOracleTests {
    /// Prints `SCHEDULE;ZONE;TIME;NEXT RUN` for random schedules, many of them close to a clock change.
    ///
    /// croniter finds the matching local times. It has other rules for clock changes, so `runs` applies those of cron(8).
    private static let schedules = #"""
        import random, zoneinfo
        from croniter import croniter
        from datetime import datetime, timedelta

        random.seed(1)
        ZONES = """UTC Europe/Berlin Europe/Dublin America/New_York America/Santiago America/Havana America/Nuuk
            Australia/Lord_Howe Pacific/Chatham Pacific/Apia Africa/Casablanca Asia/Kathmandu Antarctica/Troll""".split()
        MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
        DAYS = "sun mon tue wed thu fri sat".split()

        def field(low, high, stars, names=None):
            def text(value): return names[value - low] if names and random.random() < 0.3 else str(value)
            def item():
                first, last = sorted(random.sample(range(low, high + 1), 2))
                span = f"{text(first)}-{text(last)}"
                return random.choice([text(first), text(last), span, f"{span}/{random.randint(1, 5)}"])
            if random.random() < stars: return random.choice(["*", "*", f"*/{random.randint(2, high)}"])
            return ",".join(item() for _ in range(random.randint(1, 3)))

        def local(time, zone): return datetime.fromtimestamp(time, zone).replace(tzinfo=None)
        def offset(time, zone): return datetime.fromtimestamp(time, zone).utcoffset()

        def change(low, high, zone):
            while high - low > 1:
                middle = (low + high) // 2
                low, high = (middle, high) if offset(middle, zone) == offset(low, zone) else (low, middle)
            return high

        def runs(wall, zone, fixed):
            times = sorted(int(wall.replace(tzinfo=zone, fold=fold).timestamp()) for fold in (0, 1))
            if local(times[0], zone) != wall: return [change(*times, zone)] if fixed else []
            return times[:1] if fixed else times

        def expected(fields, zone, after):
            minute, hour, day, month, weekday = fields
            fixed = "*" not in minute[0] + hour[0]
            either = "*" not in day[0] + weekday[0]
            found = []
            for days in [(day, "*"), ("*", weekday)] if either else [(day, weekday)]:
                start = local(after, zone) - timedelta(hours=2, minutes=1)
                walls = croniter(f"{minute} {hour} {days[0]} {month} {days[1]}", start, day_or=False)
                end = datetime.max
                while (wall := walls.get_next(datetime)) <= end:
                    later = [time for time in runs(wall, zone, fixed) if time > after]
                    if later: end = min(end, wall + timedelta(hours=2))
                    found += later
            return min(found)

        for _ in range(2000):
            name = random.choice(ZONES)
            zone = zoneinfo.ZoneInfo(name)
            after = random.randrange(1_200_000_000, 3_000_000_000)
            stars = 0.4
            later = after + 120 * 86400
            if offset(after, zone) != offset(later, zone):
                after = change(after, later, zone) + random.choice([-1, 0, random.randint(-7200, 7200), random.randint(-7200, 0)])
                stars = 0.95
            hours = random.choice([4, 23])
            fields = [field(0, 59, 0.3), field(0, hours, 0.3), field(1, 28, stars), field(1, 12, stars, MONTHS), field(0, 6, stars, DAYS)]
            print(" ".join(fields), name, after, expected(fields, zone, after), sep=";")
        """#

    /// Prints `ZONE;TIME;OFFSET` for each zone, at random times from 1900 to 2200.
    private static let offsets = """
        import random, zoneinfo
        from datetime import datetime
        random.seed(1)
        for name in sorted(zoneinfo.available_timezones() - {"localtime"}):
            for time in random.sample(range(-2_200_000_000, 7_200_000_000), 40):
                offset = datetime.fromtimestamp(time, zoneinfo.ZoneInfo(name)).utcoffset()
                print(name, time, int(offset.total_seconds()), sep=";")
        """

    private func rows(printedBy script: String) async throws -> [[String]] {
        let output = try await ChildProcess.check("/usr/bin/python3", ["-c", script])
        return output.split(separator: "\n").map { $0.split(separator: ";").map(String.init) }
    }

    @Test func nextRunsMatchCroniter() async throws {
        let rows = try await rows(printedBy: Self.schedules)
        #expect(rows.count == 2000)
        for row in rows {
            let next = try CronSchedule(row[0]).next(after: try #require(Int64(row[2])), in: .installed(row[1]))
            try #require(next == Int64(row[3]), "\(row)")
        }
    }

    @Test func offsetsOfAllZonesMatchZoneinfo() async throws {
        let zones = Dictionary(grouping: try await rows(printedBy: Self.offsets)) { $0[0] }
        #expect(zones.count > 300)
        for (name, rows) in zones {
            #expect(TimeZoneRules.isValidName(name))
            let zone = try TimeZoneRules.installed(name)
            #expect(rows.map { Int64($0[1]).map(zone.offset) } == rows.map { Int64($0[2]) }, "\(name)")
        }
    }
}

extension TimeZoneRules {
    fileprivate static func installed(_ name: String) throws -> TimeZoneRules {
        try #require(TimeZoneRules(tzif: Array(try Data(contentsOf: URL(filePath: "/usr/share/zoneinfo/\(name)")))))
    }
}

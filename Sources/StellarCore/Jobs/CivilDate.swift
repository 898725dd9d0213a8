/// A day in the proleptic Gregorian calendar.
struct CivilDate: Hashable {
    static let secondsPerDay: Int64 = 86_400
    /// The Unix times that the date calculations support: the years 1 to 9999.
    static let supportedTimes: ClosedRange<Int64> = -62_135_596_800...253_402_300_799

    var year: Int
    /// 1 to 12.
    var month: Int
    /// 1 to 31.
    var day: Int

    init(year: Int, month: Int, day: Int) {
        self.year = year
        self.month = month
        self.day = day
    }

    /// The date of a day that is counted from 1970-01-01.
    init(dayNumber: Int) {
        // Estimate from the average length of a year, then correct.
        var year = 1970 + dayNumber * 400 / 146_097 + 1
        while Self.dayNumber(ofYear: year) > dayNumber { year -= 1 }
        self.init(year: year, month: 1, day: dayNumber - Self.dayNumber(ofYear: year) + 1)
        while day > daysInMonth {
            day -= daysInMonth
            month += 1
        }
    }

    /// The date at a time in seconds since 1970.
    init(time: Int64) { self.init(dayNumber: Int(time.flooredQuotient(dividingBy: Self.secondsPerDay))) }

    /// The number of days since 1970-01-01.
    var dayNumber: Int {
        (1..<month).reduce(Self.dayNumber(ofYear: year) + day - 1) { $0 + Self.days(inMonth: $1, of: year) }
    }

    /// The start of the day, in seconds since 1970.
    var midnight: Int64 { Int64(dayNumber) * Self.secondsPerDay }

    /// 0 for Sunday to 6 for Saturday.
    var weekday: Int { (dayNumber % 7 + 11) % 7 }

    var daysInMonth: Int { Self.days(inMonth: month, of: year) }

    var startOfNextMonth: CivilDate { CivilDate(year: year + month / 12, month: month % 12 + 1, day: 1) }

    var nextDay: CivilDate { day < daysInMonth ? CivilDate(year: year, month: month, day: day + 1) : startOfNextMonth }

    static func days(inMonth month: Int, of year: Int) -> Int {
        switch month {
        case 2: year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
        case 4, 6, 9, 11: 30
        default: 31
        }
    }

    private static func dayNumber(ofYear year: Int) -> Int {
        let past = year - 1
        let leapDays =
            past.flooredQuotient(dividingBy: 4) - past.flooredQuotient(dividingBy: 100)
            + past.flooredQuotient(dividingBy: 400)
        return past * 365 + leapDays - 719_162
    }
}

extension SignedInteger {
    /// The quotient rounded towards negative infinity. `divisor` must be positive.
    func flooredQuotient(dividingBy divisor: Self) -> Self { self / divisor - (self % divisor < 0 ? 1 : 0) }
}

/// Formats approximate durations for display, such as `2 minutes` in the UPTIME column.
package enum RelativeTime {
    private static let minute: Int64 = 60
    private static let hour = 60 * minute
    private static let day = 24 * hour
    private static let week = 7 * day
    private static let month = 30 * day
    private static let year = 360 * day

    /// Formats a duration in the largest unit that fits, rounded down. Anything under a second is `now`.
    ///
    /// A month counts as 30 days, and a year as 360.
    package static func format(_ span: Duration) -> String {
        let seconds = span.components.seconds
        switch seconds {
        case ..<1: return "now"
        case ..<minute: return count(seconds, "second")
        case ..<hour: return count(seconds / minute, "minute")
        case ..<day: return count(seconds / hour, "hour")
        case ..<week: return count(seconds / day, "day")
        case ..<month: return count(seconds / week, "week")
        case ..<year: return count(seconds / month, "month")
        default: return count(seconds / year, "year")
        }
    }

    private static func count(_ number: Int64, _ unit: String) -> String {
        number == 1 ? "1 \(unit)" : "\(number) \(unit)s"
    }
}

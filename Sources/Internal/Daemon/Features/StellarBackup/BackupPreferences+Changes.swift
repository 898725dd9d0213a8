import StellarAPI
import StellarCore
import StellarState
import SwiftProtobuf

extension BackupPreferences {
    /// These keep the list of backups small enough to read before every backup.
    private static let maximumKept: UInt32 = 500
    private static let maximumHostPaths = 100
    private static let maximumScheduleLength = 256
    /// In seconds. The parts of an unfinished backup expire after three days.
    private static let maximumTimeLimit: Int64 = 48 * 3600
    private static let defaultTimeLimits: ClosedRange<Int64> = 1800...43_200

    /// How long one app may take. By default, an app that never finishes does not delay the next scheduled backup.
    func timeLimit(at now: Int64) -> Duration {
        .seconds(
            timeLimit
                ?? min(
                    max(interval(after: now) / 2, Self.defaultTimeLimits.lowerBound),
                    Self.defaultTimeLimits.upperBound
                )
        )
    }

    /// Validates and applies the options of a setup.
    mutating func apply(_ request: BackupSetupRequest) throws {
        func require(_ condition: Bool, _ message: String) throws {
            if !condition { throw StellarError(.invalidArgument, message) }
        }
        let options = request.options
        if let text = options.schedule.nonEmpty {
            let isValid =
                text.utf8.count <= Self.maximumScheduleLength && (try? CronSchedule(text))?.followsAddresses == false
            try require(
                isValid,
                "invalid schedule \(quoted(text)): use cron syntax, such as \"0 */6 * * *\" or @hourly"
            )
            schedule = text
        }
        for (rule, count) in options.keep {
            try require(
                BackupRetention.periods[rule] != nil,
                "unknown retention rule \(quoted(rule)): use last, hourly, daily, weekly, monthly or yearly"
            )
            let minimum: UInt32 = rule == "last" ? 1 : 0
            try require(
                (minimum...Self.maximumKept).contains(count),
                "\(rule) must be from \(minimum) to \(Self.maximumKept)"
            )
            keep[rule] = count == 0 ? nil : Int(count)
        }
        if options.hasTimeLimitSeconds {
            try require(
                (0...Self.maximumTimeLimit).contains(options.timeLimitSeconds),
                "the time limit must be at most 48h"
            )
            timeLimit = options.timeLimitSeconds == 0 ? nil : options.timeLimitSeconds
        }
        if options.hasAppendOnly { isAppendOnly = options.appendOnly }
        for text in request.removeHostPaths {
            let path = NodePath(text)
            try require(
                hostPaths.contains { $0 == path },
                "\(quoted(text)) is not a host path of the backups (see: \(Remedy("backups", "list")))"
            )
            hostPaths.removeAll { $0 == path }
        }
        for text in options.hostPaths {
            guard let path = NodePath(text) else {
                throw StellarError(.invalidArgument, "invalid host path \(quoted(text)): write NODE:/DIRECTORY")
            }
            if !hostPaths.contains(path) { hostPaths.append(path) }
            try require(
                hostPaths.count <= Self.maximumHostPaths,
                "backups can have at most \(Self.maximumHostPaths) host paths; choose a parent directory"
            )
        }
    }

    var message: BackupOptions {
        var options = BackupOptions()
        options.schedule = schedule
        options.keep = keep.mapValues { UInt32(clamping: $0) }
        options.timeLimitSeconds = timeLimit ?? 0
        options.appendOnly = isAppendOnly
        options.hostPaths = hostPaths.map(\.description)
        return options
    }
}

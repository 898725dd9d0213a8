import ArgumentParser
import StellarAPI
import StellarCore
import SwiftProtobuf

/// The options that say when backups run, what they include, and how long they are kept.
struct BackupPreferenceOptions: ParsableArguments {
    @Option(help: .init("When to back up, in UTC. Initially '0 3 * * *'.", valueName: "cron"))
    var schedule: String?

    @Option(
        help: .init(
            "How many backups to keep, such as daily=14,yearly=2. The rules are last, hourly, daily, weekly, monthly and yearly.",
            valueName: "rules"
        )
    )
    var keep: [String] = []

    @Option(help: .init("How long one app may take. 0 is half of the time between backups.", valueName: "duration"))
    var timeLimit: String?

    @Flag(inversion: .prefixedNo, help: "Never delete a backup, for storage that forbids it.")
    var appendOnly: Bool?

    @Option(help: .init("Also back up this directory of a node.", valueName: "node:path"))
    var hostPath: [String] = []

    @Option(help: .init("Stop backing up this directory.", valueName: "node:path"))
    var removeHostPath: [String] = []

    /// A request with only the options that were given.
    func request() throws -> BackupSetupRequest {
        var request = BackupSetupRequest()
        if let schedule { request.options.schedule = schedule }
        for rule in keep.flatMap({ $0.split(separator: ",") }) {
            let halves = rule.split(separator: "=")
            guard halves.count == 2, let count = UInt32(halves[1]) else {
                throw Failure("invalid --keep \(quoted(rule)): write RULE=COUNT, such as daily=14")
            }
            request.options.keep[String(halves[0])] = count
        }
        if let timeLimit {
            guard let limit = GoDuration.parse(timeLimit), limit == .zero || limit >= .seconds(1) else {
                throw Failure("invalid --time-limit \(quoted(timeLimit)): use a duration such as 90m or 24h")
            }
            request.options.timeLimitSeconds = limit.components.seconds
        }
        if let appendOnly { request.options.appendOnly = appendOnly }
        if !hostPath.isEmpty { request.options.hostPaths = hostPath }
        request.removeHostPaths = removeHostPath
        return request
    }
}

extension BackupOptions {
    /// One line for each option.
    var summary: String {
        let isNightly = ["", "0 3 * * *"].contains(schedule)
        var lines = ["Schedule: " + (isNightly ? "every night at 03:00 UTC" : "\(schedule) (UTC)")]
        let rules = ["last", "hourly", "daily", "weekly", "monthly", "yearly"].compactMap { rule in
            keep[rule].map { "\(rule)=\($0)" }
        }
        if !rules.isEmpty {
            lines.append("Keep: " + (appendOnly ? "everything (append-only)" : rules.joined(separator: ",")))
        }
        if timeLimitSeconds > 0 {
            lines.append("Time limit for each app: \(GoDuration.format(.seconds(timeLimitSeconds)))")
        }
        if !hostPaths.isEmpty { lines.append("Host paths: \(hostPaths.joined(separator: ", "))") }
        return lines.map(\.singleLine).joined(separator: "\n")
    }
}

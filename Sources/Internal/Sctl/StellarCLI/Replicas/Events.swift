import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct Events: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "events",
        abstract: "Show cluster and app events.",
        usage: "sctl [global options] events [-f] [options] [<name> ...]",
        discussion: """
            Events include users' commands, changes in a replica's state, and the reason for each replica move. \
            For the whole cluster, they also include changes to nodes and DNS records. Each node keeps about 10,000 events.

            EXAMPLES:
              sctl events -n 10                # Show the last ten events
              sctl events -f                   # Follow new events
              sctl events --since 1h shop.web  # Show the last hour for one service
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @OptionGroup var wanted: LogOptions

    @Option(
        name: .long,
        help: ArgumentHelp(
            "Show only this app's events.",
            valueName: "app"
        ),
        completion: NameCompletion.apps
    )
    var app: [String] = []

    @Argument(help: .selectionOrProject, completion: NameCompletion.replicas) var names: [String] = []

    func run(with client: ClusterClient) async throws {
        if names.isEmpty, !app.isEmpty { return try await read(app, with: client) }
        try await list(names, in: scope) { try await read($0 + app, with: client) }
    }

    private func read(_ names: [String], with client: ClusterClient) async throws {
        var printer = LogPrinter(isJSON: globals.output == .json)
        func show(_ records: [ReplicaLogRecord]) {
            if globals.output == .json {
                console.writeRecords(printer.lines(records))
            } else {
                let now = Int64(time(nil))
                console.write(Array(records.map { console.remedies.render(Self.line($0, now: now)) }.joined().utf8))
            }
        }
        // Each node sends its own last events. Hold them back until all have arrived, and keep the newest.
        var limit = wanted.last.map(Int.init)
        var past: [ReplicaLogRecord] = []
        func showPast() {
            if let limit { show(Array(past.suffix(limit))) }
            limit = nil
        }
        var gaps = LogGaps(globals, isFollowing: wanted.follow)
        do {
            try await client.readEvents(try wanted.query(names)) { batch in
                gaps.add(from: batch)
                if batch.isCaughtUp { showPast() }
                if limit == nil { show(batch.records) } else { past += batch.records }
            }
        } catch let error as StellarError where error.code == .notFound {
            // The name may exist on a missing node.
            try gaps.finish()
            throw error
        }
        showPast()
        try gaps.finish()
    }

    /// Formats an event, such as `2026-12-23 14:30:05  ctr-01  shop.web.0 runs at 172.16.0.5`.
    ///
    /// An event later than `now` (seconds since 1970) gets a note that its node's clock was ahead.
    static func line(_ record: ReplicaLogRecord, now: Int64) -> String {
        let text = String(decoding: record.text, as: UTF8.self)
        let doubt = record.time.isFuture(at: now) ? "  (the clock of \(record.node) was ahead)" : ""
        return "\(record.time.localText)  \(record.node)  \(record.replica) \(text)\(doubt)".singleLine + "\n"
    }
}

extension Google_Protobuf_Timestamp {
    /// The time in the local time zone, as `2026-12-23 14:30:05`.
    var localText: String {
        var (seconds, parts) = (time_t(seconds), tm())
        localtime_r(&seconds, &parts)
        func two(_ number: Int32) -> String { number < 10 ? "0\(number)" : "\(number)" }
        let date = "\(parts.tm_year + 1900)-\(two(parts.tm_mon + 1))-\(two(parts.tm_mday))"
        return "\(date) \(two(parts.tm_hour)):\(two(parts.tm_min)):\(two(parts.tm_sec))"
    }
}

import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ApplicationsList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List apps.",
        usage: "sctl [global options] applications list",
        discussion: """
            STATUS is 'running' if all replicas are running, and 'stopped' if all services are scaled to 0. An app \
            that has only jobs is 'completed', 'scheduled' or 'idle'. LAST SEEN is when all of the app's nodes were \
            last known to be alive. To list replicas, use 'sctl ps'.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let apps = try await withClient { try await $0.application.list() }
        switch globals.output {
        case .table: console.writeOut(Self.table(apps, now: Int64(time(nil))))
        case .json: console.print(apps.jsonText)
        }
        console.noteVolumeProblems(of: apps.flatMap(\.services))
    }

    /// Formats the app table. `now` is in seconds since 1970.
    ///
    /// SERVICES counts the services that have replicas. STATUS is `running` if all containers are running, and
    /// empty if the daemon reports no status. LAST SEEN is the oldest last-seen time among the app's nodes.
    static func table(_ apps: [ApplicationApp], now: Int64) -> String {
        var table = Table("NAME", "SERVICES", "STATUS", "LAST SEEN")
        for app in apps.sorted(by: { $0.name < $1.name }) {
            // The API has one entry for each replica.
            let services = Set(app.services.map { ContainerID($0.name)?.service ?? $0.name })
            table.add(app.name, "\(services.count)", app.statusSummary, lastSeen(app, now: now))
        }
        return table.text
    }

    private static func lastSeen(_ app: ApplicationApp, now: Int64) -> String {
        let known = app.services.filter(\.hasStatus)
        guard known.contains(where: { !$0.status.nodeStatus.isEmpty }) else { return "" }
        let unavailable = known.filter(\.status.isNodeUnavailable)
        guard !unavailable.isEmpty else { return "now" }
        guard let oldest = unavailable.filter(\.status.hasNodeLastSeen).map(\.status.nodeLastSeen.seconds).min() else {
            return "unknown"
        }
        return Google_Protobuf_Timestamp.with { $0.seconds = oldest }.lastSeen(now: now)
    }
}

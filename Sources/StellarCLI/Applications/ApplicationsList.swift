import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ApplicationsList: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List the apps.",
        usage: "sctl [global options] applications list"
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run() async throws {
        let apps = try await withClient { try await $0.application.list() }
        switch globals.output {
        case .table: console.writeOut(Self.table(apps, now: Int64(time(nil))))
        case .json: console.print(apps.jsonText)
        }
    }

    /// SERVICES counts containers, as in the original. An app is `running` when all of its containers do; a daemon that
    /// reports no status leaves that column empty. LAST SEEN is when all its nodes were last known to be alive.
    ///
    /// - Parameter now: seconds since 1970.
    static func table(_ apps: [ApplicationApp], now: Int64) -> String {
        var table = Table("NAME", "SERVICES", "STATUS", "LAST SEEN")
        for app in apps.sorted(by: { $0.name < $1.name }) {
            table.add(app.name, "\(app.services.count)", status(of: app), lastSeen(app, now: now))
        }
        return table.text
    }

    static func status(of app: ApplicationApp) -> String {
        // Every service was scaled to 0.
        if app.services.isEmpty { return "stopped" }
        let known = app.services.filter(\.hasStatus)
        guard !known.isEmpty else { return "" }
        let running = known.count { $0.status.replicaState == .running }
        let unavailable = Dictionary(grouping: known.filter(\.status.isNodeUnavailable), by: \.node).sorted {
            $0.key < $1.key
        }
        let waits = unavailable.map { node, slots in "\(slots.count) on \(node) (\(slots[0].status.nodeStatus))" }
        // Jobs that did their work.
        let completed = known.count { $0.status.replicaState == .stopped }
        let others = app.services.count - completed
        // No command has written what should run yet.
        if known.allSatisfy({ $0.status.replicaState == .pulling }) { return "pulling" }
        let state = others == 0 ? "completed" : running == others ? "running" : "\(running) of \(others) running"
        // They run and get no requests.
        let unready = [Health.starting, .unhealthy].compactMap { health -> String? in
            let count = known.count { $0.status.replicaState == .running && $0.status.replicaHealth == health }
            return count == 0 ? nil : "\(count) \(health.rawValue)"
        }
        let old = known.count { $0.status.former }
        let rollout = app.hasRollout ? ["rollout \(app.rollout.state) (\(old) old)"] : []
        return ([state] + unready + waits + rollout).joined(separator: ", ")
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

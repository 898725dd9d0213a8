import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import StellarPlatform
import SwiftProtobuf

struct ApplicationsList: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "list",
        abstract: "List apps.",
        usage: "sctl [global options] applications list",
        discussion: """
            STATUS is 'running' if all replicas are ready, and 'stopped' if all services are scaled to 0. An app \
            that has only jobs is 'completed', 'scheduled' or 'idle'. LAST SEEN is when all of the app's nodes were \
            last known to be alive. READY counts the replicas that run and pass their health checks, without jobs. \
            The share of errors is that of the requests in the last five minutes that got a status of 500 or above. \
            To list replicas, use 'sctl ps'.

            The sites of each project get a table of their own. DEPLOY is the ID of the deploy that last changed the site.
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func run(with client: ClusterClient) async throws {
        var list = try await client.query { try await $0.application.list(.init()).gathered }
        if let names = LeadingOptions.current.sites {
            list.items.removeAll { app in !(app.site.map { names.isEmpty || names.contains($0.name) } ?? false) }
        }
        let apps = list.items
        let needsPorts = globals.output == .table && apps.contains { !Self.url(of: $0, proxy: nil).isEmpty }
        let proxy = needsPorts ? try? ProxyStatusResponse(ports: await client.proxyPorts()) : nil
        render(list) { Self.table(apps, proxy: proxy, now: Int64(time(nil))) }
        for app in apps where !app.imageUpdates.isEmpty {
            let services = app.imageUpdates.joined(separator: ",")
            console.note(
                "\(app.name) has image updates. To deploy them: \(Remedy("deploy", "--pull", services))".singleLine
            )
        }
        // An offline site is normal, and needs no advice about lost data.
        console.noteVolumeProblems(of: apps.filter { $0.site == nil || $0.lastSeen == nil }.flatMap(\.replicas))
        try list.missing.requireNone()
    }

    /// Formats the app table. `now` is in seconds since 1970.
    ///
    /// SERVICES counts the services that have replicas. STATUS is `running` if all replicas are ready, and
    /// empty if the daemon reports no status. LAST SEEN is the oldest last-seen time among the app's nodes.
    static func table(_ apps: [ApplicationApp], proxy: ProxyStatusResponse? = nil, now: Int64) -> String {
        let projects = Dictionary(grouping: apps) { $0.site?.project }
        let others = projects[nil] ?? (apps.isEmpty ? [] : nil)
        let sites = projects.keys.compactMap(\.self).sorted().map { project in
            var table = Table(["SITE", "DEPLOY", "STATUS", "LAST SEEN", "READY", "URL"], minimumWidth: 0)
            for app in projects[project] ?? [] {
                let deploy = (app.site?.deploy ?? "-") + (app.waitingForNode ? " (pending)" : "")
                let hasRolledBack = !app.updating && app.failure.outcome == .rolledBack
                let status =
                    (app.waitingForNode ? "behind, " : "") + app.statusSummary + (hasRolledBack ? ", rolled back" : "")
                table.add(
                    app.site?.name ?? "",
                    deploy,
                    status,
                    lastSeen(app, now: now),
                    ready(app),
                    url(of: app, proxy: proxy)
                )
            }
            return "Sites of \(project.singleLine):\n\(table.text)"
        }
        return ((others.map { [appTable($0, proxy: proxy, now: now)] } ?? []) + sites).joined(separator: "\n")
    }

    private static func appTable(_ apps: [ApplicationApp], proxy: ProxyStatusResponse?, now: Int64) -> String {
        // The first two columns keep the widths that they have in the original.
        var table = Table(
            ["NAME             ", "SERVICES         ", "STATUS", "LAST SEEN", "READY", "URL"],
            minimumWidth: 0
        )
        for app in apps.sorted(by: { $0.name < $1.name }) {
            table.add(
                app.name,
                "\(app.serviceNames.count)",
                app.statusSummary,
                lastSeen(app, now: now),
                ready(app),
                url(of: app, proxy: proxy)
            )
        }
        return table.text
    }

    private static func ready(_ app: ApplicationApp) -> String {
        let replicas = app.servingReplicas
        let ready = replicas.allSatisfy(\.isUnknown) ? "?" : "\(replicas.count(where: \.isReady))"
        return replicas.isEmpty ? "-" : "\(ready)/\(replicas.count)"
    }

    /// The app's first URL, and the number of others.
    private static func url(of app: ApplicationApp, proxy: ProxyStatusResponse?) -> String {
        let urls = app.urls(at: proxy)
        let others = urls.count - 1
        return (urls.first ?? "") + (others > 0 ? " (+\(others))" : "")
    }

    private static func lastSeen(_ app: ApplicationApp, now: Int64) -> String {
        let known = app.replicas.filter(\.hasStatus)
        guard known.contains(where: { !$0.status.nodeStatus.isEmpty }) else { return "" }
        guard known.contains(where: \.status.isNodeUnavailable) else { return "now" }
        return app.lastSeen?.lastSeen(now: now) ?? "unknown"
    }
}

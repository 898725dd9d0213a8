import ArgumentParser
import StellarAPI
import StellarClient
import StellarCore
import SwiftProtobuf

struct ProxyLogs: AppVerb {
    static let configuration = CommandConfiguration.verb(
        commandName: "logs",
        abstract: "Show the proxy's access log.",
        usage: "sctl [global options] proxy logs [-f] [-n <count>] [<app>]",
        discussion: """
            Each line has the time, client address, status, method, host and path, duration and response size. If the \
            proxy responded instead of the app, the line ends with the reason.

            Each node logs only the requests that it receives, and at most 500 errors and 500 others per second. Use \
            --addr to read another node's log.

            EXAMPLES:
              sctl proxy logs          # Show the last 100 requests
              sctl proxy logs -f shop  # Follow the requests for one app
            """
    )

    @OptionGroup(title: "Global options") var globals: GlobalOptions
    @OptionGroup var scope: ProjectScope

    @Flag(name: .shortAndLong, help: "Follow the log.") var follow = false

    @Option(name: .lineCount, help: ArgumentHelp("The number of past requests to show.", valueName: "count"))
    var count: UInt32 = 100

    @Argument(
        help: "Show only the requests for this app. (default: this directory's project, or all)",
        completion: NameCompletion.apps
    ) var app: String?

    func run(with client: ClusterClient) async throws {
        try await list(app.map { [$0] } ?? [], in: scope, resolve: { try await $0.target($1, for: .app) }) { names in
            for name in names { try await client.requireExisting(name) }
            try await show(names.first.map(ApplicationName.app(of:)))
        }
    }

    private func show(_ app: String?) async throws {
        var request = ProxyLogsRequest()
        request.app = app ?? ""
        request.follow = follow
        request.last = count
        try await withClient(limit: nil) { client in
            try await client.proxy.logs(request) { response in
                let lines = response.entries.map {
                    globals.output == .json ? JSONNode($0.json).text(indented: false) : Self.line($0)
                }
                console.writeRecords(Array(lines.map { $0 + "\n" }.joined().utf8))
            }
        }
    }

    /// Formats an access log entry, such as:
    ///
    /// `2026-12-23 14:30:05  203.0.113.7  502 POST shop.test/cart  5.002s  131 B  connection_refused`
    static func line(_ entry: ProxyLogEntry) -> String {
        let duration = Duration.milliseconds(Int64(entry.duration.duration / .milliseconds(1)))
        let fields = [
            entry.time.localText, entry.client, "\(entry.status) \(entry.method) \(entry.host)\(entry.path)",
            duration == .zero ? "<1ms" : GoDuration.format(duration), "\(entry.bytes) B", entry.error,
        ]
        return fields.filter { !$0.isEmpty }.joined(separator: "  ").singleLine
    }
}

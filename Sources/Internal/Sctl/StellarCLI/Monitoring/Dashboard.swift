import ArgumentParser
import NIOCore
import StellarAPI
import StellarCore
import StellarPlatform
import StellarRPC
import SwiftProtobuf
import Synchronization

struct Dashboard: Verb {
    static let configuration = CommandConfiguration.verb(
        commandName: "dashboard",
        abstract: "Open the web dashboard.",
        usage: "sctl [global options] dashboard [--port <port> | --link | --publish <host> | --unpublish]",
        discussion: """
            Serves the dashboard through a local tunnel until you press Ctrl-C, so the nodes need no extra open port. \
            You are logged in with your current role. A login link works once and expires after five minutes. A \
            session lasts 12 hours.

            EXAMPLES:
              sctl dashboard                                # Open it in a browser
              sctl dashboard --publish stellar.example.com  # Serve it over HTTPS
              sctl dashboard --link                         # Print a login link
            """
    )

    @Option(help: ArgumentHelp("The tunnel's local port. (default: any free port)", valueName: "port"))
    var port: UInt16?
    @Flag(help: "Print the link without opening a browser.") var noOpen = false
    @Flag(help: "Print a login link for the published dashboard, and exit.") var link = false
    @Option(
        help: ArgumentHelp(
            "Serve the dashboard from every node at this host name. Requires the admin role.",
            valueName: "host"
        )
    )
    var publish: String?
    @Flag(help: "Stop serving the published dashboard, and end its sessions.") var unpublish = false
    @OptionGroup(title: "Global options") var globals: GlobalOptions

    func validate() throws {
        guard [port != nil, link, publish != nil, unpublish].count(where: \.self) <= 1 else {
            throw ValidationError("use only one of --port, --link, --publish and --unpublish")
        }
        if publish == "" { throw ValidationError("--publish needs a host name") }
    }

    func run() async throws {
        if publish != nil || unpublish { return try await changeHost(to: publish ?? "") }
        let login = try await withClient { try await $0.dashboard.createLink(.with { $0.published = link }) }
        guard link else { return try await runTunnel(code: login.code) }
        guard !login.url.isEmpty else {
            throw Failure(
                "the dashboard is not published; run: \(Remedy("dashboard", "--publish", "HOST"))",
                status: .notFound
            )
        }
        console.print("\(login.url)#login=\(login.code)")
    }

    private func changeHost(to host: String) async throws {
        let response = try await withClient { try await $0.dashboard.publish(.with { $0.host = host }) }
        guard !host.isEmpty else { return report("", "unpublished", "The dashboard is no longer published.") }
        guard response.warning.isEmpty else {
            throw Failure("the dashboard is published, but \(response.warning.singleLine)", status: .unavailable)
        }
        report(host, "published", "Published the dashboard at \(response.url)")
        console.note("Point \(host) at your nodes in DNS. To get a login link, run: \(Remedy("dashboard", "--link"))")
    }

    private func runTunnel(code: String) async throws {
        let (listener, connections) = try await ForwardedPort.listen(on: port ?? 0)
        let url = "http://127.0.0.1:\(listener.localAddress?.port ?? 0)/#login=\(code)"
        let tunnel = Tunnel()
        async let _ = tunnel.serve(connections)
        var isAnnounced = false
        while true {
            do {
                // This uses the first node of the context that responds.
                try await withClient(limit: Tunnel.responseLimit) { client in
                    try await tunnel.use(client) {
                        if isAnnounced { console.note("Reconnected.") } else { announce(url) }
                        isAnnounced = true
                    }
                }
            } catch {
                let code = (error as? StellarError)?.code
                guard isAnnounced, code != .unauthenticated, !Task.isCancelled else { throw error }
                if tunnel.disconnect() { console.note("Lost the connection to the node. Reconnecting…") }
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func announce(_ url: String) {
        console.print(url)
        console.note("The dashboard is at this link, which logs in one browser tab. Press Ctrl-C to stop.")
        #if os(macOS)
        let opener: String? = "open"
        #else
        let opener = (environmentVariable("DISPLAY") ?? environmentVariable("WAYLAND_DISPLAY")).map { _ in "xdg-open" }
        #endif
        guard let opener, !noOpen, console.isInteractive else { return }
        // In the background, because xdg-open may not return until the browser exits.
        _ = try? Program("sh").run(["-c", "\"$0\" \"$1\" &", opener, url], isQuiet: true)
    }
}

/// Passes the browser's connections to the node that currently responds.
private final class Tunnel: Sendable {
    /// A node that takes longer to answer is considered lost.
    static let responseLimit = Duration.seconds(5)

    /// The queue of connections for the current node.
    private let current = Mutex<AsyncStream<ForwardedConnection>.Continuation?>(nil)

    /// Sends new connections to a node until it stops responding. Then it cancels them, so that closing the client does not
    /// wait for their calls, and throws.
    func use(_ node: APIClient, onConnect: () -> Void) async throws {
        _ = try await node.version()
        let (connections, continuation) = AsyncStream.makeStream(of: ForwardedConnection.self)
        var client = node
        client.options = RPCCallOptions()
        async let _ = Self.forward(connections, through: client)
        current.withLock { $0 = continuation }
        onConnect()
        while true {
            try await Task.sleep(for: .seconds(1))
            _ = try await node.version()
        }
    }

    /// Returns whether the tunnel was connected.
    func disconnect() -> Bool { current.withLock { $0.take() != nil } }

    /// A connection that cannot be forwarded is closed. The page then tries again.
    func serve(_ connections: AsyncStream<ForwardedConnection>) async {
        for await connection in connections {
            if case .enqueued? = current.withLock({ $0 })?.yield(connection) { continue }
            connection.channel.close(promise: nil)
        }
    }

    private static func forward(_ connections: AsyncStream<ForwardedConnection>, through client: APIClient) async {
        await withDiscardingTaskGroup { group in
            for await connection in connections {
                group.addTask {
                    try? await client.dashboard.tunnel { try await connection.relay(through: $0) }
                    connection.channel.close(promise: nil)
                }
            }
        }
    }
}

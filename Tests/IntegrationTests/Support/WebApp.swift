import FoundationEssentials
import StellarTestKit
import Testing

/// A web app with websockets, events and uploads, and its clients: `webapp/main.go`.
enum WebApp {
    private static let built = Task {
        try await GoProgram.build("webapp", from: Checkout.path("Tests/IntegrationTests/webapp"))
    }

    static func program() async throws -> String { try await built.value }

    static func image() async throws -> ImageBuilder {
        try await .busybox(further: [[.init("webapp", .copy(program()))]])
    }
}

extension WebApp {
    /// The results that the clients of ``load(_:socketsTo:from:during:)`` observed.
    struct Load: CustomStringConvertible {
        var requests: Int
        /// Requests that failed.
        var failed: Int
        /// Websockets that were closed.
        var closed: Int
        /// A line for each error.
        var description: String
    }

    /// Four clients send requests to `host` by HTTPS, and keep a websocket to `other` open, through the proxy of their node.
    static func load(
        _ host: String,
        socketsTo other: String,
        from node: StellarCluster.Node,
        during body: () async throws -> Void
    ) async throws -> Load {
        let command = node.wrapper + [try await program(), "load", host, other, "50ms"]
        let log = try node.file("load", "")
        let clients = try BackgroundProcess(command[0], Array(command.dropFirst()), log: log)
        defer { clients.kill() }
        var output: String { (try? String(contentsOfFile: log, encoding: .utf8)) ?? "" }
        try await eventually("the clients run") { output.contains("ready") }
        try await body()
        await clients.stop()
        let numbers = output.split(separator: "\n").last?.split(separator: " ").compactMap { Int($0) } ?? []
        try #require(numbers.count == 4, "\(output)")
        return Load(requests: numbers[0], failed: numbers[1], closed: numbers[2], description: output)
    }
}

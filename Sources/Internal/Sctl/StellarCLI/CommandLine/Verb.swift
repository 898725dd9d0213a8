import ArgumentParser
import Logging
import NIOCore
import NIOPosix
import StellarAPI
import StellarClient
import StellarRPC

/// A leaf command of `sctl`. It accepts the global options, and usually talks to one daemon.
protocol Verb: AsyncParsableCommand {
    var globals: GlobalOptions { get }
}

extension Verb {
    var console: Console { Console.current }

    /// Connects to a daemon, runs `body` and closes the connection.
    ///
    /// A failed call becomes a `StellarError` when it leaves `body`, so catch it outside.
    ///
    /// - Parameters:
    ///   - endpoint: The daemon to connect to, or nil for the one that the global options select.
    ///   - limit: The timeout for each call. Pass nil for long-running calls, such as image pulls.
    ///   - body: The work to do with the client.
    func withClient<Result>(
        _ endpoint: StellarEndpoint? = nil,
        limit: Duration? = Connection.answerLimit,
        _ body: (APIClient) async throws -> Result
    ) async throws -> Result {
        try await withCluster(endpoint) { try await $0.call(timeout: limit, body) }
    }

    /// Like ``withClient(_:limit:_:)``, with the public client.
    func withCluster<Result>(
        _ endpoint: StellarEndpoint? = nil,
        _ body: (ClusterClient) async throws -> Result
    ) async throws -> Result {
        if endpoint == nil, let client = Connection.current { return try await body(client) }
        var configuration = ClusterClient.connectionSettings
        configuration.userAgent = "sctl/\(BuildInformation.version)"
        configuration.trailerObserver = { [warning = DaemonWarning.current] in warning?.print(from: $0) }
        return try await ClusterConnection.with(
            try endpoint ?? globals.endpoint(),
            configuration: configuration,
            eventLoopGroup: Connection.eventLoop,
            logger: globals.debug ? Connection.debugLogger : Connection.silentLogger
        ) { connection in
            try await body(ClusterClient(connection))
        }
    }

    /// Runs `body` with a client, whose connection is shared by all calls inside it that name no endpoint.
    func withOneConnection<Result>(_ body: (ClusterClient) async throws -> Result) async throws -> Result {
        try await withCluster { client in try await Connection.$current.withValue(client) { try await body(client) } }
    }
}

/// A command that reads or changes apps through ``ClusterClient``, with one connection.
protocol AppVerb: Verb {
    func run(with client: ClusterClient) async throws
}

extension AppVerb {
    func run() async throws { try await withOneConnection { try await run(with: $0) } }
}

extension CommandConfiguration {
    /// Aliases that users are likely to type out of habit, keyed by command name.
    private static let shortNames = [
        "deploy": ["up", "create"], "config": ["convert"], "top": ["stats"], "uncordon": ["undrain"], "list": ["ls"],
        "delete": ["rm", "remove"], "remove": ["rm"],
        "export": ["backup"], "import": ["restore"], "ports": ["port"],
    ]

    /// Returns the configuration for a leaf command.
    ///
    /// Setting `_superCommandName` stops ArgumentParser from checking for `--generate-completion-script`. The two
    /// hidden commands behind that option would double the parsing time.
    static func verb(
        commandName: String,
        abstract: String,
        usage: String,
        discussion: String = "",
        shouldDisplay: Bool = true
    ) -> CommandConfiguration {
        CommandConfiguration(
            commandName: commandName,
            _superCommandName: "sctl",
            abstract: abstract,
            usage: usage,
            discussion: discussion,
            shouldDisplay: shouldDisplay,
            aliases: shortNames[commandName] ?? []
        )
    }
}

/// Settings and resources that all connections to daemons share.
enum Connection {
    @TaskLocal fileprivate static var current: ClusterClient?

    static let answerLimit = ClusterClient.queryTimeout

    /// The event loop of `MainThread`. If there is none, as in tests, a spare one that lasts until the process exits.
    static var eventLoop: any EventLoop { MainThread.eventLoop ?? spare.next() }

    private static let spare = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    fileprivate static let silentLogger = Logger(label: "sctl") { _ in SwiftLogNoOpLogHandler() }

    fileprivate static let debugLogger: Logger = {
        var logger = Logger(label: "sctl") { StreamLogHandler.standardError(label: $0) }
        logger.logLevel = .trace
        return logger
    }()
}

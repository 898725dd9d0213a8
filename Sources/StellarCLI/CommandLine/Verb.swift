import ArgumentParser
import Logging
import NIOCore
import NIOPosix
import StellarAPI
import StellarRPC

/// A command that does something: it has the global options and talks to one daemon.
protocol Verb: AsyncParsableCommand {
    var globals: GlobalOptions { get }
}

extension Verb {
    var console: Console { Console.current }

    /// Connects to the daemon for as long as `body` runs.
    ///
    /// - Parameters:
    ///   - endpoint: nil: that of the global options.
    ///   - limit: for each call; nil for those that take as long as an image or a container takes.
    func withClient<Result>(
        _ endpoint: StellarEndpoint? = nil,
        limit: Duration? = Connection.answerLimit,
        _ body: (StellarClient) async throws -> Result
    ) async throws -> Result {
        var configuration = RPCClientConfiguration()
        configuration.userAgent = "sctl/\(BuildInformation.version)"
        configuration.connectTimeout = Connection.timeout
        configuration.keepalive = Connection.keepalive
        return try await StellarClient.connected(
            to: try endpoint ?? globals.endpoint(),
            configuration: configuration,
            options: RPCCallOptions(timeout: limit),
            eventLoopGroup: Connection.eventLoop,
            logger: globals.debug ? Connection.debugLogger : Connection.silentLogger,
            body
        )
    }
}

extension CommandConfiguration {
    /// What people type from habit.
    private static let shortNames = [
        "uncordon": ["undrain"], "list": ["ls"], "delete": ["rm", "remove"], "nodes": ["list", "ls"],
    ]

    /// Of a command that is no program by itself: it is not asked for ArgumentParser's own `--generate-completion-script`,
    /// whose two hidden commands would take half of the time of a parse.
    static func verb(
        commandName: String,
        abstract: String,
        usage: String,
        discussion: String = ""
    ) -> CommandConfiguration {
        CommandConfiguration(
            commandName: commandName,
            _superCommandName: "sctl",
            abstract: abstract,
            usage: usage,
            discussion: discussion,
            aliases: shortNames[commandName] ?? []
        )
    }
}

/// What the connections of the process share.
enum Connection {
    /// Someone waits at the prompt; a daemon two hops away answers in well under a second.
    fileprivate static let timeout = Duration.seconds(5)

    /// To look something up takes a busy daemon less; one that hangs must not hold a script for ever.
    static let answerLimit = Duration.seconds(30)

    /// Finds out that a daemon, or the way to it, is gone in the middle of a long call.
    fileprivate static let keepalive = RPCKeepalive(interval: .seconds(30), timeout: .seconds(20))

    /// The main thread's (``MainThread``); where there is none, as in tests, one thread that ends with the process.
    fileprivate static var eventLoop: any EventLoop { MainThread.eventLoop ?? spare.next() }

    private static let spare = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    fileprivate static let silentLogger = Logger(label: "sctl") { _ in SwiftLogNoOpLogHandler() }

    fileprivate static let debugLogger: Logger = {
        var logger = Logger(label: "sctl") { StreamLogHandler.standardError(label: $0) }
        logger.logLevel = .trace
        return logger
    }()
}

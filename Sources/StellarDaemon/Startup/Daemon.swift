import Glibc
package import Logging
import ServiceLifecycle
import StellarAgent
import StellarCore
import StellarRuntime
import StellarSystem
import UnixSignals

/// The daemon: everything of one node, from its configuration.
///
/// It starts from the ground up: data directory, storage, ports (one that is taken ends it before it has touched the host),
/// network, and then the services that run until it stops: reconcile loop, nameserver, gossip, API. They stop in the
/// opposite order, in bounded time. Containers are not touched by either: a daemon that starts again finds them. It waits for no
/// other node.
package struct Daemon: Sendable {
    /// Every service ends by itself well within this; one that hangs must not keep the node from restarting.
    static let stopLimit = Duration.seconds(15)

    private let configuration: DaemonConfiguration
    private let logger: Logger

    /// - Throws: ``ConfigurationError``.
    package init(_ configuration: DaemonConfiguration, logger: Logger) throws {
        try configuration.validate()
        self.configuration = configuration
        self.logger = logger
    }

    /// Loads or updates the AppArmor profile for containers. ``run()`` loads it only if it is missing.
    package static func loadAppArmorProfile() async throws {
        try await AppArmorProfile.load()
    }

    /// Runs until SIGTERM or SIGINT, which leave the containers running, or SIGUSR1, which stops them first.
    ///
    /// - Throws: ``StartError`` and the errors of the parts, each in one line that names the thing and the fix.
    package func run() async throws {
        ProcessMemory.returnLargeBuffers()
        // A peer that goes away must not end the daemon: writing to it then fails with EPIPE instead.
        signal(SIGPIPE, SIG_IGN)
        // It asks for certificates to be read again, once there are any (``ReloadService``).
        signal(SIGHUP, SIG_IGN)
        guard geteuid() == 0 else {
            throw StartError(
                "stellar server makes bridges and network namespaces and needs root; run it with sudo",
                status: .notPermitted
            )
        }
        // First, because every later step changes the host or the data directory.
        try StoreArea.checkFormat(configuration)
        await Confinement.begin(logger)
        let claims = try HostClaims(configuration)
        defer { claims.release() }
        var context = DaemonContext(configuration, logger: logger)
        // A person may have to admit this node. Until then a signal ends the daemon at once: it has changed nothing.
        context.identity = try await AccessArea.identity(context)
        if context.identity == nil, let warning = configuration.openWarning {
            context.logger("access").warning("\(warning)")
        }
        // From here on a signal stops the daemon in order, also one that comes while it starts.
        let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint, .sigusr1)
        do {
            let parts = try await DaemonParts.make(context)
            try await serve(try await start(parts, context), agent: parts.runtime.reconciler, until: signals, context)
        } catch {
            await context.resources.close()
            throw error
        }
        await context.resources.close()
        logger.info("stopped")
        claims.release()
        context.restart.runIfRequested()
    }

    /// Binds the ports, and then prepares the host.
    ///
    /// - Returns: The services, in the order in which they start.
    private func start(_ parts: DaemonParts, _ context: DaemonContext) async throws -> [any ServiceLifecycle.Service] {
        let services = parts.services
        let api = try await APIArea.bind(services, rule: parts.control.authorizer, context)
        await parts.runtime.guards.sockets.serve(
            with: APIArea.forApps(services, events: parts.runtime.reconciler.events, context)
        )
        // From here on other nodes may know of this one, so that comes last of the ports; then the host is changed.
        try await parts.cluster.bind(context)
        try await parts.prepareHost()
        try await api.accept(context)
        return try parts.start(api.service) + [GatewayService(parts, services: services)]
    }

    private func serve(
        _ services: [any ServiceLifecycle.Service],
        agent: Reconciler,
        until signals: UnixSignalsSequence,
        _ context: DaemonContext
    ) async throws {
        // At debug it writes whole services into the log.
        var logger = context.logger("lifecycle")
        logger.logLevel = max(logger.logLevel, .info)
        var configuration = ServiceGroupConfiguration(
            services: services.map {
                .init(service: $0, successTerminationBehavior: .gracefullyShutdownGroup)
            },
            logger: logger
        )
        configuration.maximumGracefulShutdownDuration = Self.stopLimit
        configuration.maximumCancellationDuration = Self.stopLimit
        let group = ServiceGroup(configuration: configuration)
        async let _ = {
            for await signal in signals {
                if signal == .sigusr1 {
                    self.logger.notice("stopping all containers")
                    await agent.shutDown()
                }
                await group.triggerGracefulShutdown()
            }
        }()
        try await group.run()
    }
}

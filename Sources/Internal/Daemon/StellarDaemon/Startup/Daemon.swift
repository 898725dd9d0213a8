import FoundationEssentials
import Glibc
package import Logging
import ServiceLifecycle
import StellarAPI
import StellarAgent
import StellarBackup
import StellarCore
import StellarHost
import StellarOrchestrator
import StellarPeers
import StellarRPC
import StellarRuntime
import StellarSystem
import Synchronization
import UnixSignals

/// The Stellar daemon, which runs one node.
///
/// It starts from the bottom up: the data directory, storage, ports, the network, and then the long-running services
/// (reconcile loop, nameserver, gossip and API). A port conflict stops it before it changes the host. The services stop
/// in reverse order, with a timeout. Containers keep running while the daemon is stopped, and it adopts them at the
/// next start. It does not wait for other nodes.
package struct Daemon: Sendable {
    /// The shutdown timeout. Services normally stop much sooner, but a stuck one must not block a restart.
    static let stopLimit = Duration.seconds(15)

    private let configuration: DaemonConfiguration
    private let logger: Logger

    /// - Throws: ``ConfigurationError``.
    package init(_ configuration: DaemonConfiguration, logger: Logger) throws {
        try configuration.validate()
        self.configuration = configuration
        self.logger = logger
    }

    /// Loads or updates the AppArmor profile for containers. Under systemd, ``run(reload:)`` cannot replace it.
    package static func loadAppArmorProfile() async throws {
        try await AppArmorProfile.load()
    }

    /// Throws if this host cannot read the backup that a `RestoreCluster` request selects, or if it is another
    /// cluster's. It needs no store.
    ///
    /// - Parameter request: in JSON.
    package static func checkBackup(request: String, for configuration: DaemonConfiguration) async throws {
        try await LocalBackupHost.checkBackup(
            request: request,
            node: configuration.nodeID,
            cluster: NodeIdentity(in: configuration.identityPath)?.own.cluster,
            dataDirectory: configuration.dataDirectory
        )
    }

    /// Runs until SIGTERM or SIGINT, which leave the containers running, or SIGUSR1, which stops them first.
    ///
    /// - Parameter reload: Returns the configuration that the daemon would have if it started now.
    /// - Throws: ``StartError`` or a component's error, as one line that names the problem and the fix.
    package func run(reload: @escaping @Sendable () throws -> DaemonConfiguration) async throws {
        ProcessMemory.returnLargeBuffers()
        // A closed connection must not kill the daemon. Writes fail with EPIPE instead.
        signal(SIGPIPE, SIG_IGN)
        // Closing the terminal that started the daemon must not stop it.
        signal(SIGHUP, SIG_IGN)
        guard geteuid() == 0 else {
            throw StartError(
                "stellar server needs root to create bridges and network namespaces; run it with sudo",
                status: .notPermitted
            )
        }
        // First, because every later step changes the host or the data directory.
        if let problem = StoreArea.formatProblem(configuration) {
            // With this status, systemd does not restart the daemon.
            throw StartError("\(problem.text). Nothing was changed. \(problem.remedy)", status: .badConfiguration)
        }
        try Eviction(dataDirectory: configuration.dataDirectory).checkCanStart()
        await Confinement.begin(logger)
        let claims = try HostClaims(configuration)
        defer { claims.release() }
        // This may wait for an operator. A signal exits immediately here, which is safe because nothing has changed
        // yet.
        let identity = try await AccessArea.identity(configuration, logger: configuration.logger("access"))
        let context = DaemonContext(try configuration.settlingOverlay(of: identity), identity: identity)
        // From here on, a signal triggers a graceful shutdown, even during startup.
        let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint, .sigusr1)
        let restarts: Bool
        do {
            // The commands that free space need a running daemon.
            let (parts, services) = try await context.reserve.spending {
                let parts = try await DaemonParts.make(context)
                return (parts, try await start(parts, context))
            }
            restarts = try await serve(
                services,
                agent: parts.runtime.reconciler,
                until: signals,
                reload: reload,
                context
            )
        } catch {
            await context.resources.close()
            throw error
        }
        await context.resources.close()
        logger.info("stopped")
        claims.release()
        if restarts { try Self.restart() }
    }

    /// Replaces this process with a new daemon, which also works without a service manager.
    private static func restart() throws(StartError) {
        for name in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? [] {
            if let descriptor = Int32(name), descriptor > STDERR_FILENO { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
        }
        for number in [SIGTERM, SIGINT] { signal(number, SIG_DFL) }
        execv(Disk.ownProgram, CommandLine.unsafeArgv)
        throw StartError("cannot restart \(Disk.ownProgram); start it again")
    }

    /// Binds the ports, and then prepares the host.
    ///
    /// - Returns: The services, in the order in which they start.
    private func start(_ parts: DaemonParts, _ context: DaemonContext) async throws -> [any ServiceLifecycle.Service] {
        let guards: CallGuards = CallGuards(
            reserve: context.reserve,
            retirement: parts.backups?.retirement,
            warnIfInMinority: { [orchestrator = parts.apps.context] in await orchestrator.warnIfInMinority($0) }
        )
        let services: [RPCService] = parts.services.map(guards.guarding)
        let api = try await APIArea.bind(services, rule: parts.control.authorizer, context)
        await parts.runtime.guards.sockets.serve(
            with: APIArea.forApps(services, rule: parts.control.authorizer, context)
        )
        let addresses = await AddressService(context, cluster: parts.operations)
        try await parts.tunnels?.prepare()
        try await api.bindInsideTunnel(context.configuration)
        // Bind the gossip port last, because it makes this node visible to others. Only then set up the rest of the host.
        try await parts.cluster.gossip.bind(context.configuration)
        try await parts.prepareHost()
        try await api.accept(context)
        return parts.start(api) + [addresses, GatewayService(parts, services: services)]
    }

    /// - Returns: Whether the daemon stopped only to restart.
    private func serve(
        _ services: [any ServiceLifecycle.Service],
        agent: Reconciler,
        until signals: UnixSignalsSequence,
        reload: @escaping @Sendable () throws -> DaemonConfiguration,
        _ context: DaemonContext
    ) async throws -> Bool {
        var configuration = ServiceGroupConfiguration(
            services: services.map {
                // The default name is a dump of the service and all that it holds, which is slow to make.
                .init(service: $0, successTerminationBehavior: .gracefullyShutdownGroup, serviceName: "\(type(of: $0))")
            },
            logger: context.logger("lifecycle")
        )
        configuration.maximumGracefulShutdownDuration = Self.stopLimit
        configuration.maximumCancellationDuration = Self.stopLimit
        let group = ServiceGroup(configuration: configuration)
        let causes = StopCauses()
        async let _: Void = {
            guard (try? await AddressChange.wait(context, reload: reload)) != nil
            else { return }
            self.logger.notice("the host's address changed")
            context.restart.wake()
        }()
        async let _: Void = {
            await context.restart.wait()
            guard !Task.isCancelled else { return }
            self.logger.notice("restarting the daemon, while containers keep running")
            causes.restart.store(true, ordering: .relaxed)
            await group.triggerGracefulShutdown()
        }()
        async let _ = {
            for await signal in signals {
                causes.signal.store(true, ordering: .relaxed)
                if signal == .sigusr1 {
                    self.logger.notice("stopping all containers")
                    await agent.shutDown()
                }
                await group.triggerGracefulShutdown()
            }
        }()
        try await group.run()
        return causes.restart.load(ordering: .relaxed) && !causes.signal.load(ordering: .relaxed)
    }

    private final class StopCauses: Sendable {
        let restart = Atomic(false)
        let signal = Atomic(false)
    }
}

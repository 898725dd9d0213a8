import Glibc
import Logging
import StellarCore
import StellarSystem

/// Runs Caddy while there are routes, restarts it when it fails, and loads each new configuration.
actor CaddySupervisor {
    private let process: CaddyProcess
    private let routing: RouteKeeper
    private let certificates: ProxyCertificates
    private let configurator: CaddyConfigurator
    private let runner: CaddyRunner
    private let published: PublishedCaddyState
    private let clock: HostClock
    private let logger: Logger

    private var state: CaddyState = CaddyState() { didSet { published.set(state) } }
    private var log: CaddyLog
    /// Held while Caddy loads a configuration.
    private let loadLock: AsyncLock = AsyncLock()
    private(set) var isStarting: Bool = false
    private var isStopped: Bool = false
    /// The Caddy that was told to exit when the last route was removed.
    private var exiting: DetachedProcess?
    /// When Caddy last exited unexpectedly, in seconds since 1970.
    private(set) var lastCrash: Int64?
    private var crashHandler: (@Sendable (String) -> Void)?

    init(
        routing: RouteKeeper,
        certificates: ProxyCertificates,
        configurator: CaddyConfigurator,
        runner: CaddyRunner,
        publishing published: PublishedCaddyState,
        clock: HostClock,
        logger: Logger
    ) {
        process = configurator.process
        self.routing = routing
        self.certificates = certificates
        self.configurator = configurator
        self.runner = runner
        self.published = published
        self.clock = clock
        self.logger = logger
        log = CaddyLog(directory: configurator.process.logDirectory)
    }

    func onCrash(_ handler: @escaping @Sendable (String) -> Void) { crashHandler = handler }

    /// Copies Caddy's errors to the daemon's log.
    func passOnErrors() {
        for entry in log.news() {
            let details = ["reason": entry.error, "host": entry.host].filter { !$0.value.isEmpty }
            logger.error("caddy: \(entry.message)", metadata: details.mapValues { "\($0)" })
        }
    }

    // MARK: Starting and stopping

    /// Terminates Caddy if it hangs or its admin socket is gone. The next pass starts a new process.
    func endSilent() async {
        guard state.isRunning, let caddy = process.running else { return }
        let hasAnswered = (try? await process.admin.requests()) != nil
        switch state.checked(hasAnswered: hasAnswered, hasSocket: access(process.adminSocket, F_OK) == 0) {
        case .terminate:
            logger.error("caddy is not responding; terminating it", metadata: ["pid": "\(caddy.pid)"])
            caddy.signal(SIGTERM)
        case .kill: caddy.signal(SIGKILL)
        case nil: break
        }
    }

    /// Starts Caddy if it is not running, and stops it when no app needs it.
    func keepRunning() async {
        let hasRoutes: Bool = await routing.hasRoutes
        guard !isStarting else { return }
        guard hasRoutes else {
            // A reload that ended after the stop would record its configuration for a Caddy that is gone.
            return await loadLock.withLock { await self.routing.ifUnused { await self.shutDown() } }
        }
        isStopped = false
        isStarting = true
        defer { isStarting = false }
        if let caddy = process.running {
            if let installed = try? await runner.installedCaddy(), !process.wasStarted(from: installed) {
                await stop(caddy, reason: "it is restarting with caddy \(installed.version)")
            } else if await certificates.shared.takeRestartRequest() {
                await stop(caddy, reason: "it is restarting to use a certificate that was renewed early")
            }
        } else if state.isRunning {
            let reason = runner.exitReason
            fail(reason)
            lastCrash = clock.unixSeconds
            configurator.loadMonitor.proxyCrashed(serving: await routing.apps)
            crashHandler?(reason)
        }
        await keepSockets()
        if state.isRunning { return state.backoff.running(now: clock.now) }
        guard state.backoff.allowsStart(now: clock.now) else { return }
        do {
            try await start()
        } catch {
            // A client that is refused tries the host name's other addresses.
            if process.running == nil { runner.sockets.setListening(false) }
            fail(StellarError(of: error).message)
        }
    }

    /// - Returns: false if Caddy was left alone, because it is starting.
    private func shutDown() -> Bool {
        guard !isStarting else { return false }
        if !isStopped {
            exiting = process.running ?? exiting
            process.stop()
        }
        runner.sockets.release()
        isStopped = true
        state = CaddyState()
        return true
    }

    /// Holds the running Caddy's sockets, or stops that Caddy if it needs other ones.
    private func keepSockets() async {
        let apps: CaddyConfiguration.Apps = await routing.apps
        guard let caddy = process.running, let version = process.startedVersion,
            let wanted = try? configurator.configuration(of: apps, version: version)
        else { return }
        guard process.hasSockets(of: wanted) else {
            return await stop(caddy, reason: "it is restarting with new sockets")
        }
        // If the daemon and the nameserver were both killed, only Caddy has them. They are bound again when it exits.
        _ = try? runner.sockets.hold(wanted.sockets)
    }

    private func start() async throws {
        try process.prepare()
        let isNew: Bool = process.running == nil
        if isNew { try await launch() } else { await planCertificates() }
        // A slow start outlasts the locks that keep Caddy from repeating other nodes' orders.
        let lockRenewal: Task<Void, Never> = Task {
            while (try? await clock.sleep(for: NodeProxy.period)) != nil { await planCertificates() }
        }
        defer { lockRenewal.cancel() }
        await adopt(try await runner.waitUntilServing(isNew: isNew))
    }

    private func launch() async throws {
        let caddy: CaddyBinary = try await runner.installedCaddy()
        let sockets: [ProxySocket: Int32] = try await runner.prepareStart(
            with: configuration(version: caddy.version),
            after: exiting
        )
        // Fetch the other nodes' certificates and orders first.
        await certificates.shared.prepare()
        // A file that the settings refer to may have changed since they were last validated.
        await routing.rebuild(checksAgain: true)
        // This comes last, because its locks expire.
        await planCertificates()
        let configuration: CaddyConfiguration = try await self.configuration(version: caddy.version)
        try process.start(caddy, configuration: configuration, sockets: sockets)
    }

    /// Records that Caddy is serving, whether this daemon or an earlier one started it.
    private func adopt(_ caddy: DetachedProcess) async {
        let apps: CaddyConfiguration.Apps = await routing.apps
        guard state.status != .running(pid: caddy.pid) else { return }
        let isCurrent: Bool = configurator.isInEffect(apps)
        // If its routes are unknown, their files stay until it has loaded ours.
        state.started(pid: caddy.pid, with: isCurrent ? apps : .init(), now: clock.now)
        configurator.loadMonitor.proxyStarted()
        logger.info("proxy started", metadata: ["pid": "\(caddy.pid)"])
        // An update does not reload a Caddy that is still starting.
        let hasNewerApps: Bool = await routing.apps != apps
        if !isCurrent || hasNewerApps { await loadIfNew(always: true) }
        // Other nodes may be waiting for its CA.
        await shareCertificates()
    }

    /// Stops Caddy so that ``keepRunning()`` starts it again. This does not count as a failure.
    private func stop(_ caddy: DetachedProcess, reason: String) async {
        logger.info("stopping the proxy", metadata: ["reason": "\(reason)"])
        state.stopping(reason)
        let next = try? await configuration().sockets
        await runner.stop(caddy, signal: SIGTERM, holding: next)
    }

    private func fail(_ reason: String) {
        if state.status != .failed(reason) {
            logger.error("the proxy is not running; retrying", metadata: ["reason": "\(reason)"])
        }
        state.failed(reason, now: clock.now)
    }

    // MARK: Certificates

    private func planCertificates() async { await certificates.plan(for: routing.routes) }

    /// Syncs the certificates with the other nodes, and restarts Caddy if its CA has changed.
    func shareCertificates() async {
        guard await routing.hasRoutes, await certificates.shared.synchronize(), let caddy = process.running else {
            return
        }
        // Caddy reads its CA only at startup.
        await stop(caddy, reason: "it is restarting to use the cluster's CA for private names")
    }

    /// Makes Caddy forget the certificates of these hosts.
    func evictCertificates(of hosts: Set<String>) async {
        // The second load reports any error.
        await loadLock.withLock { _ = try? await self.load(evicting: hosts) }
        await loadIfNew(always: true)
    }

    // MARK: Caddy's configuration

    /// The configuration that the installed Caddy should have.
    func configuration() async throws -> CaddyConfiguration {
        let version: CaddyVersion = try await runner.installedCaddy().version
        try process.prepare()
        return try await configuration(version: version)
    }

    private func configuration(version: CaddyVersion) async throws -> CaddyConfiguration {
        let apps: CaddyConfiguration.Apps = await routing.apps
        return try configurator.configuration(of: apps, version: version)
    }

    /// - Parameter always: reloads even if the apps' settings have not changed.
    func loadIfNew(always: Bool = false) async {
        await loadLock.withLock {
            let wanted: CaddyConfiguration.Apps = await self.routing.apps
            if !always, let last = self.state.refused, last.apps == wanted, last.next > clock.now { return }
            // Caddy may have rejected something other than the apps' settings, such as new ports.
            let isBehind: Bool = self.state.refused != nil && !self.configurator.isInEffect(wanted)
            guard always || isBehind || self.state.loaded != wanted else {
                self.state.accepted(wanted)
                return
            }
            var wasRefused: Bool = false
            do {
                try await self.load()
            } catch {
                let reason: String = StellarError(of: error).message
                if self.state.refused?.reason != reason {
                    self.logger.error("the proxy keeps its previous configuration", metadata: ["reason": "\(reason)"])
                }
                self.state.rejected(wanted, reason: reason, now: clock.now)
                wasRefused = true
            }
            await self.routing.finishLoad(wasRefused: wasRefused)
        }
    }

    private func load(evicting hosts: Set<String> = []) async throws {
        guard state.isRunning, let version = process.startedVersion else { return }
        let caddy: CaddyBinary = try await runner.installedCaddy()
        // Caddy orders these certificates as it loads, so it must already know which orders are other nodes'.
        if await !routing.apps.isolation.preloadedHosts.isEmpty { await planCertificates() }
        var configuration: CaddyConfiguration = try await self.configuration(version: version)
        configuration.evictedHosts = hosts
        try await caddy.load(configuration)
        state.accepted(configuration.apps)
        try Disk.replace(process.configurationFile, with: configuration.text, mode: 0o600)
    }
}

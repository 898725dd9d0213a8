package import Logging
package import StellarCore
package import StellarNet
import StellarPlanning
import StellarRPC
package import StellarState
import StellarStore
package import StellarSystem

/// This node's proxy: runs Caddy while any app has an HTTP endpoint, and publishes each host's replicas to it.
///
/// It decides when its parts act: ``RouteKeeper``, ``CaddySupervisor``, ``ProxyCertificates``, ``SplitDNSPublisher`` and
/// ``ProxyRequests``. Caddy keeps serving while the daemon is stopped.
package actor NodeProxy {
    package struct Settings: Sendable {
        package var httpPort: Int
        package var httpsPort: Int
        /// The CIDR ranges of the CDNs and load balancers in front of this node.
        var trustedProxies: [String]
        package var authority: ACMEAuthority

        package init(httpPort: Int, httpsPort: Int, trustedProxies: [String], authority: ACMEAuthority) {
            self.httpPort = httpPort
            self.httpsPort = httpsPort
            self.trustedProxies = trustedProxies
            self.authority = authority
        }
    }

    package enum Status: Sendable, Hashable {
        /// No app has an HTTP endpoint.
        case unused
        case running(pid: Int32)
        case failed(String)
    }

    /// How often Caddy is checked.
    package static let period = Duration.seconds(2)
    /// How often to check whether Caddy is installed while no app uses the proxy.
    private static let unusedPeriod = Duration.seconds(30)

    package nonisolated let settings: Settings
    package nonisolated let process: CaddyProcess
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let clock: HostClock
    private let logger: Logger
    private let checks: Controller

    private let routing: RouteKeeper
    private let caddy: CaddySupervisor
    private let caddyState: PublishedCaddyState
    private let certificates: ProxyCertificates
    private let splitDNS: SplitDNSPublisher
    private let loadMonitor: ProxyLoadMonitor
    private let runner: CaddyRunner
    private let inFlight: ProxyRequests

    package init(
        _ settings: Settings,
        process: CaddyProcess,
        cache: LiveAppCache,
        directory: ServiceDirectory,
        certificates: SharedCertificates,
        clock: HostClock,
        logger: Logger
    ) {
        self.settings = settings
        self.process = process
        self.cache = cache
        self.directory = directory
        self.logger = logger
        self.clock = clock
        checks = Controller(
            failure: "cannot check the proxy",
            interval: Self.unusedPeriod,
            clock: clock,
            logger: logger
        )
        inFlight = ProxyRequests(process: process, clock: clock)
        caddyState = PublishedCaddyState()
        runner = CaddyRunner(settings: settings, process: process, clock: clock)
        loadMonitor = ProxyLoadMonitor(settings: settings, process: process, clock: clock, logger: logger)
        self.certificates = ProxyCertificates(shared: certificates, settings: settings, process: process)
        let configurator: CaddyConfigurator = .init(settings: settings, process: process, loadMonitor: loadMonitor)
        routing = RouteKeeper(
            cache: cache,
            directory: directory,
            certificates: self.certificates,
            configurator: configurator,
            runner: runner,
            caddyState: caddyState,
            logger: logger
        )
        caddy = CaddySupervisor(
            routing: routing,
            certificates: self.certificates,
            configurator: configurator,
            runner: runner,
            publishing: caddyState,
            clock: clock,
            logger: logger
        )
        splitDNS = SplitDNSPublisher(
            store: cache.store,
            directory: directory,
            certificates: self.certificates,
            clock: clock,
            logger: logger
        )
    }

    // MARK: Status

    private var state: CaddyState { caddyState.current }

    package var routes: ProxyRoutes { get async { await routing.routes } }
    package var status: Status { state.status }
    /// The version of the running Caddy.
    package var version: CaddyVersion? { state.loaded == nil ? nil : process.startedVersion }
    /// When Caddy last exited unexpectedly, in seconds since 1970.
    package var lastCrash: Int64? { get async { await caddy.lastCrash } }

    /// Calls `handler` with the reason whenever Caddy exits unexpectedly.
    package func onCrash(_ handler: @escaping @Sendable (String) -> Void) async { await caddy.onCrash(handler) }

    /// The configuration that Caddy should have.
    package func configuration() async throws -> CaddyConfiguration { try await caddy.configuration() }

    /// Describes everything that is wrong with the proxy, one line each.
    ///
    /// - Parameter app: leaves out the problems that affect only other apps.
    package func problems(affecting app: String? = nil) async -> [String] {
        if let failure = state.failure { return [failure] }
        let all: ProxyRoutes = await routing.routes
        let routes: ProxyRoutes = app.map(all.only(app:)) ?? all
        let unwritten: String? = await routing.problem
        let rejected: [String] = await routing.checked.problems(of: routes)
        let general: [String?] = [
            state.backoff.crashLoop.map { "the proxy keeps restarting: \($0)" },
            state.refusal, unwritten, settings.authority.problem,
        ]
        let certificate: String? = HostCertificate.problem(routes, in: process.dataDirectory)
        return general.compactMap { $0 } + rejected + [certificate].compactMap { $0 }
    }

    /// Warns if an outdated Caddy faces the internet, or if the running Caddy could not be started again.
    package func warnings() async -> [String] {
        guard state.isRunning else { return [] }
        let caddy: CaddyBinary
        do { caddy = try await runner.installedCaddy() } catch {
            return ["the proxy is running, but cannot restart: \(StellarError(of: error).message)"]
        }
        guard caddy.version.isOutdated, cache.store.addresses(of: cache.store.node)?.public.isEmpty == false
        else { return [] }
        let advice =
            caddy.path.hasSuffix("/stellar-caddy")
            ? "replace \(caddy.path) with a current Caddy"
            : "install a release of Stellar, or copy a current Caddy to /usr/local/bin/stellar-caddy"
        return [
            "caddy \(caddy.version) lacks security fixes, so any visitor may be able to overload the proxy; \(advice)"
        ]
    }

    // MARK: Following the apps

    /// Follows apps and replicas until cancelled. The proxy keeps running afterwards.
    package func run() async {
        // The storage must belong to Caddy's user before certificates are written to it. Starting Caddy reports any error.
        try? process.user.prepare()
        // Separate controllers, so that a slow start or reload of Caddy does not delay changes to the replica lists.
        let feeds: [any AsyncSequence & Sendable] = [cache.changes(), directory.news()]
        await withDiscardingTaskGroup { group in
            for feed in feeds {
                let updates: Controller = Controller(
                    failure: "cannot update the proxy's routes",
                    clock: clock,
                    logger: logger
                )
                group.addTask { await updates.run(on: [feed], waitsFirst: true) { await self.follow() } }
            }
            let dashboard = Controller(failure: "cannot publish the dashboard", clock: clock, logger: logger)
            let hostChanges = cache.store.changes(in: Tables.dashboardHost)
            group.addTask { await dashboard.run(on: [hostChanges], waitsFirst: true) { await self.updateDashboard() } }
            group.addTask { await self.checks.run { await self.supervise() } }
            group.addTask { await self.loadMonitor.run { await self.routing.apps } }
            group.addTask { await self.splitDNS.run() }
            group.addTask {
                await self.certificates.follow(clock: self.clock, logger: self.logger) {
                    await self.caddy.shareCertificates()
                }
            }
        }
    }

    private func supervise() async {
        await update()
        await caddy.shareCertificates()
        await caddy.endSilent()
        await caddy.keepRunning()
        await discardInternalCertificates()
        if loadMonitor.endFallbackIfDue() { await caddy.loadIfNew(always: true) }
        let routes: ProxyRoutes = await routing.routes
        await splitDNS.update(serving: state.isRunning ? routes : nil)
        await certificates.order(for: routes, status: status)
        await caddy.passOnErrors()
        await scheduleCheck()
    }

    /// Checks the proxy again within ``period`` if any app uses it.
    private func scheduleCheck() async {
        let hasRoutes: Bool = await routing.hasRoutes
        if hasRoutes || routing.isNeeded { checks.wake(after: Self.period) }
    }

    /// Applies a change of apps or replicas.
    private func follow() async {
        await scheduleCheck()
        if await !routing.updateReplicas() { await update() }
    }

    /// Applies a change of the dashboard's host name.
    package func updateDashboard() async {
        await scheduleCheck()
        await update()
    }

    /// Recomputes all routes and applies the differences.
    package func update() async {
        let wasUsed: Bool = await routing.hasRoutes
        guard await routing.rebuild() else { return }
        guard wasUsed, await routing.hasRoutes else { return await caddy.keepRunning() }
        if state.loaded != nil { await caddy.loadIfNew() }
    }

    // MARK: Deploys

    /// Has Caddy validate the whole configuration as it would be with `app`, before the app is committed.
    ///
    /// If this node has no Caddy, the other nodes report invalid settings after the deploy.
    ///
    /// - Throws: `StellarError` if Caddy rejects the app's settings.
    package func check(_ app: App) async throws { try await routing.check(app) }

    /// Describes how an app conflicts with the dashboard's host name; nil if it does not.
    package nonisolated func conflict(of app: App, withDashboardAt host: String) -> String? {
        settings.conflict(of: app, withDashboardAt: host)
    }

    /// Waits until the proxy serves the apps that this node knows or has failed to. `limit` does not apply while Caddy is starting.
    package func waitUntilCurrent(limit: Duration) async throws {
        let end: ContinuousClock.Instant = clock.now + limit
        while await caddy.isStarting || clock.now < end, routing.isNeeded {
            if case .failed = status { return }
            if await routing.isCurrent { return }
            try await clock.sleep(for: .milliseconds(20))
        }
    }

    /// Returns when the proxy routes to the replicas that this node knows.
    ///
    /// - Throws: `StellarError` if it does not.
    package func confirmRoutes() async throws {
        try await waitUntilCurrent(limit: Self.period)
        if let failure = state.failure { throw StellarError(.failedPrecondition, failure) }
        // In a task of its own, so that the caller's deadline cannot interrupt a reload.
        await Task { await follow() }.value
        let unwritten: String? = await routing.problem
        if let problem = unwritten ?? state.refusal { throw StellarError(.failedPrecondition, problem) }
        let apps: CaddyConfiguration.Apps = await routing.apps
        guard state.loaded == apps, await process.admin.isConfigured() else {
            throw StellarError(.unavailable, "the proxy does not respond")
        }
    }

    // MARK: Certificates

    /// Returns the certificates of HTTPS host names and the uploaded certificates, sorted by name.
    package func listCertificates() async -> [HostCertificate] {
        await certificates.list(for: routing.routes, unusable: routing.checked.unusable)
    }

    /// Adds, replaces or deletes an uploaded certificate on all nodes.
    ///
    /// - Parameter text: the chain and its key, in PEM; nil deletes it.
    package func setCertificate(_ text: String?, for host: String) async throws {
        if let text { try await certificates.shared.added.check(text, for: host, by: runner.installedCaddy()) }
        try await certificates.shared.setAdded(text, for: host)
        await update()
    }

    private func discardInternalCertificates() async {
        let (routes, apps): (ProxyRoutes, CaddyConfiguration.Apps) = await (routing.routes, routing.apps)
        guard let version, state.loaded == apps else { return }
        let cached: Set<String> = certificates.discardInternal(of: routes, version: version)
        if !cached.isEmpty { await caddy.evictCertificates(of: cached) }
    }

    // MARK: In-flight requests

    /// Waits until the proxy has no in-flight requests to these replicas, or until the timeout.
    package func drained(_ targets: Set<ProxyTarget>, within timeout: Duration) async {
        guard state.isRunning, !targets.isEmpty else { return }
        await follow()
        await inFlight.waitUntilDrained(targets, within: timeout)
    }

    /// Returns the number of in-flight requests for each replica; empty if the proxy does not respond.
    package func requests() async -> [ProxyTarget: Int] {
        guard state.isRunning else { return [:] }
        return (try? await process.admin.requests()) ?? [:]
    }
}

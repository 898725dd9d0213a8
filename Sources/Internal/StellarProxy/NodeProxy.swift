import Glibc
package import Logging
package import StellarCore
package import StellarNet
import StellarPeers
import StellarRPC
package import StellarState
import StellarStore
package import StellarSystem

/// Supervises this node's proxy: runs Caddy while any app has an HTTP endpoint, and publishes each host's replicas to it.
///
/// It coordinates four parts: the process (``CaddyState`` and ``CaddyRunner``), the routes (``RouteTable``), the certificates
/// (``ProxyCertificates``) and draining (``ProxyRequests``). Caddy keeps serving while the daemon is stopped.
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
    /// How often host names are looked up in public DNS for ``SplitDNS``.
    private static let lookupPeriod = Duration.seconds(60)

    package nonisolated let settings: Settings
    package nonisolated let process: CaddyProcess
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let certificates: ProxyCertificates
    private let clock: HostClock
    private var issuedNames = IssuedNames()
    private let logger: Logger
    private let supervisor: Controller
    /// Separate from ``supervisor``, so that a slow resolver cannot delay a restart of Caddy.
    private let lookups: Controller

    private let loadMonitor: ProxyLoadMonitor
    private let runner: CaddyRunner
    private let inFlight: ProxyRequests

    private var table: RouteTable
    private var state = CaddyState()
    private var log: CaddyLog
    private var namesToResolve: Set<String> = []
    private var destinations: [String: SplitDNS.Destination] = [:]
    /// Held while the routes and their files are updated.
    private let routeLock = AsyncLock()
    /// Held while Caddy loads a configuration.
    private let loadLock = AsyncLock()
    private var isStarting = false
    private var isStopped = false
    /// The Caddy that was told to exit when the last route was removed.
    private var exiting: DetachedProcess?
    /// When Caddy last exited unexpectedly, in seconds since 1970.
    package private(set) var lastCrash: Int64?
    private var crashHandler: (@Sendable (String) -> Void)?

    package var routes: ProxyRoutes { table.routes }
    package var status: Status { state.status }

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
        self.certificates = ProxyCertificates(shared: certificates, settings: settings, process: process)
        runner = CaddyRunner(settings: settings, process: process, clock: clock)
        inFlight = ProxyRequests(process: process, clock: clock)
        self.clock = clock
        supervisor = Controller(
            failure: "cannot check the proxy",
            interval: Self.unusedPeriod,
            clock: clock,
            logger: logger
        )
        lookups = Controller(failure: "cannot resolve the proxy's host names", clock: clock, logger: logger)
        loadMonitor = ProxyLoadMonitor(settings: settings, process: process, clock: clock, logger: logger)
        table = RouteTable(process: process, logger: logger)
        log = CaddyLog(directory: process.logDirectory)
    }

    /// Describes everything that is wrong with the proxy, one line each.
    ///
    /// - Parameter app: leaves out the problems that affect only other apps.
    package func problems(affecting app: String? = nil) -> [String] {
        if let failure = state.failure { return [failure] }
        let routes = app.map { self.routes.only(app: $0) } ?? self.routes
        let general = [
            state.backoff.crashLoop.map { "the proxy keeps restarting: \($0)" },
            state.refusal, table.problem, settings.authority.problem,
        ]
        let certificate = HostCertificate.problem(routes, in: process.dataDirectory)
        return general.compactMap { $0 } + table.checked.problems(of: routes) + [certificate].compactMap { $0 }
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

    private var dashboardHost: String? { cache.store.get(.only, from: Tables.dashboardHost) }

    private var isNeeded: Bool { dashboardHost != nil || cache.received.apps.values.contains(where: \.app.hasHost) }

    /// Applies a change of the dashboard's host name.
    package func updateDashboard() async {
        scheduleCheck()
        await update()
    }

    /// The version of the running Caddy.
    package var version: CaddyVersion? { state.loaded == nil ? nil : process.startedVersion }

    /// Waits until the proxy serves the apps that this node knows or has failed to. `limit` does not apply while Caddy is starting.
    package func waitUntilCurrent(limit: Duration) async throws {
        let end = clock.now + limit
        while clock.now < end || isStarting, isNeeded {
            if case .failed = status { return }
            if table.basis == cache.received.versions,
                state.loaded == table.checked.apps || state.refused?.apps == table.checked.apps
            {
                return
            }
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
        if let problem = table.problem ?? state.refusal { throw StellarError(.failedPrecondition, problem) }
        guard state.loaded == table.checked.apps, await process.admin.isConfigured() else {
            throw StellarError(.unavailable, "the proxy does not respond")
        }
    }

    /// Returns the certificates of HTTPS host names and the uploaded certificates, sorted by name.
    package func listCertificates() -> [HostCertificate] {
        certificates.list(for: routes, unusable: table.checked.unusable)
    }

    /// Follows apps and replicas until cancelled. The proxy keeps running afterwards.
    package func run() async {
        // The storage must belong to Caddy's user before certificates are written to it. Starting Caddy reports any error.
        try? process.user.prepare()
        // Separate controllers, so that a slow start or reload of Caddy does not delay changes to the replica lists.
        let feeds: [any AsyncSequence & Sendable] = [cache.changes(), directory.news()]
        await withDiscardingTaskGroup { group in
            for feed in feeds {
                let routing = Controller(failure: "cannot update the proxy's routes", clock: clock, logger: logger)
                group.addTask { await routing.run(on: [feed], waitsFirst: true) { await self.follow() } }
            }
            let dashboard = Controller(failure: "cannot publish the dashboard", clock: clock, logger: logger)
            let hostChanges = cache.store.changes(in: Tables.dashboardHost)
            group.addTask { await dashboard.run(on: [hostChanges], waitsFirst: true) { await self.updateDashboard() } }
            group.addTask { await self.supervise() }
            group.addTask { await self.loadMonitor.run { await self.table.checked.apps } }
            group.addTask { await self.lookups.run(waitsFirst: true) { await self.resolveNames() } }
            group.addTask {
                await self.certificates.follow(clock: self.clock, logger: self.logger) {
                    await self.shareCertificates()
                }
            }
        }
    }

    private func supervise() async {
        await supervisor.run {
            await update()
            await shareCertificates()
            await endSilent()
            await keepRunning()
            await discardInternalCertificates()
            if loadMonitor.endFallbackIfDue() { await loadIfNew(always: true) }
            await publishHosts()
            await certificates.order(for: routes, status: status)
            await passOnErrors()
            await scheduleCheck()
        }
    }

    /// Tells the nameserver which public host names containers should reach at this node.
    private func publishHosts() {
        let local = cache.store.addresses(of: cache.store.node)?.local ?? []
        let split = state.isRunning ? SplitDNS(localAddresses: local, settings: settings) : nil
        let issued = split == nil ? [] : issuedNames.read(in: certificates.issuedDirectory, now: clock.unixSeconds)
        let hosts = split?.hosts(in: routes, issued: issued, destinations: destinations)
        directory.zone.apply(.proxiedHosts(hosts ?? [:]))
        let names: Set<String> = split == nil ? [] : SplitDNS.namesToResolve(in: routes, issued: issued)
        if names != namesToResolve { lookups.wake() }
        namesToResolve = names
    }

    private func resolveNames() async {
        let clock = self.clock
        destinations = await SplitDNS.destinations(
            of: namesToResolve,
            nodes: cache.store.rows(in: Tables.nodeAddresses).map { $0.value },
            previous: destinations,
            resolve: { await HostResolver.addresses(of: $0, includesIPv6: false, clock: clock) }
        )
        publishHosts()
        if !namesToResolve.isEmpty { lookups.wake(after: Self.lookupPeriod) }
    }

    /// Checks the proxy again within ``period`` if any app uses it.
    private func scheduleCheck() {
        guard !routes.routes.isEmpty || isNeeded else { return }
        supervisor.wake(after: Self.period)
    }

    /// Copies Caddy's errors to the daemon's log.
    private func passOnErrors() {
        for entry in log.news() {
            let details = ["reason": entry.error, "host": entry.host].filter { !$0.value.isEmpty }
            logger.error("caddy: \(entry.message)", metadata: details.mapValues { "\($0)" })
        }
    }

    /// Applies a change of apps or replicas.
    private func follow() async {
        scheduleCheck()
        let isDone = await routeLock.withLock {
            self.state.refused == nil && self.table.updateReplicas(from: directory, apps: cache.received)
        }
        if !isDone { await update() }
    }

    /// Recomputes all routes and applies the differences.
    package func update() async {
        let wasUsed = !routes.routes.isEmpty
        // The lock keeps a slow update from overwriting a newer one.
        guard await routeLock.withLock({ await self.writeNewest() }) else { return }
        guard wasUsed, !routes.routes.isEmpty else { return await keepRunning() }
        if state.loaded != nil { await loadIfNew() }
    }

    /// - Returns: false if there is nothing to serve, or if the write failed.
    private func writeNewest() async -> Bool {
        let current = cache.received
        let apps = current.apps.values
        table.basis = nil
        _ = directory.takeChanges(for: .routes)
        guard !routes.routes.isEmpty || !table.files.isCurrent || isNeeded else { return false }
        var new = ProxyRoutes(apps, replicas: directory.serving(), drained: directory.drained)
        if let dashboardHost { new.addDashboard(host: dashboardHost) }
        new.use(added: certificates.shared.added.all())
        let checked = (try? await check(new)) ?? CheckedSettings(unchecked: new)
        // Once a host's files exist, a visitor can make Caddy order its certificate.
        if state.isRunning, new.publicHosts != routes.publicHosts { await certificates.plan(for: new) }
        table.checked = checked
        guard table.write(new, caddy: state) else { return false }
        table.basis = current.versions
        return true
    }

    /// Has Caddy validate the whole configuration as it would be with `app`, before the app is committed.
    ///
    /// If this node has no Caddy, the other nodes report invalid settings after the deploy.
    ///
    /// - Throws: `StellarError` if Caddy rejects the app's settings.
    package func check(_ app: App) async throws {
        if let dashboardHost, let conflict = conflict(of: app, withDashboardAt: dashboardHost) {
            throw StellarError(
                .alreadyExists,
                "\(conflict), which the published dashboard needs; "
                    + "serve the app under its own host name with x-ports, or run: \(Remedy("dashboard", "--unpublish"))"
            )
        }
        guard app.hasHost else { return }
        let others = cache.received.apps.values.filter { $0.app.name != app.name }
        var candidate = DesiredApp(app: app, assignment: Assignment(), createdAt: .max)
        // It has no placement yet, and without one only services with zero replicas get routes.
        for index in app.services.indices { candidate.app.services[index].replicas = 0 }
        var routes = ProxyRoutes(others + [candidate])
        if let dashboardHost { routes.addDashboard(host: dashboardHost) }
        routes.use(added: certificates.shared.added.all())
        guard let checked = try? await check(routes, newest: app.name) else { return }
        if let conflict = checked.apps.isolation.conflict(since: table.checked.apps.isolation) {
            throw StellarError(.alreadyExists, conflict)
        }
        guard let reason = checked.rejected[app.name] else { return }
        throw StellarError(.invalidArgument, "caddy rejects the proxy settings of \(app.name): \(reason)")
    }

    /// Describes how an app conflicts with the dashboard's host name; nil if it does not.
    package nonisolated func conflict(of app: App, withDashboardAt host: String) -> String? {
        if app.services.flatMap(\.endpoints).contains(where: { $0.host?.lowercased() == host }) {
            return "the app \(app.name) uses the host name \(host)"
        }
        return [settings.httpPort, settings.httpsPort].first(where: app.publishes)
            .map { "the app \(app.name) uses port \($0)" }
    }

    private func checkAgain() async {
        await routeLock.withLock {
            self.table.checked.invalidate()
            _ = await self.writeNewest()
        }
    }

    private func check(_ routes: ProxyRoutes, newest: String? = nil) async throws -> CheckedSettings {
        let caddy = try await runner.installedCaddy()
        table.checkedVersion = caddy.version
        try settings.authority.copyRoots(to: process.dataDirectory)
        // Validation opens no ports.
        let base = configuration(version: caddy.version, pagesPort: 1)
        return await table.checked.checking(routes, base: base, caddy: caddy, storage: process.storage, newest: newest)
    }

    // MARK: Shared certificates

    private func shareCertificates() async {
        guard !routes.routes.isEmpty, await certificates.shared.synchronize(), let caddy = process.running else {
            return
        }
        // Caddy reads its CA only at startup.
        await stop(caddy, reason: "it is restarting to use the cluster's CA for private names")
    }

    /// Discards the internal certificates of hosts that now use the public CA. Caddy would serve them until they expire.
    private func discardInternalCertificates() async {
        let hosts = routes.publicHosts
        guard !hosts.isEmpty, let version, state.loaded == table.checked.apps else { return }
        let stale = process.storage.internalHosts.intersection(hosts)
        guard !stale.isEmpty else { return }
        process.storage.removeOwnCertificates(of: stale)
        guard version.keepsCertificatesOnReload, process.storage.internalHosts.isDisjoint(with: stale) else { return }
        // The second load reports any error.
        await loadLock.withLock { _ = try? await self.load(evicting: stale) }
        await loadIfNew(always: true)
    }

    /// Adds, replaces or deletes an uploaded certificate on all nodes.
    ///
    /// - Parameter text: the chain and its key, in PEM; nil deletes it.
    package func setCertificate(_ text: String?, for host: String) async throws {
        if let text { try await certificates.shared.added.check(text, for: host, by: runner.installedCaddy()) }
        try await certificates.shared.setAdded(text, for: host)
        await update()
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

    // MARK: Processes

    /// Calls `handler` with the reason whenever Caddy exits unexpectedly.
    package func onCrash(_ handler: @escaping @Sendable (String) -> Void) { crashHandler = handler }

    /// Terminates Caddy if it hangs or its admin socket is gone. The next pass starts a new process.
    private func endSilent() async {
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
    private func keepRunning() async {
        guard !isStarting else { return }
        // A reload that ended after the stop would record its configuration for a Caddy that is gone.
        guard !routes.routes.isEmpty else { return await loadLock.withLock { self.stopIfUnused() } }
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
            loadMonitor.proxyCrashed(serving: table.checked.apps)
            lastCrash = clock.unixSeconds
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

    private func stopIfUnused() {
        guard routes.routes.isEmpty, !isStarting else { return }
        if !isStopped {
            exiting = process.running ?? exiting
            process.stop()
        }
        runner.sockets.release()
        isStopped = true
        table.files = ProxyFiles(process: process)
        state = CaddyState()
    }

    /// Holds the running Caddy's sockets, or stops that Caddy if it needs other ones.
    private func keepSockets() async {
        guard let caddy = process.running, let version = process.startedVersion, let port = try? process.pagesPort()
        else {
            return
        }
        let wanted = configuration(version: version, pagesPort: port)
        guard process.hasSockets(of: wanted) else {
            return await stop(caddy, reason: "it is restarting with new sockets")
        }
        // If the daemon and the nameserver were both killed, only Caddy has them. They are bound again when it exits.
        _ = try? runner.sockets.hold(wanted.sockets)
    }

    private func start() async throws {
        try process.prepare()
        let isNew = process.running == nil
        if isNew {
            let caddy = try await runner.installedCaddy()
            let port = try process.pagesPort()
            let sockets = try await runner.prepareStart(
                with: configuration(version: caddy.version, pagesPort: port),
                after: exiting
            )
            // Fetch the other nodes' certificates and orders first.
            await certificates.shared.prepare()
            // A file that the settings refer to may have changed since they were last validated.
            await checkAgain()
            // This comes last, because its locks expire.
            await certificates.plan(for: routes)
            try process.start(
                caddy,
                configuration: configuration(version: caddy.version, pagesPort: port),
                sockets: sockets
            )
        } else {
            await certificates.plan(for: routes)
        }
        // A slow start outlasts the locks that keep Caddy from repeating other nodes' orders.
        let lockRenewal = Task {
            while (try? await clock.sleep(for: Self.period)) != nil { await certificates.plan(for: routes) }
        }
        defer { lockRenewal.cancel() }
        await adopt(try await runner.waitUntilServing(isNew: isNew))
    }

    /// Records that Caddy is serving, whether this daemon or an earlier one started it.
    private func adopt(_ caddy: DetachedProcess) async {
        guard status != .running(pid: caddy.pid) else { return }
        let isCurrent = (try? hasConfiguration()) ?? false
        // If its routes are unknown, their files stay until it has loaded ours.
        state.started(pid: caddy.pid, with: isCurrent ? table.checked.apps : .init(), now: clock.now)
        loadMonitor.proxyStarted()
        logger.info("proxy started", metadata: ["pid": "\(caddy.pid)"])
        if !isCurrent { await loadIfNew(always: true) }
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
        if status != .failed(reason) {
            logger.error("the proxy is not running; retrying", metadata: ["reason": "\(reason)"])
        }
        state.failed(reason, now: clock.now)
    }

    // MARK: Caddy's configuration

    /// The configuration that Caddy should have.
    package func configuration() async throws -> CaddyConfiguration {
        let version = try await runner.installedCaddy().version
        try process.prepare()
        return configuration(version: version, pagesPort: try process.pagesPort())
    }

    private func configuration(version: CaddyVersion, pagesPort: UInt16) -> CaddyConfiguration {
        CaddyConfiguration(
            version: version,
            httpPort: settings.httpPort,
            httpsPort: settings.httpsPort,
            pagesPort: pagesPort,
            trustedProxies: settings.trustedProxies,
            authority: settings.authority,
            apps: table.checked.apps,
            isHTTP1Only: loadMonitor.requiresHTTP1(for: table.checked.apps)
        )
    }

    /// Whether Caddy has the configuration that it should have.
    private func hasConfiguration() throws -> Bool {
        guard let version = process.startedVersion else { return false }
        return try configuration(version: version, pagesPort: process.pagesPort()).text
            == ProcFile.read(process.configurationFile)
    }

    /// - Parameter always: reloads even if the apps' settings have not changed.
    private func loadIfNew(always: Bool = false) async {
        await loadLock.withLock {
            let wanted = self.table.checked.apps
            if !always, let last = self.state.refused, last.apps == wanted, last.next > clock.now { return }
            // Caddy may have rejected something other than the apps' settings, such as new ports.
            let isBehind = self.state.refused != nil && (try? self.hasConfiguration()) != true
            guard always || isBehind || self.state.loaded != wanted else {
                self.state.accepted(wanted)
                return
            }
            do {
                try await self.load()
            } catch {
                let reason = StellarError(of: error).message
                if self.state.refused?.reason != reason {
                    self.logger.error("the proxy keeps its previous configuration", metadata: ["reason": "\(reason)"])
                }
                self.state.rejected(wanted, reason: reason, now: clock.now)
                // The next pass finds out whether an app is at fault, and leaves it out.
                self.table.checked.invalidate()
            }
            // Removes the files that only the previous configuration needed, or closes the hosts that are now unprotected.
            await self.routeLock.withLock { _ = self.table.write(self.routes, caddy: self.state) }
        }
    }

    private func load(evicting hosts: Set<String> = []) async throws {
        guard state.isRunning, let version = process.startedVersion else { return }
        let caddy = try await runner.installedCaddy()
        // Caddy orders these certificates as it loads, so it must already know which orders are other nodes'.
        if !table.checked.apps.isolation.preloadedHosts.isEmpty { await certificates.plan(for: routes) }
        var configuration = configuration(version: version, pagesPort: try process.pagesPort())
        configuration.evictedHosts = hosts
        try await caddy.load(configuration)
        state.accepted(configuration.apps)
        try Disk.replace(process.configurationFile, with: configuration.text, mode: 0o600)
    }
}

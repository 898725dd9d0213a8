import Glibc
package import Logging
package import StellarCore
package import StellarNet
import StellarRPC
package import StellarState
import StellarStore
package import StellarSystem

/// Supervises this node's proxy: runs Caddy while any app has an HTTP endpoint, and publishes each host's replicas to it.
///
/// The proxy's processes keep serving while the daemon is stopped.
package actor NodeProxy {
    package struct Settings: Sendable {
        package var httpPort: Int
        package var httpsPort: Int
        /// The CIDR ranges of the CDNs and load balancers in front of this node.
        var trustedProxies: [String]
        package var authority: ACMEAuthority
        /// The connect timeout of `sctl proxy list`.
        package var probeLimit: Duration

        package init(
            httpPort: Int,
            httpsPort: Int,
            trustedProxies: [String],
            authority: ACMEAuthority,
            probeLimit: Duration
        ) {
            self.httpPort = httpPort
            self.httpsPort = httpsPort
            self.trustedProxies = trustedProxies
            self.authority = authority
            self.probeLimit = probeLimit
        }
    }

    package enum Status: Sendable, Hashable {
        /// No app has an HTTP endpoint.
        case unused
        case running(pid: Int32)
        case failed(String)
    }

    /// How often the proxy's processes are checked.
    package static let period = Duration.seconds(2)
    /// How often to check whether Caddy is installed while no app uses the proxy.
    private static let unusedPeriod = Duration.seconds(30)
    /// How long to wait before loading a rejected configuration again.
    private static let refusalPause = Duration.seconds(30)

    package nonisolated let settings: Settings
    package nonisolated let parts: ProxyProcesses
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let certificates: SharedCertificates
    private let clock: HostClock
    private let logger: Logger
    private let supervisor: Controller

    package private(set) var routes = ProxyRoutes([])
    /// The app versions that ``routes`` was built from; nil while the routes or their files are out of date.
    private var basis: [String: AppVersion]?
    private var files: ProxyFiles
    /// The error from the last attempt to write ``files``.
    private var unwritten: String?
    /// The apps' settings in the running Caddy; nil if it is not running.
    private var loaded: CaddyConfiguration.Apps?
    /// The last configuration that failed to load, the error, and the time of the next attempt.
    private var refused: (apps: CaddyConfiguration.Apps, reason: String, next: ContinuousClock.Instant)?
    private var checked = CheckedSettings()
    /// This node's gateway, which serves the published dashboard; nil until it listens.
    private var gateway: ProxyTarget?
    private var log: CaddyLog
    /// Held while the routes and their files are updated.
    private let updates = AsyncLock()
    /// Held while Caddy loads a configuration.
    private let turn = AsyncLock()
    private var isStarting = false
    private var isStopped = false
    /// The number of consecutive checks that Caddy did not answer.
    private var silence: (caddy: DetachedProcess, count: Int)?
    package private(set) var status = Status.unused
    private var backoff = CaddyBackoff()
    /// The installed Caddy, and the change time of its binary when it was inspected.
    private var installed: (caddy: CaddyBinary, changed: [Int])?

    package init(
        _ settings: Settings,
        parts: ProxyProcesses,
        cache: LiveAppCache,
        directory: ServiceDirectory,
        certificates: SharedCertificates,
        clock: HostClock,
        logger: Logger
    ) {
        (self.settings, self.parts, self.cache) = (settings, parts, cache)
        (self.directory, self.certificates, self.logger) = (directory, certificates, logger)
        self.clock = clock
        supervisor = Controller(
            failure: "cannot check the proxy",
            interval: Self.unusedPeriod,
            clock: clock,
            logger: logger
        )
        files = ProxyFiles(parts: parts)
        log = CaddyLog(directory: parts.logDirectory)
    }

    /// Describes everything that is wrong with the proxy, one line each.
    ///
    /// - Parameter app: leaves out the problems that affect only other apps.
    package func problems(affecting app: String? = nil) -> [String] {
        if case .failed(let reason) = status { return ["the proxy is not running: \(reason)"] }
        let routes = app.map { self.routes.only(app: $0) } ?? self.routes
        let general = [
            backoff.crashLoop.map { "the proxy keeps restarting: \($0)" },
            refused.map { "the proxy still uses its previous configuration: \($0.reason)" },
            unwritten.map { "the proxy's list of replicas is out of date: \($0)" }, settings.authority.problem,
        ]
        let certificate = HostCertificate.problem(routes, in: parts.dataDirectory)
        return general.compactMap { $0 } + checked.problems(of: routes) + [certificate].compactMap { $0 }
    }

    private var dashboardHost: String? { cache.store.get(.only, from: Tables.dashboardHost) }

    private var isNeeded: Bool { dashboardHost != nil || cache.current.apps.values.contains(where: \.app.hasHost) }

    /// Sets the address of this node's gateway.
    package func setGateway(_ target: ProxyTarget) async {
        gateway = target
        if dashboardHost != nil { await updateDashboard() }
    }

    /// Applies a change of the dashboard's host name or of the gateway's address.
    package func updateDashboard() async {
        scheduleCheck()
        await update()
    }

    /// The version of the running Caddy.
    package var version: CaddyVersion? { loaded == nil ? nil : parts.startedVersion }

    /// Waits until the proxy serves the apps that this node knows or has failed to. `limit` does not apply while Caddy is starting.
    package func waitUntilCurrent(limit: Duration) async throws {
        let end = clock.now + limit
        while clock.now < end || isStarting, isNeeded {
            if case .failed = status { return }
            if basis == cache.current.versions, loaded == checked.apps || refused?.apps == checked.apps { return }
            try await clock.sleep(for: .milliseconds(20))
        }
    }

    /// Returns when the proxy routes to the replicas that this node knows.
    ///
    /// - Throws: `StellarError` if it does not.
    package func confirmRoutes() async throws {
        try await waitUntilCurrent(limit: Self.period)
        if case .failed(let reason) = status {
            throw StellarError(.failedPrecondition, "the proxy is not running: \(reason)")
        }
        // In a task of its own, so that the caller's deadline cannot interrupt a reload.
        await Task { await follow() }.value
        if let unwritten {
            throw StellarError(.failedPrecondition, "the proxy's list of replicas is out of date: \(unwritten)")
        }
        if let refused {
            throw StellarError(
                .failedPrecondition,
                "the proxy still uses its previous configuration: \(refused.reason)"
            )
        }
        guard loaded == checked.apps, await admin.isConfigured() else {
            throw StellarError(.unavailable, "the proxy does not respond")
        }
    }

    /// Returns the certificates of HTTPS host names and the uploaded certificates, sorted by name.
    package func listCertificates() -> [HostCertificate] {
        let used = HostCertificate.list(routes, unusable: checked.unusable, in: parts.dataDirectory)
        let names = Set(used.map(\.host))
        let others = certificates.added.all().filter { !names.contains($0.key) }.map {
            HostCertificate(host: $0.key, file: CertificateFile($0.value))
        }
        return (used + others).sorted { $0.host < $1.host }
    }

    /// Follows apps and replicas until cancelled. The proxy keeps running afterwards.
    package func run() async {
        // The storage must belong to Caddy's user before certificates are written to it. Starting Caddy reports any error.
        try? parts.user.prepare()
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
            group.addTask { await self.followCertificates() }
        }
    }

    private func supervise() async {
        await supervisor.run {
            await update()
            await shareCertificates()
            await endSilent()
            await keepRunning()
            await orderCertificates()
            await passOnErrors()
            await scheduleCheck()
        }
    }

    /// Checks the proxy again within ``period`` if any app uses it.
    private func scheduleCheck() {
        guard !routes.routes.isEmpty || isNeeded else { return }
        supervisor.wake(after: Self.period)
    }

    private func followCertificates() async {
        let changes = certificates.news()
        // Sync uploaded certificates first, so that ACME does not issue duplicates.
        _ = await certificates.synchronize(only: .added)
        let controller = Controller(failure: "cannot share certificates", clock: clock, logger: logger)
        await controller.run(on: changes, waitsFirst: true) {
            _ = await certificates.synchronize(only: .added)
            await shareCertificates()
        }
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
        if await !updates.withLock({ self.writeReplicas() }) { await update() }
    }

    /// - Returns: false if anything other than replicas changed, or if the write failed.
    private func writeReplicas() -> Bool {
        guard basis == cache.current.versions, refused == nil else { return false }
        let changed = routes.update(directory.takeChanges(for: .routes)) { [directory] in directory.serving($0) }
        return (try? files.replace(changed)) != nil
    }

    /// Recomputes all routes and applies the differences.
    package func update() async {
        let wasUsed = !routes.routes.isEmpty
        // The lock keeps a slow update from overwriting a newer one.
        guard await updates.withLock({ await self.writeNewest() }) else { return }
        guard wasUsed, !routes.routes.isEmpty else { return await keepRunning() }
        if loaded != nil { await loadIfNew() }
    }

    /// - Returns: false if there is nothing to serve, or if the write failed.
    private func writeNewest() async -> Bool {
        let current = cache.current
        let apps = current.apps.values
        basis = nil
        _ = directory.takeChanges(for: .routes)
        guard !routes.routes.isEmpty || !files.isCurrent || isNeeded else { return false }
        var new = ProxyRoutes(apps, replicas: directory.serving())
        if let dashboardHost { new.addDashboard(host: dashboardHost, backend: gateway) }
        new.use(added: certificates.added.all())
        checked = (try? await check(new)) ?? CheckedSettings(unchecked: new)
        guard write(new) else { return false }
        (routes, basis) = (new, current.versions)
        return true
    }

    /// Has Caddy validate the whole configuration as it would be with `app`, before the app is committed.
    ///
    /// If this node has no Caddy, the other nodes report invalid settings after the deploy.
    ///
    /// - Throws: `StellarError` if Caddy rejects the app's settings.
    package func check(_ app: App) async throws {
        if let dashboardHost, let conflict = conflict(of: app, withDashboardAt: dashboardHost) {
            throw StellarError(.alreadyExists, "\(conflict), which the published dashboard needs")
        }
        guard app.hasHost else { return }
        let others = cache.current.apps.values.filter { $0.app.name != app.name }
        var candidate = DesiredApp(app: app, assignment: Assignment(), createdAt: .max)
        // It has no placement yet, and without one only services with zero replicas get routes.
        for index in app.services.indices { candidate.app.services[index].replicas = 0 }
        var routes = ProxyRoutes(others + [candidate])
        routes.use(added: certificates.added.all())
        guard let reason = try? await check(routes, newest: app.name).rejected[app.name] else { return }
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
        await updates.withLock {
            self.checked.invalidate()
            _ = await self.writeNewest()
        }
    }

    private func check(_ routes: ProxyRoutes, newest: String? = nil) async throws -> CheckedSettings {
        let caddy = try await installedCaddy()
        try settings.authority.copyRoots(to: parts.dataDirectory)
        // Validation opens no ports.
        let base = configuration(version: caddy.version, ports: .init(names: 1, pages: 1))
        return await checked.checking(routes, base: base, caddy: caddy, storage: parts.storage, newest: newest)
    }

    /// Writes the files that list the replicas. Files that Caddy's current configuration needs stay until it has loaded the next one.
    ///
    /// - Returns: false if that failed. The next pass tries again.
    private func write(_ new: ProxyRoutes) -> Bool {
        do {
            let isLoaded = loaded.map { $0 == checked.apps } ?? (parts.running(.caddy) == nil)
            var replicas = new.files
            if refused != nil, let loaded {
                // Without replicas these hosts answer 503, rather than serve pages without their password.
                let unprotected = checked.apps.unprotectedHosts(in: loaded)
                for host in unprotected { replicas[host] = [] }
                let hosts = (loaded.hosts + checked.apps.hosts).filter { unprotected.contains($0.name) }
                for route in hosts.flatMap(\.routes) { replicas[ProxyTable.file(ofRoute: route.place.key)] = [] }
            }
            try files.write(replicas, secure: new.secure, keepsOthers: !isLoaded)
            unwritten = nil
            return true
        } catch {
            let reason = StellarError(of: error).message
            if unwritten != reason {
                logger.error("cannot write the proxy's list of replicas", metadata: ["reason": "\(reason)"])
            }
            unwritten = reason
            return false
        }
    }

    // MARK: Shared certificates

    private func shareCertificates() async {
        guard !routes.routes.isEmpty, await certificates.synchronize(), let caddy = parts.running(.caddy) else {
            return
        }
        // Caddy reads its CA only at startup.
        await stop(caddy, reason: "it is restarting to use the cluster's CA for private names")
    }

    /// Adds, replaces or deletes an uploaded certificate on all nodes.
    ///
    /// - Parameter text: the chain and its key, in PEM; nil deletes it.
    package func setCertificate(_ text: String?, for host: String) async throws {
        if let text { try await certificates.added.check(text, for: host, by: installedCaddy()) }
        try await certificates.setAdded(text, for: host)
        await update()
    }

    private func installedCaddy() async throws -> CaddyBinary {
        var file = stat()
        guard let path = parts.caddyPath(), stat(path, &file) == 0 else {
            throw StellarError(
                .failedPrecondition,
                "caddy is not installed on this node; install it: apt install caddy"
            )
        }
        let changed = [file.st_ctim.tv_sec, file.st_ctim.tv_nsec]
        if let installed, installed.caddy.path == path, installed.changed == changed { return installed.caddy }
        let caddy = try await CaddyBinary(path: path, user: parts.user)
        // Another version may accept other settings.
        if installed?.caddy.version != caddy.version { checked.invalidate() }
        installed = (caddy, changed)
        return caddy
    }

    /// Triggers the certificate orders that are assigned to this node.
    private func orderCertificates() async {
        var isRunning = false
        switch status {
        case .failed: await certificates.announce(nil)
        case .running:
            isRunning = true
            await certificates.announce(.running)
        case .unused: await certificates.announce(parts.caddyPath() == nil ? nil : .starting)
        }
        await certificates.plan(routes.publicHosts, authority: settings.authority.folder)
        if isRunning { await certificates.order(port: UInt16(clamping: settings.httpsPort)) }
    }

    /// Retries everything that failed, and reloads the configuration even if it has not changed.
    ///
    /// - Throws: `StellarError`. Caddy then keeps its previous configuration.
    package func reload() async throws {
        backoff = CaddyBackoff()
        await checkAgain()
        await keepRunning()
        await loadIfNew(always: true)
        if case .failed(let reason) = status {
            throw StellarError(.failedPrecondition, "the proxy is not running: \(reason)")
        }
        if let refused { throw StellarError(.failedPrecondition, refused.reason) }
        await certificates.retry()
        await orderCertificates()
    }

    // MARK: In-flight requests

    /// How long Caddy may keep using its cached list of replicas.
    private static let refreshTime = Duration.milliseconds(250)
    private static let drainInterval = Duration.milliseconds(50)

    /// Waits until the proxy has no in-flight requests to these replicas, or until the timeout.
    package func drained(_ targets: Set<ProxyTarget>, within timeout: Duration) async {
        guard case .running = status, !targets.isEmpty else { return }
        await follow()
        let end = clock.now + timeout
        try? await clock.sleep(for: Self.refreshTime)
        while clock.now < end {
            if let busy = try? await admin.requests() {
                if targets.isDisjoint(with: busy.keys) { return }
            } else if parts.running(.caddy) == nil {
                // Caddy is not running. A Caddy that is only slow to respond may still have requests in flight.
                return
            }
            try? await clock.sleep(for: Self.drainInterval)
        }
    }

    /// Returns the number of in-flight requests for each replica; empty if the proxy does not respond.
    package func requests() async -> [ProxyTarget: Int] {
        guard case .running = status else { return [:] }
        return (try? await admin.requests()) ?? [:]
    }

    private var admin: CaddyAdmin { CaddyAdmin(path: parts.adminSocket) }

    // MARK: Processes

    /// The number of consecutive unanswered checks before Caddy is terminated.
    private static let maximumSilence = 5
    /// The number of extra checks that a Caddy without an admin socket gets to finish its requests before it is killed.
    private static let lastRequests = 6

    /// Terminates Caddy if it hangs or its admin socket is gone. The next pass starts a new process.
    private func endSilent() async {
        guard case .running = status, let caddy = parts.running(.caddy), (try? await admin.requests()) == nil else {
            silence = nil
            return
        }
        let count = silence?.caddy == caddy ? (silence?.count ?? 0) + 1 : 1
        silence = (caddy, count)
        let hasSocket = access(parts.adminSocket, F_OK) == 0
        if count == Self.maximumSilence {
            logger.error("caddy is not responding; terminating it", metadata: ["pid": "\(caddy.pid)"])
            caddy.signal(SIGTERM)
        } else if count > Self.maximumSilence + (hasSocket ? 0 : Self.lastRequests) {
            caddy.signal(SIGKILL)
        }
    }

    /// How long Caddy may take to start. A small node that is also starting containers can need half a minute.
    private static let startLimit = Duration.seconds(90)
    /// How long Caddy may take to finish its requests and exit.
    private static let stopLimit = Duration.seconds(20)

    /// Starts the proxy's processes if they are not running, and stops them when no app needs them.
    private func keepRunning() async {
        guard !isStarting else { return }
        guard !routes.routes.isEmpty else {
            if !isStopped { parts.stop() }
            (isStopped, files, loaded, refused, status) = (true, ProxyFiles(parts: parts), nil, nil, .unused)
            backoff = CaddyBackoff()
            return
        }
        isStopped = false
        isStarting = true
        defer { isStarting = false }
        parts.retireOutdatedNames()
        if let caddy = parts.running(.caddy) {
            if let version = try? await installedCaddy().version, version != parts.startedVersion {
                await stop(caddy, reason: "it is restarting with caddy \(version)")
            }
        } else if case .running = status {
            fail(exitReason)
        }
        if case .running = status, parts.running(.names) != nil {
            backoff.running(now: clock.now)
            // Caddy answers 503 without a nameserver, and its previous configuration may use the previous one's port.
            if let former = parts.running(.formerNames), (try? hasConfiguration()) == true { former.signal(SIGTERM) }
            return
        }
        guard backoff.allowsStart(now: clock.now) else { return }
        do {
            try await start()
        } catch {
            fail(StellarError(of: error).message)
        }
    }

    private var exitReason: String {
        let error = CaddyBinary.errorMessage(in: parts.output(of: .caddy))
        return error.isEmpty ? "caddy exited" : "caddy exited: \(error)"
    }

    private func start() async throws {
        try parts.prepare()
        let isNew = parts.running(.caddy) == nil
        if isNew {
            let caddy = try await installedCaddy()
            try checkPorts()
            // Fetch the other nodes' certificates and orders first.
            await certificates.prepare()
            await certificates.plan(routes.publicHosts, authority: settings.authority.folder)
            // A file that the settings refer to may have changed since they were last validated.
            await checkAgain()
            if parts.running(.names) == nil { try await parts.startNames(clock: clock) }
            try parts.startCaddy(caddy, configuration: configuration(version: caddy.version, ports: parts.ports()))
        } else {
            await certificates.plan(routes.publicHosts, authority: settings.authority.folder)
            if parts.running(.names) == nil { try await parts.startNames(clock: clock) }
        }
        let start = clock.now
        while let process = parts.running(.caddy) {
            // A Caddy that an earlier daemon started may still listen on other ports.
            if await admin.isConfigured(), !isNew || acceptsConnections { return await adopt(process) }
            guard clock.now - start < Self.startLimit else {
                process.signal(SIGKILL)
                throw StellarError(.unavailable, "caddy did not start within \(GoDuration.format(Self.startLimit))")
            }
            // On a slow machine, frequent checks would take the processor away from Caddy.
            try await clock.sleep(for: max(.milliseconds(25), (clock.now - start) / 20))
        }
        throw StellarError(.unavailable, exitReason)
    }

    private func checkPorts() throws {
        for (port, flag) in [(settings.httpPort, "--proxy-http-port"), (settings.httpsPort, "--proxy-https-port")] {
            guard let holder = PortHolder.ofTCP(port: port) else { continue }
            throw StellarError(
                .failedPrecondition,
                "port \(port) is in use by \(holder); stop that process, or change \(flag)"
            )
        }
    }

    private var acceptsConnections: Bool {
        [settings.httpPort, settings.httpsPort].allSatisfy { LoopbackSocket.send([], toPort: UInt16(clamping: $0)) }
    }

    /// Records that Caddy is serving, whether this daemon or an earlier one started it.
    private func adopt(_ caddy: DetachedProcess) async {
        guard status != .running(pid: caddy.pid) else { return }
        let isCurrent = (try? hasConfiguration()) ?? false
        status = .running(pid: caddy.pid)
        backoff.running(now: clock.now)
        // If its routes are unknown, their files stay until it has loaded ours.
        loaded = isCurrent ? checked.apps : .init()
        refused = nil
        logger.info("proxy started", metadata: ["pid": "\(caddy.pid)"])
        if !isCurrent { await loadIfNew(always: true) }
        // Other nodes may be waiting for its CA.
        await shareCertificates()
    }

    /// Stops Caddy so that ``keepRunning()`` starts it again. This does not count as a failure.
    private func stop(_ caddy: DetachedProcess, reason: String) async {
        logger.info("stopping the proxy", metadata: ["reason": "\(reason)"])
        status = .failed(reason)
        loaded = nil
        caddy.signal(SIGTERM)
        let end = clock.now + Self.stopLimit
        while caddy.isRunning, clock.now < end {
            guard (try? await clock.sleep(for: .milliseconds(25))) != nil else { return }
        }
        caddy.signal(SIGKILL)
    }

    private func fail(_ reason: String) {
        if status != .failed(reason) {
            logger.error("the proxy is not running; retrying", metadata: ["reason": "\(reason)"])
        }
        status = .failed(reason)
        loaded = nil
        backoff.failed(reason, now: clock.now)
    }

    // MARK: Caddy's configuration

    /// The configuration that Caddy should have.
    package func configuration() async throws -> CaddyConfiguration {
        let version = try await installedCaddy().version
        try parts.prepare()
        return configuration(version: version, ports: try parts.ports())
    }

    private func configuration(version: CaddyVersion, ports: CaddyConfiguration.Ports) -> CaddyConfiguration {
        CaddyConfiguration(
            version: version,
            httpPort: settings.httpPort,
            httpsPort: settings.httpsPort,
            ports: ports,
            trustedProxies: settings.trustedProxies,
            authority: settings.authority,
            apps: checked.apps
        )
    }

    /// Whether Caddy has the configuration that it should have.
    private func hasConfiguration() throws -> Bool {
        guard let version = parts.startedVersion else { return false }
        return try configuration(version: version, ports: parts.ports()).text == ProcFile.read(parts.configurationFile)
    }

    /// - Parameter always: reloads even if the apps' settings have not changed.
    private func loadIfNew(always: Bool = false) async {
        await turn.withLock {
            let wanted = self.checked.apps
            if !always, let refused = self.refused, refused.apps == wanted, refused.next > clock.now { return }
            // Caddy may have rejected something other than the apps' settings, such as new ports.
            let isBehind = self.refused != nil && (try? self.hasConfiguration()) != true
            guard always || isBehind || self.loaded != wanted else {
                self.refused = nil
                return
            }
            do {
                try await self.load()
            } catch {
                let reason = StellarError(of: error).message
                if self.refused?.reason != reason {
                    self.logger.error("the proxy keeps its previous configuration", metadata: ["reason": "\(reason)"])
                }
                self.refused = (wanted, reason, clock.now + Self.refusalPause)
                // The next pass finds out whether an app is at fault, and leaves it out.
                self.checked.invalidate()
            }
            // Removes the files that only the previous configuration needed, or closes the hosts that are now unprotected.
            await self.updates.withLock { _ = self.write(self.routes) }
        }
    }

    private func load() async throws {
        guard case .running = status, let version = parts.startedVersion else { return }
        let caddy = try await installedCaddy()
        let configuration = configuration(version: version, ports: try parts.ports())
        try await caddy.load(configuration)
        loaded = configuration.apps
        refused = nil
        try Disk.replace(parts.configurationFile, with: configuration.text, mode: 0o600)
    }
}

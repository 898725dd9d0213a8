import Glibc
import Logging
import StellarCore
import StellarNet
import StellarRPC
import StellarStore
import StellarSystem

/// This node's proxy: keeps Caddy running while an app has an HTTP endpoint, and writes down which replicas each host has.
///
/// Without such an endpoint no process runs. The processes go on while the daemon does not run.
actor NodeProxy {
    struct Settings: Sendable {
        var httpPort: Int
        var httpsPort: Int
        var authority: ACMEAuthority
        /// How long a replica has to accept a connection when somebody lists them.
        var probeLimit: Duration
    }

    /// What the proxy does, for people.
    enum Status: Sendable, Hashable {
        /// No app has an HTTP endpoint.
        case unused
        case running(pid: Int32)
        case failed(String)
    }

    /// How often to look whether its processes run.
    static let period = Duration.seconds(2)
    /// Delays between starts that fail, doubling.
    static let delays = (first: Duration.seconds(1), longest: Duration.seconds(30))
    /// How long after a refused configuration it is tried again.
    private static let refusalPause = Duration.seconds(30)

    nonisolated let settings: Settings
    private let parts: ProxyParts
    private let book: LiveAppBook
    private let directory: ServiceDirectory
    private let certificates: SharedCertificates
    private let logger: Logger

    /// What it serves.
    private(set) var routes = ProxyRoutes([])
    /// The records that ``routes`` are made from; nil where they or their files are not up to date.
    private var basis: [String: AppVersion]?
    /// Where the replicas are, as the proxy reads it.
    private var files: ProxyFiles
    /// Why it does not have the newest replicas.
    private var unwritten: String?
    /// What its configuration has of apps; nil while it does not run.
    private var loaded: CaddyConfiguration.Apps?
    /// What it refused, why, and when it is tried again.
    private var refused: (apps: CaddyConfiguration.Apps, reason: String, next: ContinuousClock.Instant)?
    /// What people wrote, as far as Caddy takes it.
    private var checked = CheckedSettings()
    private var log: CaddyLog
    /// Held while it finds out what is new.
    private let updates = KeyedLock<Int>()
    /// Held while Caddy gets a configuration.
    private let turn = KeyedLock<Int>()
    private var isStarting = false
    private var isStopped = false
    /// How often in a row a Caddy gave no response.
    private var silence: (caddy: DetachedProcess, count: Int)?
    private(set) var status = Status.unused
    private var nextStart = ContinuousClock.now
    private var delay = NodeProxy.delays.first

    init(
        _ settings: Settings,
        parts: ProxyParts,
        book: LiveAppBook,
        directory: ServiceDirectory,
        certificates: SharedCertificates,
        logger: Logger
    ) {
        (self.settings, self.parts, self.book) = (settings, parts, book)
        (self.directory, self.certificates, self.logger) = (directory, certificates, logger)
        files = ProxyFiles(parts: parts)
        log = CaddyLog(path: "\(parts.dataDirectory)/caddy.log")
    }

    /// What is wrong, in words; nil if nothing is.
    var problem: String? {
        if case .failed(let reason) = status { return "the proxy does not run: \(reason)" }
        if let refused { return "the proxy keeps its former configuration: \(refused.reason)" }
        if let unwritten { return "the proxy does not know the newest replicas: \(unwritten)" }
        return settings.authority.problem ?? checked.problem(routes)
            ?? HostCertificate.problem(routes, in: parts.dataDirectory)
    }

    /// The certificates of hosts with HTTPS, and those that people added, by name.
    func listCertificates() -> [HostCertificate] {
        let used = HostCertificate.list(routes, unusable: checked.unusable, in: parts.dataDirectory)
        let names = Set(used.map(\.host))
        let others = certificates.added.all().filter { !names.contains($0.key) }.map {
            HostCertificate(host: $0.key, file: CertificateFile($0.value))
        }
        return (used + others).sorted { $0.host < $1.host }
    }

    /// Follows apps and replicas until cancelled. The proxy goes on.
    func run() async {
        await withDiscardingTaskGroup { group in
            group.addTask {
                await self.book.follow(with: self.directory, every: Self.period) {
                    await self.follow()
                } pass: {
                    await self.update()
                    await self.shareCertificates()
                    await self.endSilent()
                    await self.keepRunning()
                    await self.orderCertificates()
                    await self.passOnErrors()
                }
            }
            group.addTask {
                let news = self.certificates.news()
                // Those of people are there before their app, so that nobody orders another one.
                _ = await self.certificates.synchronize(only: .added)
                for await _ in news {
                    _ = await self.certificates.synchronize(only: .added)
                    await self.shareCertificates()
                }
            }
        }
    }

    /// Its errors are in the daemon's log, too.
    private func passOnErrors() {
        for entry in log.news() {
            let details = ["reason": entry.error, "host": entry.host].filter { !$0.value.isEmpty }
            logger.error("caddy: \(entry.message)", metadata: details.mapValues { "\($0)" })
        }
    }

    /// Gives the proxy a change of apps or replicas.
    private func follow() async {
        if await !updates.withUncancelledLock(0, { self.writeReplicas() }) { await update() }
    }

    /// - Returns: false if more than replicas changed, or it cannot write.
    private func writeReplicas() -> Bool {
        guard basis == book.current.versions else { return false }
        let changed = routes.update(directory.takeChanges(for: .routes)) { [directory] in directory.serving($0) }
        return (try? files.replace(changed)) != nil
    }

    /// Compares everything, and gives the proxy what has changed.
    func update() async {
        let wasUsed = !routes.routes.isEmpty
        // One after the other: the one that began first must not bring back what it saw.
        guard await updates.withUncancelledLock(0, { await self.writeNewest() }) else { return }
        guard wasUsed, !routes.routes.isEmpty else { return await keepRunning() }
        if loaded != nil { await loadIfNew() }
    }

    /// - Returns: false if there is nothing to serve, or it cannot write.
    private func writeNewest() async -> Bool {
        let current = book.current
        let apps = current.apps.values
        basis = nil
        _ = directory.takeChanges(for: .routes)
        guard !routes.routes.isEmpty || !files.isCurrent || apps.contains(where: \.app.hasHost) else { return false }
        var new = ProxyRoutes(apps, replicas: directory.serving())
        new.use(added: certificates.added.all())
        checked = await checked.checked(new, by: parts.caddy())
        guard write(new) else { return false }
        (routes, basis) = (new, current.versions)
        return true
    }

    /// Finds wrong settings before an app has them. Without a Caddy here, other nodes report them.
    nonisolated func check(_ app: App) async throws {
        if let caddy = parts.caddy() { try await CheckedSettings.check(app, by: caddy) }
    }

    /// Writes down where the replicas are. The files that its present configuration needs stay until it has the next one.
    ///
    /// - Returns: false if that failed: then the next pass writes again.
    private func write(_ new: ProxyRoutes) -> Bool {
        do {
            let isLoaded = loaded.map { $0 == checked.apps(new) } ?? (parts.running(.caddy) == nil)
            try files.write(new.files, secure: new.secure, keepsOthers: !isLoaded)
            unwritten = nil
            return true
        } catch {
            let reason = Cause(of: error).message
            if unwritten != reason {
                logger.error("cannot write down for the proxy where replicas are", metadata: ["reason": "\(reason)"])
            }
            unwritten = reason
            return false
        }
    }

    // MARK: Certificates of all nodes

    private func shareCertificates() async {
        guard !routes.routes.isEmpty, await certificates.synchronize(), let caddy = parts.running(.caddy) else {
            return
        }
        // Caddy signs with its former authority until it starts again.
        logger.info("the proxy starts again, with the authority for private names that other nodes have")
        caddy.signal(SIGTERM)
    }

    /// Adds, replaces or deletes a person's certificate, for all nodes.
    ///
    /// - Parameter text: the chain and its key, in PEM; nil deletes it.
    func setCertificate(_ text: String?, for host: String) async throws {
        if let text { try await certificates.added.check(text, for: host, by: requiredCaddy()) }
        try await certificates.setAdded(text, for: host)
        await update()
    }

    private func requiredCaddy() throws -> CaddyProgram {
        guard let caddy = parts.caddy() else {
            throw DiskError(.failedPrecondition, "this host has no caddy; install it: apt install caddy")
        }
        return caddy
    }

    /// Has Caddy order the certificates that this node has to order.
    private func orderCertificates() async {
        var isRunning = false
        switch status {
        case .failed: await certificates.announce(nil)
        case .running:
            isRunning = true
            await certificates.announce(.now)
        case .unused: await certificates.announce(parts.caddy() == nil ? nil : .soon)
        }
        await certificates.plan(routes.publicHosts, authority: settings.authority.folder)
        if isRunning { await certificates.order(port: UInt16(clamping: settings.httpsPort)) }
    }

    /// Tries again what failed.
    func retryOrders() async {
        await certificates.retry()
        await orderCertificates()
    }

    // MARK: Requests under way

    /// Caddy may use what it knew before for its refresh time; then it asks again.
    private static let refreshTime = Duration.milliseconds(250)
    private static let drainInterval = Duration.milliseconds(50)

    /// Returns when the proxy has no requests under way for these replicas, or after the timeout. They get no new ones.
    func drained(_ targets: Set<ProxyTarget>, within timeout: Duration) async {
        guard case .running = status, !targets.isEmpty else { return }
        await follow()
        let end = ContinuousClock.now + timeout
        try? await Task.sleep(for: Self.refreshTime)
        while ContinuousClock.now < end {
            if let busy = try? await admin.requests() {
                if targets.isDisjoint(with: busy.keys) { return }
            } else if parts.running(.caddy) == nil {
                // One that only responds late may still have requests.
                return
            }
            try? await Task.sleep(for: Self.drainInterval)
        }
    }

    /// The number of requests under way, by replica; empty where the proxy does not say.
    func requests() async -> [ProxyTarget: Int] {
        guard case .running = status else { return [:] }
        return (try? await admin.requests()) ?? [:]
    }

    private var admin: CaddyAdmin { CaddyAdmin(path: "\(parts.stateDirectory)/admin.sock") }

    // MARK: Processes

    /// How often in a row Caddy may give no response.
    private static let maximumSilence = 5
    /// One that only lost its socket gets this many more, in which the requests under way end.
    private static let lastRequests = 6

    /// Ends a Caddy that hangs, or whose socket is gone: the next pass starts another one.
    private func endSilent() async {
        guard case .running = status, let caddy = parts.running(.caddy), (try? await admin.requests()) == nil else {
            silence = nil
            return
        }
        let count = silence?.caddy == caddy ? (silence?.count ?? 0) + 1 : 1
        silence = (caddy, count)
        let hasSocket = access("\(parts.stateDirectory)/admin.sock", F_OK) == 0
        if count == Self.maximumSilence {
            logger.error("caddy does not respond; ending it", metadata: ["pid": "\(caddy.pid)"])
            caddy.signal(SIGTERM)
        } else if count > Self.maximumSilence + (hasSocket ? 0 : Self.lastRequests) {
            caddy.signal(SIGKILL)
        }
    }

    /// Starts what does not run; ends both when no app needs them.
    private func keepRunning() async {
        guard !isStarting else { return }
        guard !routes.routes.isEmpty else {
            if !isStopped { parts.stop() }
            (isStopped, files, loaded, refused, status) = (true, ProxyFiles(parts: parts), nil, nil, .unused)
            return
        }
        isStopped = false
        parts.retireOutdatedNames()
        let (names, caddy) = (parts.running(.names), parts.running(.caddy))
        if names != nil, let caddy {
            if status != .running(pid: caddy.pid) { await adopt(caddy) }
            // Caddy responds with 503 while it has no nameserver, and its former configuration may have another port.
            if let former = parts.running(.formerNames), (try? hasConfiguration()) == true { former.signal(SIGTERM) }
            return
        }
        guard ContinuousClock.now >= nextStart else { return }
        isStarting = true
        defer { isStarting = false }
        do {
            try await start(hasNames: names != nil, hasCaddy: caddy != nil)
        } catch {
            fail(Cause(of: error).message)
        }
    }

    /// Caddy runs: from an earlier daemon, or since a moment ago.
    private func adopt(_ caddy: DetachedProcess) async {
        let isCurrent = (try? hasConfiguration()) ?? true
        status = .running(pid: caddy.pid)
        delay = Self.delays.first
        logger.info("the proxy runs", metadata: ["pid": "\(caddy.pid)"])
        // Other nodes may wait for its authority.
        await shareCertificates()
        // Unknown routes of an earlier daemon: their files stay until it has ours.
        loaded = isCurrent ? checked.apps(routes) : .init()
        if !isCurrent { await loadIfNew(always: true) }
    }

    /// Whether Caddy has the configuration that it should have.
    private func hasConfiguration() throws -> Bool {
        try configuration().text == ProcFile.read(parts.configurationFile)
    }

    private func start(hasNames: Bool, hasCaddy: Bool) async throws {
        let caddy = try requiredCaddy()
        try await caddy.checkVersion()
        try parts.prepare()
        // It finds what the other nodes have, and what they order.
        if !hasCaddy { await certificates.prepare() }
        await certificates.plan(routes.publicHosts, authority: settings.authority.folder)
        let configuration = try configuration()
        if !hasNames { try await parts.startNames() }
        if hasCaddy {
            if let process = parts.running(.caddy), status != .running(pid: process.pid) { await adopt(process) }
            return
        }
        for (port, flag) in [(settings.httpPort, "--proxy-http-port"), (settings.httpsPort, "--proxy-https-port")] {
            guard let holder = PortHolder.ofTCP(port: port) else { continue }
            throw DiskError(
                .failedPrecondition,
                "port \(port) is taken by \(holder); stop it, or set another \(flag)"
            )
        }
        try Disk.replace(parts.configurationFile, with: configuration.text, mode: 0o600)
        try parts.start(.caddy, program: caddy.path, ["run", "--config", parts.configurationFile])
        // One that cannot start ends in its first moments.
        for _ in 0..<20 {
            try await Task.sleep(for: .milliseconds(50))
            guard let process = parts.running(.caddy) else {
                throw DiskError(.unavailable, "caddy ended at once: \(parts.lastWords(.caddy))")
            }
            guard access("\(parts.stateDirectory)/admin.sock", F_OK) != 0 else { return await adopt(process) }
        }
    }

    private func fail(_ reason: String) {
        if status != .failed(reason) {
            logger.error("the proxy does not run; retrying", metadata: ["reason": "\(reason)"])
        }
        status = .failed(reason)
        nextStart = .now + delay
        delay = min(delay * 2, Self.delays.longest)
    }

    /// What Caddy should have.
    func configuration() throws -> CaddyConfiguration {
        CaddyConfiguration(
            httpPort: settings.httpPort,
            httpsPort: settings.httpsPort,
            ports: try parts.ports(),
            stateDirectory: parts.stateDirectory,
            dataDirectory: parts.dataDirectory,
            authority: settings.authority,
            apps: checked.apps(routes)
        )
    }

    // MARK: Caddy's configuration

    /// Has Caddy apply the present configuration, also if it has it already.
    ///
    /// - Throws: ``DiskError``: the configuration before stays.
    func load() async throws {
        try await turn.withUncancelledLock(0) { try await self.loadInTurn() }
    }

    /// - Parameter always: also if it seems to have it.
    private func loadIfNew(always: Bool = false) async {
        await turn.withUncancelledLock(0) {
            let wanted = self.checked.apps(self.routes)
            if let refused = self.refused, refused.apps == wanted, refused.next > .now { return }
            // Caddy may have refused something else than what apps have in it, such as the ports after an upgrade.
            let isBehind = self.refused != nil && (try? self.hasConfiguration()) != true
            guard always || isBehind || self.loaded != wanted else {
                self.refused = nil
                return
            }
            do {
                try await self.loadInTurn()
            } catch {
                let reason = Cause(of: error).message
                if self.refused?.reason != reason {
                    self.logger.error("the proxy keeps its former configuration", metadata: ["reason": "\(reason)"])
                }
                self.refused = (wanted, reason, .now + Self.refusalPause)
            }
        }
    }

    private func loadInTurn() async throws {
        guard case .running = status, let caddy = parts.caddy() else { return }
        let wanted = checked.apps(routes)
        let new = parts.configurationFile + ".next"
        try Disk.replace(new, with: try configuration().text, mode: 0o600)
        let address = "unix/\(parts.stateDirectory)/admin.sock"
        // By force: a renewed certificate does not change the configuration's text.
        switch try await caddy.run(["reload", "--force", "--config", new, "--address", address]) {
        case .ended(.exited(0), _, _):
            rename(new, parts.configurationFile)
            (loaded, refused) = (wanted, nil)
            // Files that only the former configuration needed.
            _ = write(routes)
        case .ended(_, _, let errors):
            let reason = CaddyProgram.reason(errors)
            throw DiskError(.failedPrecondition, "the proxy refuses its configuration: \(reason)")
        case .failed(let reason): throw DiskError(.internalError, "cannot configure the proxy: caddy \(reason)")
        case .timedOut: throw DiskError(.unavailable, "cannot configure the proxy: caddy does not respond")
        }
    }
}

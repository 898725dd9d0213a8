import Logging
import StellarCore
import StellarPlanning
import StellarState
import StellarStore
import StellarSystem

/// Keeps the ``RouteTable`` in step with the apps and their replicas, and has Caddy validate the apps' settings.
actor RouteKeeper {
    private let cache: LiveAppCache
    private let directory: ServiceDirectory
    private let certificates: ProxyCertificates
    private let configurator: CaddyConfigurator
    private let runner: CaddyRunner
    private let caddyState: PublishedCaddyState
    /// Held while the routes and their files are updated, so that a slow update cannot overwrite a newer one.
    private let lock: AsyncLock = AsyncLock()
    private var table: RouteTable

    init(
        cache: LiveAppCache,
        directory: ServiceDirectory,
        certificates: ProxyCertificates,
        configurator: CaddyConfigurator,
        runner: CaddyRunner,
        caddyState: PublishedCaddyState,
        logger: Logger
    ) {
        self.cache = cache
        self.directory = directory
        self.certificates = certificates
        self.configurator = configurator
        self.runner = runner
        self.caddyState = caddyState
        table = RouteTable(process: configurator.process, logger: logger)
    }

    var routes: ProxyRoutes { table.routes }
    var hasRoutes: Bool { !table.routes.routes.isEmpty }
    var checked: CheckedSettings { table.checked }
    /// The apps' settings that Caddy should have.
    var apps: CaddyConfiguration.Apps { table.checked.apps }
    var problem: String? { table.problem }

    /// Whether this node knows of a host name to serve, even if it has no route yet.
    nonisolated var isNeeded: Bool { dashboardHost != nil || cache.received.apps.values.contains(where: \.app.hasHost) }

    private nonisolated var dashboardHost: String? { cache.store.get(.only, from: Tables.dashboardHost) }

    /// Whether the routes are those of the apps that this node knows, and Caddy has loaded or refused their settings.
    var isCurrent: Bool {
        let state: CaddyState = caddyState.current
        return table.basis == cache.received.versions && (state.loaded == apps || state.refused?.apps == apps)
    }

    // MARK: Updates

    /// - Returns: false if that is not enough, and the routes need ``rebuild(checksAgain:)``.
    func updateReplicas() async -> Bool {
        await lock.withLock {
            self.caddyState.current.refused == nil && self.table.updateReplicas(from: directory, apps: cache.received)
        }
    }

    /// Recomputes all routes, and writes their files.
    ///
    /// - Parameter checksAgain: Whether to ask Caddy even about the settings that it has already validated.
    /// - Returns: false if there is nothing to serve, or if the write failed.
    @discardableResult
    func rebuild(checksAgain: Bool = false) async -> Bool {
        await lock.withLock {
            if checksAgain { self.table.checked.invalidate() }
            return await self.writeNewest()
        }
    }

    private func writeNewest() async -> Bool {
        let current: AppCache = cache.received
        table.basis = nil
        _ = directory.takeChanges(for: .routes)
        guard hasRoutes || !table.files.isCurrent || isNeeded else { return false }
        let new: ProxyRoutes = completing(
            ProxyRoutes(current.apps.values, replicas: directory.serving(), drained: directory.drained)
        )
        let checked: CheckedSettings = (try? await check(new)) ?? CheckedSettings(unchecked: new)
        // Once a host's files exist, a visitor can make Caddy order its certificate.
        if caddyState.current.isRunning, new.publicHosts != routes.publicHosts { await certificates.plan(for: new) }
        table.checked = checked
        guard table.write(new, caddy: caddyState.current) else { return false }
        table.basis = current.versions
        return true
    }

    /// Adds the dashboard and the uploaded certificates to the apps' routes.
    private func completing(_ routes: ProxyRoutes) -> ProxyRoutes {
        var routes: ProxyRoutes = routes
        if let dashboardHost { routes.addDashboard(host: dashboardHost) }
        routes.use(added: certificates.shared.added.all())
        return routes
    }

    /// Removes the files that only the previous configuration needed. If Caddy has refused the new one, this closes the
    /// hosts that are now unprotected, and the next update finds out whether an app is at fault.
    func finishLoad(wasRefused: Bool) async {
        if wasRefused { table.checked.invalidate() }
        await lock.withLock { _ = self.table.write(self.routes, caddy: self.caddyState.current) }
    }

    /// Calls `stop` if there are no routes, and keeps routes from being added until it has returned.
    ///
    /// - Parameter stop: Returns whether it has stopped Caddy, which deletes the files of the routes.
    func ifUnused(_ stop: @Sendable () async -> Bool) async {
        await lock.withLock {
            guard !self.hasRoutes, await stop() else { return }
            self.table.files = ProxyFiles(process: self.configurator.process)
        }
    }

    // MARK: Validation

    /// See ``NodeProxy/check(_:)``.
    func check(_ app: App) async throws {
        if let dashboardHost, let conflict = configurator.settings.conflict(of: app, withDashboardAt: dashboardHost) {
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
        for index in app.services.indices { candidate.release.app.services[index].replicas = 0 }
        let routes: ProxyRoutes = completing(ProxyRoutes(others + [candidate]))
        guard let checked = try? await check(routes, newest: app.name) else { return }
        if let conflict = checked.apps.isolation.conflict(since: table.checked.apps.isolation) {
            throw StellarError(.alreadyExists, conflict)
        }
        guard let reason = checked.rejected[app.name] else { return }
        throw StellarError(.invalidArgument, "caddy rejects the proxy settings of \(app.name): \(reason)")
    }

    private func check(_ routes: ProxyRoutes, newest: String? = nil) async throws -> CheckedSettings {
        let process: CaddyProcess = configurator.process
        let caddy: CaddyBinary = try await runner.installedCaddy()
        table.checkedVersion = caddy.version
        try configurator.settings.authority.copyRoots(to: process.dataDirectory)
        // Validation opens no ports.
        let base: CaddyConfiguration = configurator.configuration(of: apps, version: caddy.version, pagesPort: 1)
        return await table.checked.checking(routes, base: base, caddy: caddy, storage: process.storage, newest: newest)
    }
}

extension NodeProxy.Settings {
    /// Describes how an app conflicts with the dashboard's host name; nil if it does not.
    func conflict(of app: App, withDashboardAt host: String) -> String? {
        if app.services.flatMap(\.endpoints).contains(where: { $0.host?.lowercased() == host }) {
            return "the app \(app.name) uses the host name \(host)"
        }
        return [httpPort, httpsPort].first(where: app.publishes)
            .map { "the app \(app.name) uses port \($0)" }
    }
}

import StellarSystem

/// Combines the apps' settings with this node's into Caddy's configuration.
struct CaddyConfigurator: Sendable {
    let settings: NodeProxy.Settings
    let process: CaddyProcess
    let loadMonitor: ProxyLoadMonitor

    func configuration(of apps: CaddyConfiguration.Apps, version: CaddyVersion) throws -> CaddyConfiguration {
        configuration(of: apps, version: version, pagesPort: try process.pagesPort())
    }

    func configuration(of apps: CaddyConfiguration.Apps, version: CaddyVersion, pagesPort: UInt16) -> CaddyConfiguration
    {
        CaddyConfiguration(
            version: version,
            httpPort: settings.httpPort,
            httpsPort: settings.httpsPort,
            pagesPort: pagesPort,
            trustedProxies: settings.trustedProxies,
            authority: settings.authority,
            apps: apps,
            isHTTP1Only: loadMonitor.requiresHTTP1(for: apps)
        )
    }

    /// Whether the running Caddy has the configuration that it should have for `apps`.
    func isInEffect(_ apps: CaddyConfiguration.Apps) -> Bool {
        guard let version = process.startedVersion, let wanted = try? configuration(of: apps, version: version) else {
            return false
        }
        return wanted.text == ProcFile.read(process.configurationFile)
    }
}

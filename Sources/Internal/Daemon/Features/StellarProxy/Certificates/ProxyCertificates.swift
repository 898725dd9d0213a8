import Logging
import StellarCore
import StellarRPC
import StellarState
import StellarSystem

/// Lists, orders and syncs the certificates that the proxy's routes need.
struct ProxyCertificates: Sendable {
    let shared: SharedCertificates
    let settings: NodeProxy.Settings
    let process: CaddyProcess

    func list(for routes: ProxyRoutes, unusable: [Endpoint.HTTP.Certificate: String]) -> [HostCertificate] {
        let used = HostCertificate.list(routes, unusable: unusable, in: process.dataDirectory)
        let names = Set(used.map(\.host))
        let others = shared.added.all().filter { !names.contains($0.key) }.map {
            HostCertificate(host: $0.key, file: CertificateFile($0.value))
        }
        return (used + others).sorted { $0.host < $1.host }
    }

    /// The directory with the certificates from the ACME CA.
    var issuedDirectory: String { "\(process.dataDirectory)/storage/certificates/\(settings.authority.folder)" }

    /// Decides which node orders each missing certificate.
    func plan(for routes: ProxyRoutes) async {
        await shared.plan(routes.publicHosts, authority: settings.authority.folder)
    }

    /// Triggers the certificate orders that are assigned to this node.
    func order(for routes: ProxyRoutes, status: NodeProxy.Status) async {
        var isRunning = false
        switch status {
        case .failed: await shared.announce(nil)
        case .running:
            isRunning = true
            await shared.announce(.running)
        case .unused: await shared.announce(process.caddyPath() == nil ? nil : .starting)
        }
        await plan(for: routes)
        if isRunning { await shared.order(port: UInt16(clamping: settings.httpsPort)) }
    }

    /// Deletes the internal certificates of hosts that now use the public CA. Caddy would serve them until they expire.
    ///
    /// - Returns: The hosts whose certificates the running Caddy must also be made to forget.
    func discardInternal(of routes: ProxyRoutes, version: CaddyVersion) -> Set<String> {
        let hosts: Set<String> = routes.publicHosts
        let stale: Set<String> = hosts.isEmpty ? [] : process.storage.internalHosts.intersection(hosts)
        guard !stale.isEmpty else { return [] }
        process.storage.removeOwnCertificates(of: stale)
        return version.keepsCertificatesOnReload && process.storage.internalHosts.isDisjoint(with: stale) ? stale : []
    }

    /// Syncs uploaded certificates and calls `changed` whenever the cluster's certificates change, until cancelled.
    func follow(clock: HostClock, logger: Logger, changed: @Sendable () async -> Void) async {
        let changes = shared.news()
        // Sync uploaded certificates first, so that ACME does not issue duplicates.
        _ = await shared.synchronize(only: .added)
        let controller = Controller(failure: "cannot share certificates", clock: clock, logger: logger)
        await controller.run(on: changes, waitsFirst: true) {
            _ = await shared.synchronize(only: .added)
            await changed()
        }
    }
}

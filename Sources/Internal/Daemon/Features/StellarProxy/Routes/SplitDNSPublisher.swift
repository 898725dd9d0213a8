import Logging
import StellarCore
import StellarNet
import StellarPeers
import StellarState
import StellarStore
import StellarSystem

/// Tells the nameserver which public host names containers should reach at this node. ``SplitDNS`` chooses them.
actor SplitDNSPublisher {
    /// How often host names are looked up in public DNS.
    private static let lookupPeriod: Duration = .seconds(60)

    private let store: any StoreBackend
    private let directory: ServiceDirectory
    private let certificates: ProxyCertificates
    private let clock: HostClock
    /// It has its own loop, so that a slow resolver cannot delay a restart of Caddy.
    private let lookups: Controller

    /// The routes that Caddy serves; nil if it is not running.
    private var routes: ProxyRoutes?
    private var issuedNames: IssuedNames = IssuedNames()
    private var namesToResolve: Set<String> = []
    private var destinations: [String: SplitDNS.Destination] = [:]

    init(
        store: any StoreBackend,
        directory: ServiceDirectory,
        certificates: ProxyCertificates,
        clock: HostClock,
        logger: Logger
    ) {
        self.store = store
        self.directory = directory
        self.certificates = certificates
        self.clock = clock
        lookups = Controller(failure: "cannot resolve the proxy's host names", clock: clock, logger: logger)
    }

    /// Looks up the host names until cancelled.
    func run() async { await lookups.run(waitsFirst: true) { await self.resolveNames() } }

    /// - Parameter routes: nil if Caddy is not running.
    func update(serving routes: ProxyRoutes?) {
        self.routes = routes
        publish()
    }

    private func publish() {
        var hosts: [String: Zone.ProxiedHost] = [:]
        var names: Set<String> = []
        let local: [String] = store.addresses(of: store.node)?.local ?? []
        if let routes, let split = SplitDNS(localAddresses: local, settings: certificates.settings) {
            let issued: [String] = issuedNames.read(in: certificates.issuedDirectory, now: clock.unixSeconds)
            hosts = split.hosts(in: routes, issued: issued, destinations: destinations)
            names = SplitDNS.namesToResolve(in: routes, issued: issued)
        }
        directory.zone.apply(.proxiedHosts(hosts))
        if names != namesToResolve { lookups.wake() }
        namesToResolve = names
    }

    private func resolveNames() async {
        let clock: HostClock = self.clock
        destinations = await SplitDNS.destinations(
            of: namesToResolve,
            nodes: store.rows(in: Tables.nodeAddresses).map { $0.value },
            previous: destinations,
            resolve: { await HostResolver.addresses(of: $0, includesIPv6: false, clock: clock) }
        )
        publish()
        if !namesToResolve.isEmpty { lookups.wake(after: Self.lookupPeriod) }
    }
}

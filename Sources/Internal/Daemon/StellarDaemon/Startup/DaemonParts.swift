import StellarAPI
import StellarAgent
import StellarBackup
import StellarCore
import StellarHost
import StellarMonitoring
import StellarNet
import StellarOrchestrator
import StellarPeers
import StellarProxy
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem

/// All daemon components, wired together. Creating them changes nothing outside the data directory.
struct DaemonParts: Sendable {
    var context: DaemonContext
    var cluster: ClusterArea
    var disk: StoreArea
    var network: NetworkArea
    /// nil unless the overlay is WireGuard.
    var tunnels: NodeTunnels?
    var runtime: RuntimeArea
    var operations: ClusterOperations
    var traffic: NodeTraffic
    var storeClients: StoreClients
    var control: AccessControl
    var monitor: ClusterMonitor
    var bearerTokens: BearerTokens
    /// Set last, because it uses most of the other parts.
    var backups: BackupCoordinator?

    var apps: Orchestrator { runtime.controlPlane.orchestrator }
    var rotation: AuthorityRotation {
        AuthorityRotation(credentials: control.access.credentials, cluster: operations, restart: context.restart)
    }

    static func make(_ context: DaemonContext) async throws -> DaemonParts {
        let disk = try await StoreArea.open(context)
        let keyring = KeyringFile(path: context.configuration.keyringPath)
        try await AuthorityRotation.finish(identity: context.identity, store: disk.store, keyring: keyring)
        let cluster = try ClusterArea.make(context, disk.store)
        let network = try await NetworkArea.make(context, disk, gossip: cluster.gossip)
        let operations = cluster.operations(context, disk.store)
        let traffic = traffic(context, disk: disk, network: network, operations: operations)
        let leases = cluster.leases(context, disk, operations)
        let runtime = RuntimeArea.make(context, disk, network, gossip: cluster.gossip, traffic: traffic, leases: leases)
        let storeClients = ClusterArea.storeClients(context, operations)
        disk.store.connect(storeClients)
        var parts = DaemonParts(
            context: context,
            cluster: cluster,
            disk: disk,
            network: network,
            tunnels: network.tunnels(context, operations, gossip: cluster.gossip),
            runtime: runtime,
            operations: operations,
            traffic: traffic,
            storeClients: storeClients,
            control: AccessControl(context, operations, events: runtime.reconciler.events),
            monitor: monitor(context, agent: runtime.reconciler, traffic: traffic),
            bearerTokens: BearerTokens(store: disk.store, identity: context.identity, clock: context.clock)
        )
        parts.backups = BackupCoordinator(context: parts.backupContext)
        context.problems.register(.node) { [retirement = parts.backups?.retirement] in
            disk.store.restoreProblems + [retirement?.problem].compactMap(\.self)
        }
        return parts
    }

    private static func traffic(
        _ context: DaemonContext,
        disk: StoreArea,
        network: NetworkArea,
        operations: ClusterOperations
    ) -> NodeTraffic {
        let cache = LiveAppCache(store: disk.store, clock: context.clock, logger: context.logger("apps"))
        return NodeTraffic(
            cluster: operations,
            cache: cache,
            directory: disk.directory,
            proxy: proxy(context, disk, cache, operations),
            ports: ports(context, disk, network, cache),
            services: serviceAddresses(context, disk: disk, network: network, cache: cache),
            clock: context.clock
        )
    }

    private static func monitor(_ context: DaemonContext, agent: Reconciler, traffic: NodeTraffic) -> ClusterMonitor {
        let transport = CurlAlertTransport()
        context.resources.add { await transport.client.shutdown() }
        let meter = NodeMeter(
            agent: agent,
            proxy: traffic.proxy,
            namespace: context.configuration.namespace,
            dataDirectory: context.configuration.dataDirectory,
            clock: context.clock
        )
        context.problems.register(.node) { await meter.siteReports.problems }
        context.warnings.register(.node) { await meter.siteReports.warnings }
        return ClusterMonitor(
            cluster: traffic.cluster,
            cache: traffic.cache,
            proxy: traffic.proxy,
            meter: meter,
            events: agent.events,
            transport: transport
        )
    }

    private static func ports(
        _ context: DaemonContext,
        _ disk: StoreArea,
        _ network: NetworkArea,
        _ cache: LiveAppCache
    ) -> NodePorts {
        let ports = NodePorts(
            node: context.node,
            cache: cache,
            directory: disk.directory,
            publish: { try await network.network.firewall.publish($0) },
            holder: network.portHolder,
            clock: context.clock,
            logger: context.logger("ports")
        )
        context.problems.register(.node) { await ports.problems }
        return ports
    }

    private static func serviceAddresses(
        _ context: DaemonContext,
        disk: StoreArea,
        network: NetworkArea,
        cache: LiveAppCache
    ) -> ServiceAddresses {
        let addresses = ServiceAddresses(
            cache: cache,
            directory: disk.directory,
            allocator: disk.addresses,
            network: network.network,
            nameserver: network.nameserver,
            visitors: ProxyVisitors(
                process: context.configuration.caddyProcess,
                httpPort: context.configuration.proxyHTTPPort,
                httpsPort: context.configuration.proxyHTTPSPort,
                store: disk.store
            ),
            clock: context.clock,
            logger: context.logger("network")
        )
        context.problems.register(.node) { addresses.problems }
        return addresses
    }

    private static func proxy(
        _ context: DaemonContext,
        _ disk: StoreArea,
        _ cache: LiveAppCache,
        _ cluster: ClusterOperations
    ) -> NodeProxy {
        let configuration = context.configuration
        let process = configuration.caddyProcess
        let proxy = NodeProxy(
            .init(
                httpPort: configuration.proxyHTTPPort,
                httpsPort: configuration.proxyHTTPSPort,
                trustedProxies: configuration.proxyTrustedRanges,
                authority: ACMEAuthority(
                    directory: configuration.proxyACMEDirectory,
                    roots: configuration.proxyACMERoots,
                    email: configuration.proxyTLSEmail,
                    account: configuration.proxyACMEAccount
                )
            ),
            process: process,
            cache: cache,
            directory: disk.directory,
            certificates: SharedCertificates(
                storage: process.storage,
                store: disk.store,
                keys: { await cluster.keyring.keys },
                nodes: { await cluster.gossip.members().filter { $0.isSelf || $0.state == .alive }.map(\.name) },
                clock: context.clock,
                logger: context.logger("proxy")
            ),
            clock: context.clock,
            logger: context.logger("proxy")
        )
        context.problems.register(.node) { await proxy.problems() }
        context.warnings.register(.node) { await proxy.warnings() }
        return proxy
    }
}

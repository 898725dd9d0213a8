import Logging
import ServiceLifecycle
import StellarAgent
import StellarBackup
import StellarCore
import StellarHost
import StellarMonitoring
import StellarNet
import StellarPeers
import StellarProxy
import StellarRuntime
import StellarState
import StellarStore
import StellarSystem
import StellarVolumes

extension DaemonParts {
    /// Sets up the bridge, firewall and directories, and adopts the containers of an earlier run.
    func prepareHost() async throws {
        do { try context.helperPrograms.install() } catch {
            // The node still works, and reports the features that the missing helpers break.
            context.logger("runtime").error("\(StellarError(of: error).message)")
        }
        try await network.prepare(context)
        try await network.files.prepareDirectory()
        try await context.containerSecrets.installWrapper()
        await runtime.volumes.recover()
        try await runtime.reconciler.load()
        await network.nodeNetwork.onSubnetChange { [runtime] in try await runtime.reconciler.readdress() }
        // Load before the API opens, so that a single or restarted node's network and nameserver are ready for the
        // first container.
        try await network.nodeNetwork.load()
    }

    /// A service that runs `body` until the shutdown cancels it.
    private func loop(_ body: @escaping @Sendable () async -> Void) -> ClosureService {
        ClosureService { await cancelWhenGracefulShutdown(body) }
    }

    /// Returns the long-running services in start order.
    func start(_ api: APIArea) -> [any ServiceLifecycle.Service] {
        let (store, directory, gossip) = (disk.store, disk.directory, cluster.gossip)
        let names = RemoteNames(
            store: store,
            directory: directory,
            gossip: gossip,
            cache: traffic.cache,
            setUnreachable: { [network] in await network.network.firewall.setUnreachable($0) },
            probe: HostPresence.probe
        )
        let peerWatcher = cluster.peerWatcher(context, store)
        // Replicas that ran when the daemon stopped probably still do, so route to them from the start.
        names.directory.reloadAll()
        runtime.reconciler.announceKnown()
        // The store stops last, because other services may write until they stop.
        var base: [any ServiceLifecycle.Service] = [loop { await store.run() }]
        if let tunnels { base.append(loop { await tunnels.run() }) }
        return base + [
            AccessKeeper(context: context, parts: control.access, server: api.remote.server, tunnels: tunnels),
            StatusService(
                reconciler: runtime.reconciler,
                gossip: gossip,
                names: names,
                forgotten: ForgottenNodes(store: store, gossip: gossip, forget: operations.forgetHere),
                peerWatcher: peerWatcher,
                capacity: .ofThisMachine(),
                clock: context.clock,
                logger: context.logger("cluster")
            ),
            loop { await directory.run() },
            loop { [network] in await network.nodeNetwork.run() },
            loop { [traffic] in await traffic.proxy.run() },
            loop { [traffic] in await traffic.ports.run() }, loop { [traffic] in await traffic.services.run() },
            runtime.guards,
            loop { [runtime] in await runtime.images.run() },
            loop { [context, disk] in await disk.history.run(clock: context.clock, logger: context.logger("store")) },
            loop { [backups] in await backups?.run() },
            loop { [backups] in await backups?.retirement.run() },
            loop { [context] in await HostWatch(context: context, store: store).run() },
            loop { await ProcessMemory.keepTrimming() },
            MonitorKeeper(monitor: monitor, images: runtime.images, context: context),
            GossipService(gossip: gossip),
            loop { [cluster, context, operations] in await cluster.followMeteredNodes(context, operations) },
            StoreSynchronizationService(store: store, gossip: gossip, peers: storeClients),
            // The agent stops before the socket, which the IPAM plugin calls, and after the TCP server, so that other nodes do not
            // take a cancelled start for a failed one. Either failure would pause or roll back a deploy.
            api.local,
            ReconcileService(
                controlPlane: runtime.controlPlane,
                runtime: runtime.runtime,
                outOfMemory: monitor.meter.outOfMemory
            ),
            api.remote,
        ]
    }
}

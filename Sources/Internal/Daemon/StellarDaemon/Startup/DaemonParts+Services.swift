import StellarAgent
import StellarBackup
import StellarCore
import StellarHost
import StellarMonitoring
import StellarOrchestrator
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarRPC
import StellarState
import StellarVolumes

/// The gRPC services of the API.
extension DaemonParts {
    var services: [RPCService] {
        let health = HealthService(
            startedAt: WallClock.now(),
            problems: { [problems = context.problems] in await problems.current() },
            warnings: { [warnings = context.warnings] in await warnings.current() },
            admissions: control.access.admissions,
            dataDirectory: context.configuration.dataDirectory,
            gossip: cluster.gossip,
            runtime: runtime.runtime,
            peers: { [operations] in await operations.nodes().filter { !$0.isSelf && $0.status == .alive } }
        )
        let backups = backups.map { BackupService(backups: $0, cluster: operations, permissions: control.permissions) }
        return clusterServices(health) + appServices + monitoringServices(health) + nodeServices(health)
            + (backups.map { [$0.service, $0.peerService] } ?? [])
    }

    private func monitoringServices(_ health: HealthService) -> [RPCService] {
        let cache = traffic.cache
        return [
            MonitorService(
                monitor: monitor,
                cluster: operations,
                cache: cache,
                health: health,
                containers: meter,
                permissions: control.permissions
            ).service,
            DashboardService(
                tokens: bearerTokens,
                proxy: traffic.proxy,
                cache: cache,
                permissions: control.permissions,
                socketPath: context.configuration.gatewaySocketPath
            ).service,
        ]
    }

    /// The services for nodes, networks, DNS and the proxy.
    private func clusterServices(_ health: HealthService) -> [RPCService] {
        [
            VersionService(runtime: runtime.runtime).service, health.service,
            ClusterService(
                cluster: operations,
                health: health,
                cache: runtime.reconciler.cache,
                tunnels: tunnels,
                isUnencryptedByDefault: context.configuration.chosenOverlay == nil,
                orchestrator: apps.context,
                others: NodeMaintenanceMethods(
                    apps: apps,
                    urls: URLCheck(proxy: traffic.proxy, cluster: operations)
                ).methods
            ).service,
            AccessService(
                parts: control.access,
                rotation: rotation,
                cluster: operations,
                cache: traffic.cache,
                publicAddress: context.configuration.publicAddress,
                retirement: backups?.retirement
            ).service,
            NetworkService(addresses: disk.addresses, network: network.nodeNetwork, traffic: traffic).service,
            NameserverService(
                directory: disk.directory,
                nameserver: network.nameserver,
                allowsForeign: context.configuration.foreignRecords
            ).service,
            proxyService.service,
        ]
    }

    private var proxyService: ProxyService { ProxyService(proxy: traffic.proxy, cluster: operations) }

    /// The services for apps and their replicas.
    private var appServices: [RPCService] {
        [
            applicationService.service,
            SecretService(applications: applicationService).service,
            ImageService(keeper: runtime.images, backend: runtime.port, permissions: control.permissions).service,
            replicaService.service,
            JobService(
                apps: apps,
                agent: runtime.reconciler,
                cluster: operations,
                files: network.files,
                permissions: control.permissions
            ).service,
            VolumeService(volumes: volumes, permissions: control.permissions).service,
        ]
    }

    private var applicationService: ApplicationService {
        ApplicationService(
            apps: apps,
            view: runtime.controlPlane.view,
            images: runtime.images,
            proxy: proxyService,
            identity: context.identity,
            problems: { [problems = context.problems] in await problems.current(.containers) },
            permissions: control.permissions
        )
    }

    /// The services that only other nodes call.
    private func nodeServices(_ health: HealthService) -> [RPCService] {
        let reconciler = runtime.reconciler
        return [
            PeerAppsService(
                node: LocalNode(reconciler: reconciler),
                routes: traffic.routeConfirmation,
                reserve: context.reserve
            ).service,
            PeerVolumesService(
                node: LocalNode(reconciler: reconciler),
                host: runtime.volumes,
                permissions: control.permissions,
                reserve: context.reserve
            ).service,
            PeerImagesService(keeper: runtime.images).service,
            StoreExchangeService(store: disk.store).service,
            PeerNodeService(
                cluster: operations,
                health: health,
                runtime: runtime.runtime,
                drain: traffic.replicaDrain.handle,
                holder: network.portHolder,
                lease: { await reconciler.grant($0, to: $1, sent: $2) },
                eviction: Eviction(dataDirectory: context.configuration.dataDirectory),
                tunnels: tunnels,
                meter: meter,
                history: monitor.meter,
                hostPaths: network.files.hostPaths,
                volumes: volumes,
                admissions: control.access.admissions,
                rotation: rotation
            ).service,
        ]
    }

    private var volumes: VolumeOperations {
        VolumeOperations(cluster: operations, host: runtime.volumes, keeper: runtime.reconciler.volumes, apps: apps)
    }

    private var meter: ReplicaMeter {
        let (store, own) = (runtime.reconciler.store, operations.own.id)
        return ReplicaMeter(
            cluster: operations,
            runtime: runtime.runtime,
            namespace: context.configuration.namespace,
            restarts: { store.status(of: $0, on: own)?.restarts ?? 0 }
        )
    }

    private func logs(_ content: ReplicaLogs.Content) -> ReplicaLogs {
        ReplicaLogs(cluster: operations, files: network.files, cache: runtime.reconciler.cache, content: content)
    }

    private var sessions: SessionLog { SessionLog(events: runtime.reconciler.events, clock: context.clock) }

    private var search: ReplicaSearch { ReplicaSearch(own: operations.own.id, cache: runtime.reconciler.cache) }

    private var temporary: TemporaryContainers {
        TemporaryContainers(
            admit: {
                [apps, identity = context.identity, volumes = runtime.reconciler.volumes] request, requester, note in
                var change: ChangeRequest = try await apps.change(for: request, by: requester, note: note)
                change.secrets.clusterKey = try identity.secretSeed
                let slot: Slot = try await apps.commands.prepareRun(change, note)
                try await volumes.mergeUndeployedSeeds(of: slot)
                return slot
            },
            prepare: { [reconciler = runtime.reconciler] in try await reconciler.prepare(temporary: $0, $1) },
            make: { [reconciler = runtime.reconciler] in try await reconciler.make(temporary: $0) },
            remove: { [reconciler = runtime.reconciler, folders = VolumeFolders(directory: context.volumesDirectory)] in
                await reconciler.remove(temporary: $0)
                // The next start of the daemon tries again.
                try? await folders.removeScratch(of: $0)
            },
            address: { [addresses = runtime.reconciler.addresses, own = operations.own.id] in
                await addresses.address(of: $0.description, node: own)
            },
            withTask: { [reconciler = runtime.reconciler] in try await reconciler.withTask(of: $0, by: $1, $2) }
        )
    }

    private var commands: ReplicaCommands {
        ReplicaCommands(
            cluster: operations,
            search: search,
            runtime: runtime.runtime,
            temporary: temporary,
            volumes: runtime.reconciler.volumes,
            reservations: runtime.port.reservations,
            images: runtime.images.exchange,
            sessions: sessions
        )
    }

    var backupContext: BackupContext {
        BackupContext(
            cluster: operations,
            apps: apps,
            reconciler: runtime.reconciler,
            host: LocalBackupHost(
                node: operations.own.id,
                store: operations.store,
                volumes: runtime.volumes,
                images: runtime.images,
                commands: commands,
                dataDirectory: context.configuration.dataDirectory
            ),
            access: control.access,
            history: disk.history,
            hostMounts: LocalHostMounts(volumes: runtime.volumes, dataDirectory: context.configuration.dataDirectory),
            logger: context.logger("backups")
        )
    }

    private var replicaService: ReplicaService {
        ReplicaService(
            logs: logs(.output),
            events: logs(.events),
            commands: commands,
            connections: ReplicaConnections(
                cluster: operations,
                search: search,
                directory: disk.directory,
                runtime: runtime.runtime,
                temporary: temporary,
                sessions: sessions
            ),
            meter: meter,
            permissions: control.permissions
        )
    }
}

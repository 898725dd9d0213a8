import Glibc
import Logging
import StellarCore
import StellarHost
import StellarNet
import StellarPeers
import StellarProxy
import StellarState
import StellarSystem

/// Sets up the container network: the bridge, firewall, subnet, routes to other nodes, and nameserver.
struct NetworkArea: Sendable {
    var network: ContainerNetwork
    var nameserver: NodeNameserver
    var nodeNetwork: NodeNetwork
    var pathMTUs: PathMTUMonitor
    var files: HostFiles
    /// The API, gossip and overlay ports. The overlay port has no owning process, and is open only if there are other
    /// nodes.
    var ownPorts: [(transport: PublishedPort.Transport, number: Int, listener: ClusterListener)]

    /// Returns the name of the host process that is using a port.
    var portHolder: @Sendable (PublishedPort) -> String? {
        { [network, ownPorts] port in
            let own = ownPorts.first {
                $0.transport == port.transport && port.ports.contains(UInt16(clamping: $0.number))
            }
            if let own { return own.listener.rawValue }
            // The daemon's other ports are the HTTP gateway's, which an admin's app may take: MinIO's console has 9001 too.
            if let holder = PortHolder.of(port, gateway: network.subnet?.gateway), holder.pid != getpid() {
                return holder.description
            }
            return nil
        }
    }

    /// Creates the components. The host is not changed until ``prepare(_:)`` is called.
    static func make(_ context: DaemonContext, _ disk: StoreArea, gossip: NodeGossip) async throws -> NetworkArea {
        let network = try network(context)
        let nameserver = try nameserver(disk, context)
        let files = HostFiles(dataDirectory: context.configuration.dataDirectory, store: disk.store)
        let pathMTUs = PathMTUMonitor(clock: context.clock, logger: context.logger("network"))
        let nodeNetwork = NodeNetwork(
            try settings(context.configuration),
            store: disk.store,
            database: disk.database,
            gossip: gossip,
            host: HostSubnet(network: network, nameserver: nameserver),
            pathMTUs: pathMTUs,
            addresses: disk.addresses,
            files: files,
            now: NodeNetwork.sinceStart(on: context.clock),
            clock: context.clock,
            logger: context.logger("network")
        )
        await disk.addresses.beforeAllocating { try await nodeNetwork.confirmedSubnet() }
        context.problems.register(.containers) { [network.problem].compactMap { $0 } + nameserver.problems }
        // The nameserver outlives the daemon only if a container or the proxy needs it.
        context.resources.add { [caddy = context.configuration.caddyProcess] in
            if caddy.running == nil, (try? await network.attachedIDs().isEmpty) == true { await nameserver.stop() }
        }
        context.problems.register(.node) { await nodeNetwork.problems() + pathMTUs.problems }
        return NetworkArea(
            network: network,
            nameserver: nameserver,
            nodeNetwork: nodeNetwork,
            pathMTUs: pathMTUs,
            files: files,
            ownPorts: ownPorts(context.configuration)
        )
    }

    /// Returns nil unless the overlay is WireGuard.
    func tunnels(_ context: DaemonContext, _ cluster: ClusterOperations, gossip: NodeGossip) -> NodeTunnels? {
        let configuration = context.configuration
        guard case .wireguard(let port) = Self.overlay(configuration), let api = HostPort(configuration.grpcAddress),
            let gossipPort = HostPort(configuration.clusterAddress)?.port
        else { return nil }
        let seeds = AccessArea.otherPeers(configuration).map { HostPort(host: $0.host, port: api.port).description }
        let tunnels = NodeTunnels(
            .init(port: port, gossipPort: UInt16(clamping: gossipPort), seeds: seeds, identity: context.identity),
            overlay: Overlay(bridge: configuration.bridge, keyPath: "\(configuration.dataDirectory)/wireguard.key"),
            pathMTUs: pathMTUs,
            cluster: cluster,
            clock: context.clock,
            logger: context.logger("network"),
            join: gossip.join
        )
        context.problems.register(.node) { await tunnels.problems() }
        return tunnels
    }

    private static func ownPorts(
        _ configuration: DaemonConfiguration
    ) -> [(PublishedPort.Transport, Int, ClusterListener)] {
        let (api, gossip) = (HostPort(configuration.grpcAddress), HostPort(configuration.clusterAddress))
        let overlay = configuration.overlay == .wireguard ? configuration.wireguardPort : nil
        let ports: [(PublishedPort.Transport, Int?, ClusterListener)] = [
            (.tcp, api?.port, .api), (.tcp, gossip?.port, .gossip), (.udp, gossip?.port, .gossip),
            (.udp, overlay, .wireguard),
        ]
        return ports.compactMap { transport, number, listener in number.map { (transport, $0, listener) } }
    }

    private static func settings(_ configuration: DaemonConfiguration) throws -> NodeNetwork.Settings {
        NodeNetwork.Settings(
            node: configuration.nodeID,
            network: try IPv4Subnet.parse(configuration.subnet),
            address: HostPort(configuration.advertiseAddress).flatMap { IPv4Address($0.host) },
            overlay: overlay(configuration),
            guarded: guarded(configuration),
            allowsMetadata: configuration.metadataAccess,
            trustedInterfaces: configuration.trustedInterfaces,
            hasPeers: !configuration.peers.isEmpty
        )
    }

    private static func overlay(_ configuration: DaemonConfiguration) -> OverlayMode {
        switch configuration.overlay {
        case .routes: .routes
        case .wireguard: .wireguard(port: UInt16(truncatingIfNeeded: configuration.wireguardPort))
        }
    }

    private static func guarded(_ configuration: DaemonConfiguration) -> GuardedHost? {
        guard !configuration.containerAccess, let api = HostPort(configuration.grpcAddress),
            let gossip = HostPort(configuration.clusterAddress)
        else { return nil }
        return GuardedHost(
            address: IPv4Address(api.host) ?? IPv4Address(0, 0, 0, 0),
            apiPort: UInt16(clamping: api.port),
            gossipPort: UInt16(clamping: gossip.port),
            gatewayPort: configuration.gatewayPort
        )
    }

    private static func network(_ context: DaemonContext) throws -> ContainerNetwork {
        let configuration = context.configuration
        var settings = ContainerNetworkConfiguration(
            nodeID: configuration.nodeID,
            subnet: nil,
            socket: configuration.socketPath
        )
        settings.bridge = configuration.bridge
        settings.network = try IPv4Subnet.parse(configuration.subnet)
        settings.stateDirectory = configuration.stateDirectory
        settings.ownPluginDirectory = context.helperPrograms.directory
        if !configuration.cniBinPaths.isEmpty { settings.pluginPaths = configuration.cniBinPaths }
        settings.pluginTimeout = configuration.cniTimeout
        return ContainerNetwork(settings, logger: context.logger("network"))
    }

    /// Sets up the bridge, the firewall, and the settings that depend on the node's subnet.
    func prepare(_ context: DaemonContext) async throws {
        do {
            try await network.prepare()
        } catch let error as StellarError {
            // Each container that needs the network retries this and reports the error. Loopback-only containers still
            // work.
            context.logger("network").error("network not ready", metadata: ["reason": "\(error.message)"])
        }
    }

    /// Returns the configured upstream resolvers. Empty means that the host's resolvers are used.
    private static func upstreams(
        _ configuration: DaemonConfiguration,
        _ store: any StoreBackend
    ) throws -> [DNSUpstream] {
        let gateways = store.subnetClaims.compactMap(\.subnet.gateway?.description)
        return try configuration.upstreamDNSAddress.split(separator: ",").map { text in
            let text = String(text.filter { $0 != " " })
            guard let upstream = DNSUpstream(text) else {
                throw StartError("UpstreamDNSAddr: invalid address \"\(text)\": expected host:port")
            }
            guard !gateways.contains(upstream.host) else {
                throw StartError("UpstreamDNSAddr: \(upstream) is a node's own nameserver; use another resolver")
            }
            return upstream
        }
    }

    private static func nameserver(_ disk: StoreArea, _ context: DaemonContext) throws -> NodeNameserver {
        let configuration = context.configuration
        let others = try configuration.nameserverClients.map { try IPv4Subnet.parse($0) }
        let upstreams = try upstreams(configuration, disk.store).map(\.description)
        return NodeNameserver(
            stateDirectory: configuration.stateDirectory,
            zone: disk.directory.zone,
            clock: context.clock,
            logger: context.logger("nameserver")
        ) { subnet in
            NameserverSettings(
                subnet: subnet,
                clients: others,
                domain: configuration.domain,
                upstreams: upstreams,
                // The proxy reports this error if an app needs it.
                proxy: try? configuration.caddyProcess.namesServer()
            )
        }
    }
}

extension DaemonConfiguration {
    var caddyProcess: CaddyProcess {
        CaddyProcess(stateDirectory: "\(self.stateDirectory)/proxy", dataDirectory: "\(self.dataDirectory)/proxy")
    }
}

import Glibc
import Logging
import ServiceLifecycle
import StellarAPI
import StellarAgent
import StellarCore
import StellarGateway
import StellarHost
import StellarMonitoring
import StellarNet
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

/// Runs the HTTP gateway's listeners. One that fails is only a warning, because the node works without them.
struct GatewayService: ServiceLifecycle.Service {
    private let context: DaemonContext
    private let gateway: Gateway
    private let cache: LiveAppCache
    private let store: ReplicatedStore

    init(_ parts: DaemonParts, services: [RPCService]) {
        context = parts.context
        cache = parts.traffic.cache
        store = parts.disk.store
        gateway = Gateway(
            dispatcher: RPCDispatcher(
                services: services,
                authorizer: parts.control.authorizer,
                requestCheck: RequestCheck()
            ),
            backend: Backend(node: context.node.id, store: parts.disk.store, tokens: parts.bearerTokens),
            port: HostPort(context.configuration.gatewayAddress)?.port ?? 0
        )
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            // The listeners are not part of the graceful shutdown, which would wait for event streams.
            let listeners = Task.detached {
                await withDiscardingTaskGroup { group in
                    group.addTask { await serveTunnels() }
                    group.addTask { await serveProxy() }
                    group.addTask { await serveTLS() }
                }
            }
            await withTaskCancellationHandler {
                await listeners.value
            } onCancel: {
                listeners.cancel()
            }
        }
    }

    private func controller(_ failure: String, interval: Duration? = nil) -> Controller {
        let controller = Controller(
            failure: failure,
            interval: interval,
            clock: context.clock,
            logger: context.logger("gateway")
        )
        context.warnings.register(.node) { controller.problems }
        return controller
    }

    /// Hummingbird logs every start at the level info.
    private var serverLogger: Logger {
        var logger = context.logger("gateway")
        logger.logLevel = max(logger.logLevel, .warning)
        return logger
    }

    private func serveTunnels() async {
        let path = context.configuration.gatewaySocketPath
        defer { unlink(path) }
        await controller("cannot serve the dashboard").run {
            try await gateway.serve(at: .unix(path: path), isTunnel: true, logger: serverLogger) { chmod(path, 0o600) }
        }
    }

    /// The proxy keeps sending tokens here while the daemon is down. Only root can create a socket in that directory.
    private func serveProxy() async {
        let caddy = context.configuration.caddyProcess
        let path = caddy.gatewaySocket
        defer { unlink(path) }
        await controller("cannot serve the published dashboard").run {
            try Disk.makeDirectory(caddy.stateDirectory)
            unlink(path)
            try await gateway.serve(at: .unix(path: path), logger: serverLogger) {
                chmod(path, 0o600)
                chown(path, CaddyUser.id, CaddyUser.id)
            }
        }
    }

    /// The names and addresses at which clients may reach this node.
    private var hosts: [String] {
        var hosts = [HostPort(context.node.address)?.host, context.node.id].compactMap(\.self)
        if let own = store.addresses(of: context.node.id) { hosts += own.public + own.local }
        if case .name(let name)? = AddressPolicy.Public(context.configuration.publicAddress) { hosts.append(name) }
        return hosts
    }

    private func serveTLS() async {
        guard let address = HostPort(context.configuration.gatewayAddress) else { return }
        let certificate = GatewayCertificate(
            identity: context.identity,
            hosts: { [address.host] + hosts },
            directory: context.configuration.stateDirectory
        )
        defer { unlink(certificate.path) }
        let renewal = controller("cannot renew the gateway's certificate", interval: .seconds(60))
        async let _ = renewal.run(on: [store.changes(in: Tables.nodeAddresses)], waitsFirst: true) {
            try certificate.update()
        }
        context.warnings.register(.node) { portConflicts(address.port) }
        let listening = controller("cannot serve the HTTP gateway on \(address); set another GatewayAddress")
        await listening.run {
            try certificate.update()
            let tls = try TLSContextSource(server: certificate.server, logger: serverLogger)
            let listener = RPCAddress.tcp(host: address.host, port: address.port)
            try await gateway.serve(at: listener, tls: tls, logger: serverLogger) { await listening.attempt {} }
        }
    }

    /// The firewall rules of a published port take its connections before the gateway gets them.
    private func portConflicts(_ port: Int) -> [String] {
        cache.current.apps.values.filter { $0.app.publishes(tcpPort: port) }.map {
            "the app \($0.app.name) publishes port \(port), which hides the HTTP gateway; set another GatewayAddress"
        }
    }
}

private struct Backend: GatewayBackend {
    var node: String
    var store: ReplicatedStore
    var tokens: BearerTokens

    var publishedHost: String? { store.get(.only, from: Tables.dashboardHost) }
    var revision: Int { store.revision }

    func owner(ofToken token: String, inTunnel: Bool) -> AccessIdentity? { tokens.owner(of: token, inTunnel: inTunnel) }
    func startSession(code: String) async throws -> String? { try await tokens.startSession(code: code) }
    func endSession(token: String) async throws { try await tokens.endSession(token: token) }
}

/// Samples metrics, reports low disk space and sends alerts.
struct MonitorKeeper: ServiceLifecycle.Service {
    var monitor: ClusterMonitor
    var images: ImageKeeper
    var context: DaemonContext

    func run() async throws {
        // containerd's default directory, for images and container layers. It is skipped if it does not exist.
        let directories = [context.configuration.dataDirectory, "/var/lib/containerd"]
        await cancelWhenGracefulShutdown {
            await monitor.run(watching: directories, images: images, logger: context.logger("monitor"))
        }
    }
}

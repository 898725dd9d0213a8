import Glibc
import Logging
import StellarAPI
import StellarCore
import StellarNet
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

/// The API's servers: on TCP for everyone, on a unix socket for programs of this host.
struct APIArea: Sendable {
    var service: APIService

    /// Takes the ports; calls are accepted from ``accept(_:)`` on.
    ///
    /// - Parameter rule: decides who may call the services.
    static func bind(
        _ services: [RPCService],
        rule: any RPCAuthorizer,
        _ context: DaemonContext
    ) async throws -> APIArea {
        let configuration = context.configuration
        let health = RPCHealth()
        for service in services { health.set(.serving, for: service.name) }
        health.set(.serving)
        let reflection = try RPCReflection(services: services + [health.service], files: StellarAPIDescriptors.files)
        let all = (services + [health.service] + reflection.services).map { $0.authorized(by: rule) }
        let server = try await tcp(all, context)
        // The state directory is ours alone, so a socket that is there is what a killed daemon left.
        unlink(configuration.socketPath)
        context.resources.add { await server.shutdown(grace: .zero) }
        let local = RPCServer(services: all, configuration: settings(tls: nil), logger: context.logger("rpc"))
        _ = try await bind(local, .unix(path: configuration.socketPath)) { "StateDir: \($0.message)" }
        context.resources.add { await local.shutdown(grace: .zero) }
        try openSocket(configuration)
        return APIArea(service: APIService(servers: [server, local], health: health))
    }

    /// Makes the servers of the sockets of apps. Their roles hold in an open cluster, too.
    static func forApps(_ services: [RPCService], events: EventLog, _ context: DaemonContext) -> AppSockets.Listen {
        let rule = MembersOnly(rolesOnlyWith: events, logger: context.logger("api"))
        return { path in
            // A dashboard session would outlive the app's access.
            let all = services.filter { $0.name != StellarMethods.Dashboard.serviceName }.map {
                $0.authorized(by: rule)
            }
            let server = RPCServer(services: all, configuration: settings(tls: nil), logger: context.logger("rpc"))
            _ = try await server.bind(.unix(path: path))
            return server
        }
    }

    /// Lets the users of the group of administrators connect to the socket.
    private static func openSocket(_ configuration: DaemonConfiguration) throws {
        guard !configuration.adminGroup.isEmpty else { return }
        guard let group = HostGroup(configuration.adminGroup) else {
            throw StartError(
                "AdminGroup: this host has no group \(configuration.adminGroup); make it with: groupadd \(configuration.adminGroup)",
                status: .badConfiguration
            )
        }
        let path = configuration.socketPath
        guard chown(path, 0, group.id) == 0, chmod(path, 0o660) == 0 else { throw Disk.failure("share", path) }
    }

    /// The bytes of one request: a value of the store, with room. Methods that take more say so.
    static let maximumRequest = StoreLimits.value + (64 << 10)

    private static func settings(tls: RPCTLSConfiguration.Server?) -> RPCServerConfiguration {
        var settings = RPCServerConfiguration(tls: tls)
        settings.maxMessageSize = maximumRequest
        settings.requestCheck = RequestCheck()
        settings.localUser = { try? SocketOwner.user(of: $0.client, connectedTo: $0.server) }
        return settings
    }

    private static func tcp(_ services: [RPCService], _ context: DaemonContext) async throws -> RPCServer {
        let configuration = context.configuration
        var tls = context.identity?.server
        if !configuration.tlsServerCertificate.isEmpty {
            tls = RPCTLSConfiguration.Server(
                identity: .init(
                    certificateChainFile: configuration.tlsServerCertificate,
                    privateKeyFile: configuration.tlsServerKey
                ),
                clientCertificates: configuration.tlsServerClientCA.isEmpty
                    ? .none : .require(.file(configuration.tlsServerClientCA))
            )
        }
        guard let address = HostPort(configuration.grpcAddress) else {
            throw StartError("GRPCAddress: \"\(configuration.grpcAddress)\" is not host:port")
        }
        let server = RPCServer(services: services, configuration: settings(tls: tls), logger: context.logger("rpc"))
        _ = try await bind(server, .tcp(host: address.host, port: address.port)) { error in
            guard error.code == .alreadyExists else {
                let files = error.tls == nil ? "" : " (the files of --tls-cert, --tls-key and --tls-client-ca)"
                return "GRPCAddress: \(error.message)\(files)"
            }
            let holder = PortHolder.ofTCP(port: address.port).map { " by \($0)" } ?? ""
            return "GRPCAddress: \(address) is taken\(holder); stop it, or set another port with --agent-port"
        }
        return server
    }

    private static func bind(
        _ server: RPCServer,
        _ address: RPCAddress,
        explain: (RPCError) -> String
    ) async throws -> RPCAddress {
        do {
            return try await server.bind(address, accepts: false)
        } catch {
            let error = RPCError(of: error)
            throw StartError(explain(error), status: error.tls == nil ? .failure : .badConfiguration)
        }
    }

    func accept(_ context: DaemonContext) async throws {
        for server in service.servers { try await server.accept() }
        let configuration = context.configuration
        context.logger("daemon").info(
            "serving",
            metadata: [
                "address": "\(configuration.grpcAddress)", "socket": "\(configuration.socketPath)",
                "node": "\(configuration.nodeID)", "gossip": "\(configuration.clusterAddress)",
            ]
        )
    }
}

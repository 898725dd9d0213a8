import Glibc
import Logging
import StellarAPI
import StellarCore
import StellarNet
import StellarPeers
import StellarRPC
import StellarState
import StellarStore
import StellarSystem

/// The API servers: one on TCP for all clients, and one on a Unix socket for local processes.
struct APIArea: Sendable {
    var remote: APIService
    var local: APIService

    /// Binds the listeners. They do not accept calls until ``accept(_:)`` is called.
    ///
    /// - Parameter rule: The authorizer for all services.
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
        // This daemon has locked the state directory, so an existing socket is left over from a killed daemon.
        unlink(configuration.socketPath)
        context.resources.add { await server.shutdown(grace: .zero) }
        let local = RPCServer(services: all, configuration: settings(tls: nil), logger: context.logger("rpc"))
        _ = try await bind(local, .unix(path: configuration.socketPath)) { "StateDir: \($0.message)" }
        context.resources.add { await local.shutdown(grace: .zero) }
        try openSocket(configuration)
        if let address = HostPort(configuration.grpcAddress) {
            let links = try SocketLink.create(
                host: address.host,
                port: address.port,
                socket: configuration.socketPath,
                identity: configuration.identityPath
            )
            context.resources.add { for link in links { unlink(link) } }
        }
        return APIArea(
            remote: APIService(server: server, health: health),
            local: APIService(server: local, health: health)
        )
    }

    /// Also listens on the node's tunnel address, if it has one and the API does not listen on every address.
    func bindInsideTunnel(_ configuration: DaemonConfiguration) async throws {
        guard HostPort(configuration.grpcAddress)?.isEveryAddress == false,
            let address = configuration.insideTunnel(configuration.grpcAddress).flatMap({ HostPort($0) })
        else { return }
        _ = try await Self.bind(remote.server, .tcp(host: address.host, port: address.port), explain: \.message)
    }

    /// Returns a factory for the servers of app sockets.
    static func forApps(
        _ services: [RPCService],
        rule: any RPCAuthorizer,
        _ context: DaemonContext
    ) -> AppSockets.Listen {
        { path in
            // A dashboard session would outlive the app's access.
            let all = services.filter { $0.name != StellarMethods.Dashboard.serviceName }.map {
                $0.authorized(by: rule)
            }
            let server = RPCServer(services: all, configuration: settings(tls: nil), logger: context.logger("rpc"))
            _ = try await server.bind(.unix(path: path))
            return server
        }
    }

    /// Lets the members of the admin group connect to the socket.
    private static func openSocket(_ configuration: DaemonConfiguration) throws {
        guard !configuration.adminGroup.isEmpty else { return }
        guard let group = HostGroup(configuration.adminGroup) else {
            throw StartError(
                "AdminGroup: group \(configuration.adminGroup) does not exist on this host; create it with: "
                    + "groupadd \(configuration.adminGroup)",
                status: .badConfiguration
            )
        }
        let path = configuration.socketPath
        guard chown(path, 0, group.id) == 0, chmod(path, 0o660) == 0 else { throw Disk.failure("share", path) }
    }

    /// The default request size limit in bytes: one store value plus overhead. Methods can raise it.
    static let maximumRequest = StoreLimits.value + (64 << 10)

    private static func settings(tls: RPCTLSConfiguration.Server?) -> RPCServerConfiguration {
        var settings = RPCServerConfiguration(tls: tls)
        settings.maxMessageSize = maximumRequest
        settings.requestCheck = RequestCheck()
        settings.bulkCalls = BulkCalls(MethodRule.bulkMethods)
        return settings
    }

    private static func tcp(_ services: [RPCService], _ context: DaemonContext) async throws -> RPCServer {
        let configuration = context.configuration
        let tls = context.identity.server
        guard let address = HostPort(configuration.grpcAddress) else {
            throw StartError("GRPCAddress: invalid address \"\(configuration.grpcAddress)\": expected host:port")
        }
        let server = RPCServer(services: services, configuration: settings(tls: tls), logger: context.logger("rpc"))
        let addsIPv6 = address.host == "0.0.0.0" && AddressDetection.hasDualStack
        _ = try await bind(server, .tcp(host: addsIPv6 ? "::" : address.host, port: address.port)) { error in
            guard error.code == .alreadyExists else { return "GRPCAddress: \(error.message)" }
            let holder = PortHolder.ofTCP(port: address.port).map { " by \($0)" } ?? ""
            return "GRPCAddress: \(address) is in use\(holder); free the port, or set another with --agent-port"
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
        for service in [remote, local] { try await service.server.accept() }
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

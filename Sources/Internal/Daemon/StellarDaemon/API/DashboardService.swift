import NIOCore
import StellarAPI
import StellarCore
import StellarHost
import StellarPeers
import StellarPlanning
import StellarProxy
import StellarRPC
import StellarRPCProtobuf
import StellarState
import StellarStore
import SwiftProtobuf

/// Implements the gRPC service `stellar.services.dashboard.v1.Dashboard`.
struct DashboardService: Sendable {
    var tokens: BearerTokens
    var proxy: NodeProxy
    var cache: LiveAppCache
    var permissions: Permissions
    /// The path of the socket on which the gateway accepts tunnels.
    var socketPath: String

    var service: RPCService {
        RPCService(
            name: StellarMethods.Dashboard.serviceName,
            methods: [
                .unary(StellarMethods.Dashboard.createLink, checkedBy: permissions) {
                    (request: DashboardCreateLinkRequest, caller, requester) in
                    let code = try await tokens.createLink(
                        for: requester,
                        caller: caller,
                        needsTunnel: !request.published
                    )
                    return DashboardLink.with {
                        $0.code = code
                        $0.url = url
                    }
                },
                .bidirectional(StellarMethods.Dashboard.tunnel) {
                    (requests: ReplicaConnections.Requests, responses: ReplicaConnections.Responses, _) in
                    try await ReplicaConnections.connect(
                        to: SocketAddress(unixDomainSocketPath: socketPath),
                        of: "the gateway",
                        requests: requests,
                        responses: responses
                    )
                },
                .unary(StellarMethods.Dashboard.publish) { (request: DashboardPublishRequest, _) in
                    try await publish(at: request.host.lowercased())
                },
            ]
        )
    }

    private var host: String? { cache.store.get(.only, from: Tables.dashboardHost) }

    private var url: String {
        let port = proxy.settings.httpsPort
        return host.map { "https://\($0)\(port == 443 ? "" : ":\(port)")/" } ?? ""
    }

    private func publish(at newHost: String) async throws -> DashboardPublishResponse {
        if !newHost.isEmpty { try check(newHost) }
        // An app could take over the old name, and read the tokens that browsers have stored for it.
        if let host, host != newHost { try await tokens.revoke { $0.kind != .api && !$0.needsTunnel } }
        try await cache.store.update(.only, in: Tables.dashboardHost, to: newHost.isEmpty ? nil : newHost)
        await proxy.updateDashboard()
        var response = DashboardPublishResponse()
        response.url = url
        if case .failed(let reason) = await proxy.status { response.warning = "the proxy is not running: \(reason)" }
        return response
    }

    private func check(_ host: String) throws {
        guard Name.isHostName(host), IPv4Address(host) == nil, host != "localhost" else {
            throw RPCError(.invalidArgument, "invalid host name; use a name such as stellar.example.com")
        }
        let specs = cache.current.apps.values.flatMap(\.specs)
        if let conflict = specs.lazy.compactMap({ proxy.conflict(of: $0, withDashboardAt: host) }).first {
            throw RPCError(.alreadyExists, "cannot publish the dashboard: \(conflict)")
        }
    }
}

import CStellarDashboard
import StellarAPI
import StellarCore
package import StellarRPC

/// Answers HTTP requests with the dashboard's files, or by calling the gRPC handlers as the owner of the bearer token.
///
/// It has no access rules of its own: the dispatcher authorizes each call, as the gRPC server does.
package struct Gateway: Sendable {
    /// How often an event stream sends a `ping` and checks that its token is still valid.
    private static let pingInterval = Duration.seconds(1)
    private static let mediaTypes = [
        "html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml",
    ]

    private let dispatcher: RPCDispatcher
    private let backend: any GatewayBackend
    private let port: Int

    /// - Parameter port: The gateway's TLS port, which service discovery assumes for all nodes.
    package init(dispatcher: RPCDispatcher, backend: any GatewayBackend, port: Int) {
        self.dispatcher = dispatcher
        self.backend = backend
        self.port = port
    }

    /// - Parameter onLogin: Called if the request has a valid token, before its handler runs.
    func respond(to request: GatewayRequest, onLogin: () -> Void = {}) async -> GatewayResponse {
        do {
            try request.checkOrigin(node: backend.node, publishedHost: backend.publishedHost)
            if request.method == "GET", let file = Self.file(at: request.path) { return file }
            if request.method == "POST", request.path == Route.loginPath { return try await logIn(request) }
            let owner = try owner(of: request)
            onLogin()
            let matches = Route.all.filter { $0.matches(request.path) }
            guard let route = matches.first(where: { $0.method == request.method }) else {
                return matches.isEmpty ? .plain("Not Found", status: 404) : .plain("Method Not Allowed", status: 405)
            }
            let call = RouteCall(
                arguments: try route.arguments(of: request),
                token: request.token ?? "",
                owner: owner,
                ends: request.ends,
                dispatcher: dispatcher,
                backend: backend,
                gatewayPort: port
            )
            let response = try await route.handler(call)
            guard case .events(let produce) = response.body else { return response }
            return .events { try await stream(produce, for: request, to: $0) }
        } catch {
            return .failure(error)
        }
    }

    private func owner(of request: GatewayRequest) throws(RPCError) -> AccessIdentity {
        guard let token = request.token, let owner = backend.owner(ofToken: token, inTunnel: request.isInTunnel) else {
            throw RPCError(
                .unauthenticated,
                "a valid bearer token is required; create one with: \(Remedy("access", "grant", "NAME", "--role", "view", "--token"))"
            )
        }
        return owner
    }

    private static func file(at path: String) -> GatewayResponse? {
        let name = path == "/" ? "index.html" : String(path.dropFirst())
        guard let type = mediaTypes[String(name.split(separator: ".").last ?? "")],
            let text = stellar_dashboard_file(name)
        else { return nil }
        return GatewayResponse(body: .text(String(cString: text), type: "\(type); charset=utf-8"))
    }

    private func logIn(_ request: GatewayRequest) async throws -> GatewayResponse {
        guard let code = try request.parameters()["code"], let token = try await backend.startSession(code: code) else {
            throw RPCError(.unauthenticated, "this login link has expired or was already used")
        }
        return .json(JSONNode(object: ["token": token]))
    }

    /// Runs `produce` until it returns, the client disconnects, or the token stops being valid.
    private func stream(
        _ produce: @escaping @Sendable (@escaping GatewayResponse.Send) async throws -> Void,
        for request: GatewayRequest,
        to send: @escaping GatewayResponse.Send
    ) async throws {
        try await withThrowingTaskGroup { group in
            group.addTask { try await produce(send) }
            group.addTask {
                while true {
                    try await Task.sleep(for: Self.pingInterval)
                    _ = try owner(of: request)
                    try await send("ping", JSONNode(object: [:]))
                }
            }
            try await group.next()
            group.cancelAll()
        }
    }
}

import NIOCore
import StellarCore
import StellarNet

/// A client for the parts of Caddy's admin API that the `caddy` command does not cover.
struct CaddyAdmin: Sendable {
    /// The maximum response size. Each upstream takes about 80 bytes.
    private static let maximumBytes = 4 << 20
    private static let limit = Duration.seconds(2)

    var path: String

    struct NoResponse: Error {}

    /// The `@id` of the configuration's `admin` object.
    static let objectID = "admin"

    /// Whether Caddy has loaded a configuration successfully.
    ///
    /// Between a failed first load and its exit, Caddy still has its ports open and returns the rejected configuration from
    /// `/config/`. It indexes `@id` fields only after a successful load.
    func isConfigured() async -> Bool { (try? await get("/id/\(Self.objectID)"))?["listen"] != nil }

    /// The number of requests in flight, by replica.
    func requests() async throws -> [ProxyTarget: Int] {
        guard case .array(let upstreams) = try await get("/reverse_proxy/upstreams").value else { throw NoResponse() }
        var requests: [ProxyTarget: Int] = [:]
        for upstream in upstreams {
            guard let target = upstream["address"]?.scalar.flatMap({ ProxyTarget(dialed: $0) }),
                let number = upstream["num_requests"]?.scalar.flatMap({ Int($0) }), number > 0
            else { continue }
            // Caddy 2.11 lists each upstream twice.
            requests[target] = max(requests[target] ?? 0, number)
        }
        return requests
    }

    private func get(_ resource: String) async throws -> JSONNode {
        // With HTTP/1.0, the response ends when the connection closes. Caddy requires an empty Host header on a Unix
        // socket.
        let response = try await HTTPExchange.response(
            to: "GET \(resource) HTTP/1.0\r\nHost:\r\n\r\n",
            at: SocketAddress(unixDomainSocketPath: path),
            limit: Self.maximumBytes,
            timeout: Self.limit
        )
        guard response.status == 200 else { throw NoResponse() }
        return try JSONReader.read(response.body, maximumSize: Self.maximumBytes)
    }
}

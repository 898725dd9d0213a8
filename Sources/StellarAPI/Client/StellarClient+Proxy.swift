import SwiftProtobuf

extension StellarClient {
    /// `stellar.services.proxy.v1.Proxy`.
    public struct Proxy: Sendable {
        let client: StellarClient

        /// Has the proxy read its configuration again.
        public func reload() async throws {
            try await client.send(StellarMethods.Proxy.reload, ProxyReloadRequest())
        }

        /// Gives all nodes a certificate, or deletes it.
        ///
        /// - Parameters:
        ///   - pem: the chain and the private key; nil deletes the certificate.
        ///   - host: `www.example.org` or `*.example.org`.
        public func setCertificate(_ pem: String?, for host: String) async throws {
            var request = ProxySetCertificateRequest()
            request.host = host
            if let pem { request.pem = pem }
            try await client.send(StellarMethods.Proxy.setCertificate, request)
        }

        /// The hosts with the replicas behind them; the node connects to each.
        public func backends() async throws -> [ProxyBackend] {
            let response: ProxyBackendResponse = try await client.call(
                StellarMethods.Proxy.backends,
                ProxyBackendRequest()
            )
            return response.backends
        }

        /// Caddy's configuration, as JSON.
        public func configuration() async throws -> String {
            let response: ProxyConfigResponse = try await client.call(StellarMethods.Proxy.config, ProxyConfigRequest())
            return response.json
        }

        /// The certificates of hosts with HTTPS.
        public func certificates() async throws -> [ProxyCertificate] {
            let response: ProxyCertificatesResponse = try await client.call(
                StellarMethods.Proxy.certificates,
                ProxyCertificatesRequest()
            )
            return response.certificates
        }

        /// Whether the proxy is running, and the hosts that it serves.
        ///
        /// - Parameter app: if not empty, waits up to five seconds for the proxy to apply this app, and reports only the problems
        ///   that affect it.
        public func status(app: String = "") async throws -> ProxyStatusResponse {
            try await client.call(StellarMethods.Proxy.status, ProxyStatusRequest.with { $0.app = app })
        }

        /// Streams the access log of the contacted node, oldest request first.
        public func logs(_ request: ProxyLogsRequest, _ body: (ProxyLogsResponse) async throws -> Void) async throws {
            try await client.stream(StellarMethods.Proxy.logs, request, body)
        }
    }
}

extension Endpoint {
    /// The proxy settings of an HTTP endpoint. In an app file, this is the endpoint's `config` field.
    public struct HTTP: Sendable, Hashable {
        /// A load balancing policy. The raw values are those used in app files.
        public enum Policy: String, Sendable, Hashable, CaseIterable {
            /// Choose a replica at random.
            case random
            /// Choose the replica with the fewest active requests.
            case leastConnections = "least_conn"
            /// Choose each replica in turn.
            case roundRobin = "round_robin"
            /// Choose by a hash of the client's IP address. A client keeps its replica until the set of replicas
            /// changes.
            case clientHash = "ip_hash"
            /// Choose by a hash of the request URI.
            case pathHash = "uri_hash"
            /// Choose at random, and set a cookie that keeps the client on that replica.
            case cookie
        }

        /// The protocol that the proxy uses to connect to replicas. The raw values are those used in app files.
        public enum Upstream: String, Sendable, Hashable, CaseIterable {
            /// HTTP/1.1 without TLS.
            case http
            /// HTTP over TLS.
            case https
            /// HTTP/2 without TLS, as used by gRPC servers.
            case h2c
        }

        /// The source of an HTTPS endpoint's certificate.
        public enum Certificate: Sendable, Hashable {
            /// Obtain a certificate from a public CA with ACME (RFC 8555). Names in private domains use the internal
            /// CA.
            case automatic
            /// Always use the internal CA. In an app file, this is `"tls": "internal"`.
            case internalCA
            /// Use PEM files on the nodes, given as the absolute paths of the certificate chain and the private key.
            /// This requires the admin role.
            case files(certificate: String, key: String)
        }

        /// A login gate: a service that must approve each request with a 2xx status.
        public struct ForwardAuth: Sendable, Hashable {
            /// The name of a service in the same app.
            public var service: String
            /// The port on which that service accepts plain HTTP.
            public var port: UInt16
            /// The path to request, with an optional query.
            public var path: String
            /// The headers to copy from the service's response to the approved request.
            public var copiedHeaders: [String]

            /// Creates a login gate. ``App/validate()`` checks its values.
            public init(service: String, port: UInt16, path: String, copiedHeaders: [String] = []) {
                self.service = service
                self.port = port
                self.path = path
                self.copiedHeaders = copiedHeaders
            }
        }

        /// The path prefix to serve, up to 256 bytes. `/api` matches `/api` and every path below it. Empty matches all
        /// paths.
        public var path = ""
        /// Whether the proxy removes the ``path`` prefix before it forwards a request.
        public var stripsPath = false
        /// Whether the proxy serves HTTPS.
        public var tls: Bool
        /// The source of the certificate. It is used only if ``tls`` is `true`.
        public var certificate = Certificate.automatic
        /// The load balancing policy.
        public var policy = Policy.random
        /// The protocol that the proxy uses to connect to replicas.
        public var upstream = Upstream.http
        /// Whether the proxy skips verifying the replicas' certificates. Valid only with ``Upstream/https``.
        public var skipsVerification = false
        /// How long to wait for a replica's response headers, from 1 ms to 24 hours. `nil` means no timeout.
        public var timeouts: Duration?
        /// How long the proxy keeps trying replicas for one request, up to 24 hours. `nil` means 5 seconds.
        public var proxyTryDuration: Duration?
        /// How long the proxy avoids a replica after a failure, up to 24 hours. If `nil`, failed replicas are not
        /// avoided.
        public var proxyFailTimeout: Duration?
        /// The maximum size of a request body, such as `10MB`. Empty means no limit.
        public var limits: String
        /// Headers that the proxy sets in requests to the replicas.
        public var proxyUpstreamHeaders: [String: String]
        /// Headers that the proxy sets in responses.
        public var headers: [String: String] = [:]
        /// The bcrypt password hashes for HTTP basic authentication (RFC 7617), by user name. If empty, no
        /// authentication is required.
        public var users: [String: String] = [:]
        /// The client networks that the proxy serves, as at most 256 IPv4 or IPv6 addresses or CIDR ranges. If empty, a
        /// private host name is served only to private networks, and a public one to everyone.
        public var allowedNetworks: [String] = []
        /// The login gate, or `nil` for none.
        public var forwardAuth: ForwardAuth?
        /// The site to redirect all requests to, such as `https://example.com`. The path and query are kept.
        public var redirect: String?
        /// The HTML page to show while no replica is ready, up to 16 KiB. `nil` means the built-in page.
        public var maintenancePage: String?
        /// Whether the proxy compresses responses.
        public var compresses = false
        /// Additional Caddyfile directives that run before a request is forwarded, up to 16 KiB in total. They require
        /// the admin role.
        public var directives: [String] = []

        /// Creates proxy settings. Set the less common properties after initialization.
        public init(
            tls: Bool = false,
            timeouts: Duration? = nil,
            proxyTryDuration: Duration? = nil,
            proxyFailTimeout: Duration? = nil,
            limits: String = "",
            proxyUpstreamHeaders: [String: String] = [:]
        ) {
            self.tls = tls
            self.timeouts = timeouts
            self.proxyTryDuration = proxyTryDuration
            self.proxyFailTimeout = proxyFailTimeout
            self.limits = limits
            self.proxyUpstreamHeaders = proxyUpstreamHeaders
        }
    }
}

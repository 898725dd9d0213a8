/// A named port of a service, published in DNS as an SRV record (RFC 2782).
///
/// The proxy on every node also serves each HTTP endpoint at its ``host``, with the settings in ``http``.
public struct Endpoint: Sendable, Hashable {
    /// An endpoint's protocol. The raw values are those used in app files and SRV records.
    public enum Kind: String, Sendable, Hashable, CaseIterable {
        /// A TCP port.
        case tcp
        /// A UDP port.
        case udp
        /// An HTTP port that the proxy serves.
        case http

        /// The transport protocol: `tcp` or `udp`.
        public var transport: String { self == .udp ? "udp" : "tcp" }
    }

    /// The endpoint's name: a DNS label of up to 62 characters.
    ///
    /// The SRV record is named `_<endpoint>._<protocol>.<app>.<service>.stellar`.
    public var service: String
    /// The protocol that the port uses.
    public var `protocol`: Kind
    /// The host name that the proxy serves. It may start with the wildcard `*.`. Required for HTTP endpoints.
    public var host: String?
    /// The port in the container, 1 to 65535.
    public var port: UInt16
    /// The proxy settings, or `nil` for the defaults. Valid only for HTTP endpoints.
    public var http: HTTP?

    /// Creates an endpoint. ``App/validate()`` checks its values.
    public init(service: String, protocol: Kind = .tcp, host: String? = nil, port: UInt16, http: HTTP? = nil) {
        self.service = service
        self.protocol = `protocol`
        self.host = host
        self.port = port
        self.http = http
    }
}

extension App {
    /// The host names of the app's HTTP endpoints, in lower case.
    package var domains: [String] {
        services.flatMap(\.endpoints).filter { $0.protocol == .http }.compactMap { $0.host?.lowercased() }
    }
}

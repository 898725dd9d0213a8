public import StellarCore

/// The settings of a ``Nameserver``.
public struct NameserverConfiguration: Sendable, Hashable {
    /// The servers that answer queries for names outside the zone.
    public enum Upstreams: Sendable, Hashable {
        /// Nowhere. The response is REFUSED.
        case none
        /// To the servers in `/etc/resolv.conf`, which may change at any time, or to 1.1.1.1 if it lists no other server.
        case host
        /// To these servers, in order of preference. The list must not be empty.
        case servers([DNSUpstream])
    }

    /// The address to listen on. An interface must have it already.
    public var address: IPv4Address
    /// The UDP and TCP port, from 0 to 65535. 0 chooses a free port. Ports below 1024 usually need root.
    public var port: Int
    /// The networks allowed to query, or empty to allow all.
    ///
    /// Set this on a public address, because an open resolver can be abused for amplification attacks (RFC 5358).
    public var clients: [IPv4Subnet]
    /// A domain that the server owns in addition to `stellar`, such as `lab.test`, or empty for none.
    ///
    /// Its names are never forwarded. `NAME.lab.test` gets its own records, or else those of `NAME.stellar`, or else NXDOMAIN.
    public var domain: String
    /// The servers to forward queries to, for names outside the zone.
    public var upstreams: Upstreams
    /// Whether to share the port with an earlier nameserver of the same user, which then gets no more datagrams. This replaces
    /// a nameserver without losing queries.
    package var takesOver = false

    /// Creates settings, which ``Nameserver/start()`` validates.
    public init(
        address: IPv4Address = IPv4Address(127, 0, 0, 1),
        port: Int = 53,
        clients: [IPv4Subnet] = [],
        domain: String = "",
        upstreams: Upstreams = .none
    ) {
        self.address = address
        self.port = port
        self.clients = clients
        self.domain = domain
        self.upstreams = upstreams
    }

    /// Returns the default client networks: the node's subnet and loopback. The subnet also covers the host, whose
    /// queries come from the gateway address.
    package static func clients(of subnet: IPv4Subnet) -> [IPv4Subnet] {
        [subnet] + [IPv4Subnet(containing: IPv4Address(127, 0, 0, 1), prefixLength: 8)].compactMap { $0 }
    }

    func validate() throws(StellarError) {
        func invalid(_ reason: String) -> StellarError { StellarError(.invalidArgument, "nameserver: \(reason)") }
        guard (0...65535).contains(port) else { throw invalid("invalid port \(port): use 0 to 65535") }
        guard DNSName(domain) != nil else { throw invalid("invalid domain \"\(domain)\"") }
        guard upstreams != .servers([]) else { throw invalid("no upstream servers; use .none to disable forwarding") }
    }
}

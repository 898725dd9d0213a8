package import StellarCore

/// The loopback addresses that the proxy dials. They use one range of ports, so each purpose needs an address of its own.
///
/// They cannot be Unix sockets, because SRV records and a URL refer to them. The daemon binds them, so that nobody else can.
///
/// The raw value is the last byte. It must not change, because Caddy keeps running during an upgrade.
package enum ProxyLoopback: UInt8, CaseIterable, Sendable {
    /// Serves the page for host names that belong to no app.
    case unknownHost = 1
    /// Serves the page for host names without a running replica.
    case unavailable = 2
    /// Decides whether a host name may get a certificate.
    case certificatePermission = 3
    /// Refuses connections, which makes the proxy retry.
    case retry = 4
    /// Redirects from HTTP to HTTPS.
    case redirect = 5
    /// Answers when a held request may go on.
    case waitingRoom = 7
    /// Refuses connections, which makes the proxy hold the request.
    case hold = 8

    package var address: IPv4Address { IPv4Address(127, 0, 0, rawValue) }

    package func target(port: UInt16) -> ProxyTarget { ProxyTarget(address: address, port: port) }
}

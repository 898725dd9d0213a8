import Glibc
import StellarCore
import StellarNet

/// Runs the proxy's nameserver as a separate process.
package struct ProxyNamesProcess: Sendable {
    /// The text that the process prints once it has bound its port.
    package static let ready = "ready"

    private let server: ProxyNamesServer

    /// - Parameters:
    ///   - directory: The directory with one file for each host name; see `ProxyTable`.
    ///   - storage: Caddy's storage directory.
    ///   - port: The UDP port to listen on, on 127.0.0.1.
    ///   - pages: The port that serves Caddy's error pages.
    package init(directory: String, storage: String, port: UInt16, pages: UInt16) {
        server = ProxyNamesServer(
            table: ProxyTable(directory: directory),
            storage: storage,
            port: port,
            pages: .init(
                unknown: ProxyTarget(address: IPv4Address(127, 0, 0, 1), port: pages),
                unavailable: ProxyTarget(address: IPv4Address(127, 0, 0, 2), port: pages),
                redirect: ProxyTarget(address: IPv4Address(127, 0, 0, 5), port: pages)
            )
        )
    }

    /// Serves forever. Returns only on failure, with an errno(3) value.
    package func run() -> Int32 {
        server.run { _ = write(STDOUT_FILENO, Self.ready, Self.ready.utf8.count) }
    }
}

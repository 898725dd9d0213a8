import Glibc
import StellarCore
import StellarNet

/// The proxy's nameserver as a process of its own.
package struct ProxyNamesProcess: Sendable {
    /// What it prints when it has its port.
    static let ready = "ready"

    private let server: ProxyNamesServer

    /// - Parameters:
    ///   - directory: has a file for each host; see `ProxyTable`.
    ///   - storage: Caddy's.
    ///   - port: UDP, on 127.0.0.1.
    ///   - pages: the port of Caddy's own pages.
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

    /// Serves for ever; returns the number of an error (errno(3)) if it cannot.
    package func run() -> Int32 {
        server.run { _ = write(STDOUT_FILENO, Self.ready, Self.ready.utf8.count) }
    }
}

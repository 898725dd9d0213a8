import Glibc
import StellarCore
import StellarSystem

/// The proxy's nameserver. It is a stateless, single-threaded process that listens on loopback and outlives the daemon.
package struct ProxyNamesServer: Sendable {
    /// The proxy's queries are a few hundred bytes at most.
    private static let maximumBytes = 1500

    private var nobody: ProxyTarget { ProxyTarget(address: ProxyNames.retryAddress, port: pages.unavailable.port) }

    private let table: ProxyTable
    private let storage: String
    private let port: UInt16
    private let pages: ProxyNames.Pages

    /// - Parameters:
    ///   - storage: Caddy's storage directory, which contains the pending ACME challenges.
    ///   - port: The port to listen on at 127.0.0.1.
    package init(table: ProxyTable, storage: String, port: UInt16, pages: ProxyNames.Pages) {
        (self.table, self.storage, self.port, self.pages) = (table, storage, port, pages)
    }

    /// Takes over the port from any previous server and serves forever.
    ///
    /// - Parameter ready: Called once the port is bound.
    /// - Returns: The `errno` if the port cannot be used.
    package func run(ready: () -> Void) -> Int32 {
        let descriptor = LoopbackSocket.takeOver(port: port)
        guard descriptor >= 0 else { return -descriptor }
        defer { close(descriptor) }
        ready()
        var buffer = [UInt8](repeating: 0, count: Self.maximumBytes)
        while true { answer(descriptor, &buffer) }
    }

    /// Makes requests wait for a new replica after a host name or route loses its last one, as in a restart. The wait ends
    /// a second before the proxy would stop retrying and report the app as not responding.
    private func waiting(for file: String, _ tryDuration: Duration) -> ProxyTarget? {
        guard let age = table.age(of: file), age < tryDuration - .seconds(1) else { return nil }
        return nobody
    }

    /// Returns the target for an ACME challenge. Any Caddy server can answer a challenge in its storage. If another
    /// node placed the order, the file arrives shortly. Files from earlier orders are ignored.
    private func challenge(of host: String, _ token: String) -> ProxyTarget {
        guard ProxyTable.isFileName(host), !token.isEmpty else { return nobody }
        var found = glob_t()
        defer { globfree(&found) }
        guard glob("\(storage)/acme/*/challenge_tokens/\(host).json", GLOB_NOSORT, nil, &found) == 0 else {
            return nobody
        }
        let isKnown = (0..<Int(found.gl_pathc)).contains { index in
            let text = found.gl_pathv[index].flatMap { ProcFile.read(String(cString: $0)) } ?? ""
            // DNS names are case-insensitive.
            return text.lowercased().contains("\"\(token)\"")
        }
        return isKnown ? pages.redirect : nobody
    }

    private func answer(_ descriptor: Int32, _ buffer: inout [UInt8]) {
        // The client's address, which is only passed back to the kernel.
        var client = [UInt8](repeating: 0, count: MemoryLayout<sockaddr_storage>.size)
        var length = socklen_t(client.count)
        let count = client.withUnsafeMutableBytes { address in
            recvfrom(
                descriptor,
                &buffer,
                buffer.count,
                0,
                address.baseAddress?.assumingMemoryBound(to: sockaddr.self),
                &length
            )
        }
        guard count > 0 else { return }
        let response = ProxyNames.respond(
            Array(buffer.prefix(count)),
            pages: pages,
            isSecure: table.isSecure,
            challenge: challenge,
            table: { table.backends($0) },
            waiting: waiting
        )
        guard let response else { return }
        _ = client.withUnsafeBytes { address in
            sendto(
                descriptor,
                response,
                response.count,
                0,
                address.baseAddress?.assumingMemoryBound(to: sockaddr.self),
                length
            )
        }
    }
}

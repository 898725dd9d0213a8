import Glibc
import StellarCore
import StellarSystem

/// The proxy's nameserver, on a loopback address. It is a process of its own, which outlives the daemon: one thread, no state.
package struct ProxyNamesServer: Sendable {
    /// A query of the proxy has some hundred bytes.
    private static let maximumBytes = 1500

    /// Requests wait this long for the next replica of a host that has just lost its last one, as in a restart. The proxy tries a
    /// replica for 5 seconds, and then would say that it does not respond.
    private static let timeout = Duration.seconds(4)
    /// Nothing listens there, so that the proxy tries again.
    private var nobody: ProxyTarget { ProxyTarget(address: IPv4Address(127, 0, 0, 4), port: pages.unavailable.port) }

    private let table: ProxyTable
    private let storage: String
    private let port: UInt16
    private let pages: ProxyNames.Pages

    /// - Parameters:
    ///   - storage: Caddy's, which has the challenges that authorities request.
    ///   - port: on 127.0.0.1.
    package init(table: ProxyTable, storage: String, port: UInt16, pages: ProxyNames.Pages) {
        (self.table, self.storage, self.port, self.pages) = (table, storage, port, pages)
    }

    /// Serves for ever, in the place of an earlier server on the port.
    ///
    /// - Parameter ready: called when it has the port.
    /// - Returns: the number of the error (errno(3)) if the port cannot be used.
    package func run(ready: () -> Void) -> Int32 {
        let descriptor = LoopbackSocket.takeOver(port: port)
        guard descriptor >= 0 else { return -descriptor }
        defer { close(descriptor) }
        ready()
        var buffer = [UInt8](repeating: 0, count: Self.maximumBytes)
        while true { answer(descriptor, &buffer) }
    }

    private func replicas(of host: String) -> [ProxyTarget]? {
        guard let replicas = table.backends(host) else { return nil }
        let isNews = replicas.isEmpty && table.age(of: host).map { $0 < Self.timeout } ?? false
        return isNews ? [nobody] : replicas
    }

    /// Any server of Caddy answers a challenge that is in its storage. Another node may have ordered, and then it comes in a moment.
    /// A file of an earlier order does not count.
    private func challenge(of host: String, _ token: String) -> ProxyTarget {
        guard ProxyTable.isFileName(host), !token.isEmpty else { return nobody }
        var found = glob_t()
        defer { globfree(&found) }
        guard glob("\(storage)/acme/*/challenge_tokens/\(host).json", GLOB_NOSORT, nil, &found) == 0 else {
            return nobody
        }
        let isKnown = (0..<Int(found.gl_pathc)).contains { index in
            let text = found.gl_pathv[index].flatMap { ProcFile.read(String(cString: $0)) } ?? ""
            // Names have no case.
            return text.lowercased().contains("\"\(token)\"")
        }
        return isKnown ? pages.redirect : nobody
    }

    private func answer(_ descriptor: Int32, _ buffer: inout [UInt8]) {
        // An address of a client, which only the kernel reads.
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
            table: replicas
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

import Glibc
package import StellarCore
import StellarSystem

/// The proxy's nameserver. It is stateless, and listens on a Unix socket. It has its own thread, so that containers cannot delay the
/// proxy by flooding their nameserver in the same process.
package struct ProxyNamesServer: Sendable, Hashable, Codable {
    /// The proxy's queries are a few hundred bytes at most.
    private static let maximumBytes = 1500
    /// Caddy's challenge files have a few hundred bytes.
    private static let maximumChallengeBytes = 16 << 10
    /// If a replacement takes longer than this, or the daemon has stopped, visitors get the maintenance page without a wait.
    private static let holdPeriod = Duration.seconds(60)

    private let directory: String
    private let storage: String
    private let socketPath: String
    private let passwordSocketPath: String
    private let user: UInt32
    private let socketStore: SocketStore
    private let pagesPort: UInt16

    /// - Parameters:
    ///   - storage: Caddy's storage directory, which contains the pending ACME challenges.
    ///   - passwordSocketPath: The socket of the ``PasswordGate``, which starts together with this server.
    ///   - user: Caddy's user, who may connect to both sockets.
    ///   - socketStore: The store for the proxy's sockets, which starts together with this server.
    ///   - pagesPort: The port that serves Caddy's error pages.
    package init(
        table: ProxyTable,
        storage: String,
        socketPath: String,
        passwordSocketPath: String,
        user: UInt32,
        socketStore: SocketStore,
        pagesPort: UInt16
    ) {
        directory = table.directory
        self.storage = storage
        self.socketPath = socketPath
        self.passwordSocketPath = passwordSocketPath
        self.user = user
        self.socketStore = socketStore
        self.pagesPort = pagesPort
    }

    private var table: ProxyTable { ProxyTable(directory: directory) }
    private var nobody: ProxyTarget { ProxyLoopback.retry.target(port: pagesPort) }

    private var pages: ProxyNames.Pages {
        ProxyNames.Pages(
            unknown: ProxyLoopback.unknownHost.target(port: pagesPort),
            unavailable: ProxyLoopback.unavailable.target(port: pagesPort),
            redirect: ProxyLoopback.redirect.target(port: pagesPort)
        )
    }

    /// Takes over from any previous server, and serves until the process exits.
    ///
    /// - Throws: `StellarError` if a Unix socket cannot be created.
    package func start() throws(StellarError) {
        try socketStore.start()
        try PasswordGate.start(at: passwordSocketPath, owner: user)
        // Go's resolver opens a connection for each query, and sends no length prefix on a Unix socket.
        PacketSocket.serve(try PacketSocket.listen(at: socketPath, owner: user)) { answer(on: $0) }
    }

    private func backends(in file: String) -> [ProxyTarget]? {
        let backends = table.backends(file)
        return backends == [ProxyNames.hold] && table.age(of: file) ?? .zero > Self.holdPeriod ? [] : backends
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
        let isKnown = DirectoryOwner.access(storage) { storage -> Bool? in
            var found = glob_t()
            defer { globfree(&found) }
            guard glob("\(storage)/acme/*/challenge_tokens/\(host).json", GLOB_NOSORT, nil, &found) == 0 else {
                return false
            }
            return (0..<Int(found.gl_pathc)).contains { index in
                let bytes = found.gl_pathv[index].flatMap {
                    try? Disk.tail(String(cString: $0), bytes: Self.maximumChallengeBytes)
                }
                // DNS names are case-insensitive.
                return String(decoding: bytes ?? [], as: UTF8.self).lowercased().contains("\"\(token)\"")
            }
        }
        return isKnown == true ? pages.redirect : nobody
    }

    private func answer(on descriptor: Int32) {
        var buffer = [UInt8](repeating: 0, count: Self.maximumBytes)
        let count = recv(descriptor, &buffer, buffer.count, 0)
        guard count > 0 else { return }
        let response = ProxyNames.respond(
            Array(buffer.prefix(count)),
            pages: pages,
            isSecure: table.isSecure,
            challenge: challenge,
            table: backends,
            waiting: waiting,
            otherVersions: table.otherVersions
        )
        guard let response else { return }
        _ = send(descriptor, response, response.count, Int32(MSG_NOSIGNAL))
    }
}

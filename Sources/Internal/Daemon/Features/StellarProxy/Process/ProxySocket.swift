import StellarNet

/// An address that the daemon binds for the proxy.
enum ProxySocket: Sendable, Hashable {
    /// A public TCP port, on all addresses.
    case tcp(Int)
    /// The public port of HTTP/3, on all addresses.
    case udp(Int)
    /// One of Caddy's internal servers.
    case loopback(ProxyTarget)
    /// An address that Caddy dials in order to be refused. A process that listened there would get the visitors' requests.
    case refusing(ProxyTarget)

    /// The address in Caddy's syntax. It also names the socket in the `SocketStore`, so it must stay the same between releases.
    var name: String {
        switch self {
        case .tcp(let port): ":\(port)"
        case .udp(let port): "udp/:\(port)"
        case .loopback(let target), .refusing(let target): target.description
        }
    }

    var isDatagram: Bool { if case .udp = self { true } else { false } }

    var listens: Bool {
        switch self {
        case .tcp, .loopback: true
        case .udp, .refusing: false
        }
    }
}

extension CaddyConfiguration {
    /// Descriptors 3 and 4 are the directories of ``CaddyUser``.
    private static let firstDescriptor: Int32 = 5

    /// The sockets that Caddy inherits, with their descriptor numbers. Empty if Caddy binds its own.
    var inheritedSockets: [(number: Int32, socket: ProxySocket)] {
        guard version.inheritsSockets else { return [] }
        let servers: [ProxyLoopback] = [.unknownHost, .unavailable, .certificatePermission, .redirect, .waitingRoom]
        var sockets: [ProxySocket] = [.tcp(httpPort), .tcp(httpsPort), .udp(httpsPort)]
        sockets += servers.map { .loopback($0.target(port: pagesPort)) }
        return zip(Self.firstDescriptor..., sockets).map { ($0, $1) }
    }

    /// All sockets that the daemon holds.
    var sockets: [ProxySocket] {
        let refusing = [ProxyLoopback.retry, .hold].map { ProxySocket.refusing($0.target(port: pagesPort)) }
        return refusing + inheritedSockets.map(\.socket)
    }

    /// The entry for a socket in a server's `listen` list.
    func listenAddress(of socket: ProxySocket) -> String {
        guard let number = inheritedSockets.first(where: { $0.socket == socket })?.number else { return socket.name }
        return "\(socket.isDatagram ? "fdgram" : "fd")/\(number)"
    }
}

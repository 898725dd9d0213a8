import Glibc
import NIOCore
import StellarCore
import StellarNet
import Synchronization

/// Holds the proxy's sockets for as long as an app uses the proxy.
///
/// Caddy would bind them with `SO_REUSEPORT`, which lets a container on the host network share them. These sockets are exclusive.
/// They also stay open while Caddy restarts, so new connections wait in the kernel's queue.
final class ProxySockets: Sendable {
    struct BindFailure: Error {
        var socket: ProxySocket
        var number: Int32
    }

    private struct State {
        var held: [ProxySocket: Int32] = [:]
        var wanted: [ProxySocket] = []
        /// The store's generation when it last got ``held``; nil if the store is out of date.
        var storedIn: Duration?
    }

    private let store: SocketStore
    private let state = Mutex(State())

    init(store: SocketStore) { self.store = store }

    /// Holds exactly these sockets, and returns their descriptors. Missing ones come from the previous daemon, or are bound.
    ///
    /// - Throws: ``BindFailure``. The sockets before the one that failed are still held.
    @discardableResult
    func hold(_ wanted: [ProxySocket]) throws -> [ProxySocket: Int32] {
        try state.withLock { state in
            if state.wanted != wanted { state.storedIn = nil }
            state.wanted = wanted
            for (socket, descriptor) in state.held where !wanted.contains(socket) {
                // An exiting Caddy has a copy, which would keep the port open.
                Self.stopListening(descriptor)
                close(descriptor)
                state.held[socket] = nil
            }
            synchronize(&state)
            defer { synchronize(&state) }
            for socket in wanted where state.held[socket] == nil {
                state.held[socket] = try Self.bind(socket)
                state.storedIn = nil
            }
            return state.held
        }
    }

    func release() { _ = try? hold([]) }

    /// Undoes the options with which a compromised Caddy could have shared or blocked the ports.
    func resetOptions() {
        state.withLock { state in
            for (socket, descriptor) in state.held {
                for option in [SO_REUSEPORT, SO_DETACH_FILTER] { Self.set(option, to: false, on: descriptor) }
                if socket.isDatagram { Self.set(SO_REUSEADDR, to: false, on: descriptor) }
            }
        }
    }

    /// Sets whether new connections are queued or refused. The ports stay bound either way.
    func setListening(_ isListening: Bool) {
        state.withLock { state in
            for (socket, descriptor) in state.held where socket.listens {
                // With this option, others can bind the port of a socket that does not listen.
                Self.set(SO_REUSEADDR, to: isListening, on: descriptor)
                if isListening { listen(descriptor, .max) } else { Self.stopListening(descriptor) }
            }
        }
    }

    /// Does nothing unless the socket listens. Linux would remember that shutdown, although it fails with `ENOTCONN`, and
    /// every connection accepted later would start half closed.
    private static func stopListening(_ descriptor: Int32) {
        var listens: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size)
        if listens != 0 { shutdown(descriptor, Int32(SHUT_RD)) }
    }

    private func synchronize(_ state: inout State) {
        guard let generation = store.generation, generation != state.storedIn else { return }
        let isStored = store.exchange { stored in
            var unused = stored
            for socket in state.wanted where state.held[socket] == nil {
                state.held[socket] = unused.removeValue(forKey: socket.name)
            }
            for descriptor in unused.values { close(descriptor) }
            return Dictionary(uniqueKeysWithValues: state.held.map { ($0.key.name, $0.value) })
        }
        if isStored { state.storedIn = generation }
    }

    private static func bind(_ socket: ProxySocket) throws -> Int32 {
        switch socket {
        case .loopback(let target), .refusing(let target):
            return try bind(socket, to: SocketAddress(ipAddress: "\(target.address)", port: Int(target.port)))
        case .tcp(let port), .udp(let port):
            do {
                return try bind(socket, to: SocketAddress(ipAddress: "::", port: port))
            } catch let failure as BindFailure where failure.number == EAFNOSUPPORT {
                return try bind(socket, to: SocketAddress(ipAddress: "0.0.0.0", port: port))
            }
        }
    }

    private static func bind(_ socket: ProxySocket, to address: SocketAddress) throws -> Int32 {
        let type = socket.isDatagram ? SOCK_DGRAM : SOCK_STREAM
        let flags = SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
        let descriptor = Glibc.socket(address.protocol.rawValue, Int32(type.rawValue | flags), 0)
        guard descriptor >= 0 else { throw BindFailure(socket: socket, number: errno) }
        if address.protocol == .inet6 { set(IPV6_V6ONLY, level: Int32(IPPROTO_IPV6), to: false, on: descriptor) }
        // A listener must ignore an earlier listener's connections. For other sockets, the option would share the port.
        set(SO_REUSEADDR, to: socket.listens, on: descriptor)
        // The kernel limits the backlog to `net.core.somaxconn`.
        guard address.withSockAddr({ Glibc.bind(descriptor, $0, socklen_t($1)) }) == 0,
            !socket.listens || listen(descriptor, .max) == 0
        else {
            defer { close(descriptor) }
            throw BindFailure(socket: socket, number: errno)
        }
        return descriptor
    }

    private static func set(_ option: Int32, level: Int32 = SOL_SOCKET, to isOn: Bool, on descriptor: Int32) {
        var value: Int32 = isOn ? 1 : 0
        setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}

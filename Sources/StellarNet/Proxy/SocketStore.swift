import CStellarLinux
import Glibc
import StellarCore
import Synchronization

/// Keeps open sockets for the next daemon, like systemd's file descriptor store. The nameserver process is the server.
///
/// On each connection, the server sends its sockets, and the client answers with those that the server should keep instead.
/// Only root can connect.
package struct SocketStore: Sendable, Hashable, Codable {
    /// Descriptors by name. A name has no line breaks.
    package typealias Sockets = [String: Int32]

    /// Room for the maximum number of descriptors with names of 100 bytes.
    private static let maximumBytes = 4096

    private let path: String

    package init(path: String) { self.path = path }

    /// A value that changes when a new server starts; nil if none has started.
    package var generation: Duration? {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        return .seconds(status.st_ctim.tv_sec) + .nanoseconds(status.st_ctim.tv_nsec)
    }

    /// Replaces the stored sockets, and returns whether the server has confirmed that.
    ///
    /// - Parameter replace: Takes ownership of copies of the stored sockets, and returns the sockets to store.
    package func exchange(_ replace: (Sockets) -> Sockets) -> Bool {
        guard let connection = PacketSocket.connect(to: path) else { return false }
        defer { close(connection) }
        guard let stored = Self.receive(from: connection), Self.send(replace(stored), to: connection) else {
            return false
        }
        var byte: UInt8 = 0
        return read(connection, &byte, 1) == 0
    }

    /// Takes over the sockets of any previous server, and serves until the process exits.
    func start() throws(StellarError) {
        let previous = PacketSocket.connect(to: path)
        defer { if let previous { close(previous) } }
        let listener = try PacketSocket.listen(at: path, owner: geteuid())
        let stored = Mutex<Sockets>(previous.flatMap(Self.receive) ?? [:])
        if let previous { _ = Self.send([:], to: previous) }
        PacketSocket.serve(listener) { connection in
            stored.withLock { sockets in
                guard Self.send(sockets, to: connection), let new = Self.receive(from: connection) else { return }
                for descriptor in sockets.values { close(descriptor) }
                sockets = new
            }
        }
    }

    private static func send(_ sockets: Sockets, to connection: Int32) -> Bool {
        // An empty message would look like the end of the connection.
        let names = Array((sockets.keys.joined(separator: "\n") + "\n").utf8)
        return CStellar_send_descriptors(connection, names, names.count, Array(sockets.values), sockets.count) == 0
    }

    private static func receive(from connection: Int32) -> Sockets? {
        var bytes = [UInt8](repeating: 0, count: maximumBytes)
        var descriptors = [Int32](repeating: -1, count: Int(CSTELLAR_MAX_DESCRIPTORS))
        var count = 0
        let length = CStellar_receive_descriptors(connection, &bytes, maximumBytes, &descriptors, &count)
        guard length > 0 else { return nil }
        let names = String(decoding: bytes.prefix(Int(length)), as: UTF8.self).split(separator: "\n").map(String.init)
        return Sockets(zip(names, descriptors.prefix(count))) { first, _ in first }
    }
}

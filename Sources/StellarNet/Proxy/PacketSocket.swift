import Glibc
import NIOCore
import NIOPosix
import StellarCore
import StellarSystem

/// Blocking Unix sockets that keep message boundaries (`SOCK_SEQPACKET` in unix(7)), for short exchanges between our processes.
enum PacketSocket {
    /// Limits how long a process that hangs can delay the other end.
    private static let timeoutSeconds = 1

    /// Listens at a path to which only `owner` and root can connect. An earlier listener is replaced atomically.
    static func listen(
        at path: String,
        owner: uid_t,
        type: __socket_type = SOCK_SEQPACKET
    ) throws(StellarError) -> Int32 {
        let staged = "\(path).new"
        unlink(staged)
        guard let address = try? SocketAddress(unixDomainSocketPath: staged) else {
            throw Disk.failure("listen on", path, ENAMETOOLONG)
        }
        let listener = open(type)
        guard address.withSockAddr({ bind(listener, $0, socklen_t($1)) }) == 0, chmod(staged, 0o600) == 0,
            chown(staged, owner, .max) == 0, Glibc.listen(listener, SOMAXCONN) == 0, rename(staged, path) == 0
        else {
            defer { close(listener) }
            throw Disk.failure("listen on", path)
        }
        return listener
    }

    /// Returns a connection, which the caller must close, or nil if nothing listens at the path.
    static func connect(to path: String) -> Int32? {
        guard let address = try? SocketAddress(unixDomainSocketPath: path) else { return nil }
        let connection = open()
        setTimeouts(on: connection)
        if address.withSockAddr({ Glibc.connect(connection, $0, socklen_t($1)) }) == 0 { return connection }
        close(connection)
        return nil
    }

    /// Handles one connection at a time on a new thread, until the process exits.
    static func serve(_ listener: Int32, with handler: @escaping @Sendable (_ connection: Int32) -> Void) {
        NIOThreadPool.repeatOnNewThread {
            let connection = accept(listener, nil, nil)
            guard connection >= 0 else {
                // The host may be out of descriptors or memory for a while.
                usleep(10_000)
                return
            }
            defer { close(connection) }
            setTimeouts(on: connection)
            handler(connection)
        }
    }

    private static func open(_ type: __socket_type = SOCK_SEQPACKET) -> Int32 {
        socket(AF_UNIX, Int32(type.rawValue | SOCK_CLOEXEC.rawValue), 0)
    }

    private static func setTimeouts(on connection: Int32) {
        var limit = timeval(tv_sec: timeoutSeconds, tv_usec: 0)
        for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
            setsockopt(connection, SOL_SOCKET, option, &limit, socklen_t(MemoryLayout<timeval>.size))
        }
    }
}

extension NIOThreadPool {
    /// Repeats a blocking call until the process exits.
    static func repeatOnNewThread(_ body: @escaping @Sendable () -> Void) {
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        thread.submit { _ in withExtendedLifetime(thread) { while true { body() } } }
    }
}

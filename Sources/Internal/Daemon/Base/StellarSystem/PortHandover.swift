import CStellarLinux
import Glibc
import Synchronization

/// Lets a new process take over a server's UDP port without losing a datagram.
///
/// With `SO_REUSEPORT` (socket(7)), any process of the same user can take a port, including root in a container on the host
/// network. So a server sets the option only while it binds, and after it has been told that its successor is starting.
package enum PortHandover {
    /// The signal that announces a successor. Its default action is to do nothing.
    package static let signal = SIGURG

    // A signal handler may neither lock nor allocate.
    private static let serverSocket = Atomic<Int32>(-1)

    /// Binds a socket, and directs all new datagrams to it. The previous server can still answer those in its queue.
    ///
    /// - Parameter bind: Binds the socket, and returns whether that succeeded.
    package static func takeOver(_ descriptor: Int32, bind: () -> Bool) -> Bool {
        setShared(true, on: descriptor)
        guard bind() else { return false }
        // If the kernel refuses, both sockets get datagrams.
        _ = CStellar_prefer_second_socket(descriptor)
        setShared(false, on: descriptor)
        serverSocket.store(descriptor, ordering: .relaxed)
        Glibc.signal(signal) { _ in PortHandover.share() }
        return true
    }

    private static func share() { setShared(true, on: serverSocket.load(ordering: .relaxed)) }

    private static func setShared(_ isShared: Bool, on descriptor: Int32) {
        var value: Int32 = isShared ? 1 : 0
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEPORT, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}

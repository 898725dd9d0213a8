import CStellarLinux
import Glibc
import NIOCore
import StellarCore
import Synchronization

/// A UDP socket that takes and sends many datagrams with one system call. One thread serves it; any thread may send.
final class DatagramSocket: Sendable {
    /// Room in the socket for some thousand queries that come at once; the kernel's default holds a few hundred.
    private static let receiveBufferBytes: Int32 = 1 << 20
    /// The longest datagram taken; a longer one arrives cut. A question has at most 271 bytes, and its OPT record a few dozen.
    private static let maximumBytes = 2048
    /// How often a busy socket is read before its thread sleeps, some microseconds in all. To wake it costs the sender more than the
    /// query itself.
    private static let polls = 20

    struct Peer: Sendable {
        var address: IPv4Address
        var port: UInt16
    }

    let port: Int
    /// nil once it is shut down: the number may then belong to another file.
    private let open: Mutex<Int32?>
    private let descriptor: Int32

    /// Binds a socket, which ``serve(_:then:)`` closes.
    ///
    /// - Parameters:
    ///   - port: 0 takes a free one.
    ///   - takesOver: See ``NameserverConfiguration/takesOver``.
    /// - Throws: `IOError`.
    init(_ address: IPv4Address, port: Int, takesOver: Bool = false) throws {
        let place = try SocketAddress(ipAddress: "\(address)", port: port)
        let descriptor = socket(AF_INET, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        var isShared: Int32 = takesOver ? 1 : 0
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEPORT, &isShared, socklen_t(MemoryLayout<Int32>.size))
        var (bound, length) = (
            place.withSockAddr { pointer, _ in pointer.pointee }, socklen_t(MemoryLayout<sockaddr>.size)
        )
        guard place.withSockAddr({ bind(descriptor, $0, socklen_t($1)) }) == 0,
            getsockname(descriptor, &bound, &length) == 0
        else {
            defer { close(descriptor) }
            throw IOError(errnoCode: errno, reason: "bind")
        }
        // If the kernel refuses, both sockets get datagrams.
        if takesOver { _ = CStellar_prefer_second_socket(descriptor) }
        var room = Self.receiveBufferBytes
        setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &room, socklen_t(MemoryLayout<Int32>.size))
        // The port follows the two bytes of the family (`sockaddr_in`, ip(7)).
        self.port = withUnsafeBytes(of: bound) { Int($0[2]) << 8 | Int($0[3]) }
        self.descriptor = descriptor
        open = Mutex(descriptor)
    }

    /// Blocks until ``shutDown()``.
    ///
    /// - Parameters:
    ///   - respond: returns what the sender of a datagram gets back at once, if anything.
    ///   - then: runs when the responses to all datagrams that came together are sent.
    func serve(_ respond: ([UInt8], Peer, ContinuousClock.Instant) -> [UInt8]?, then: () -> Void) {
        let memory = UnsafeMutablePointer<UInt8>.allocate(capacity: Int(CSTELLAR_DATAGRAMS) * Self.maximumBytes)
        defer {
            memory.deallocate()
            close(descriptor)
        }
        var batch = (0..<Int(CSTELLAR_DATAGRAMS)).map {
            CStellar_datagram(address: 0, port: 0, count: 0, bytes: memory + $0 * Self.maximumBytes)
        }
        var polls = 0
        while open.withLock({ $0 != nil }) {
            let count = CStellar_receive_datagrams(descriptor, &batch, Self.maximumBytes, polls == 0 ? 1 : 0)
            guard count > 0 else {
                polls = max(polls - 1, 0)
                sched_yield()
                continue
            }
            // A resolver sends two queries at once; more are a sign of load.
            if count > 2 || polls > 0 { polls = Self.polls }
            let now = ContinuousClock.now
            for index in 0..<Int(count) {
                let datagram = batch[index]
                let peer = Peer(address: IPv4Address(rawValue: datagram.address), port: datagram.port)
                let bytes = Array(UnsafeBufferPointer(start: datagram.bytes, count: datagram.count))
                // The response takes the place of the query.
                batch[index].count = 0
                guard let response = respond(bytes, peer, now) else { continue }
                guard response.count <= Self.maximumBytes else {
                    send(response, to: peer)
                    continue
                }
                datagram.bytes.update(from: response, count: response.count)
                batch[index].count = response.count
            }
            CStellar_send_datagrams(descriptor, batch, count)
            then()
        }
    }

    /// Where the kernel takes no more, the datagram is dropped, as the network may drop one: memory stays bounded.
    func send(_ bytes: [UInt8], to peer: Peer) {
        open.withLock { descriptor in
            guard let descriptor else { return }
            var bytes = bytes
            bytes.withUnsafeMutableBufferPointer { bytes in
                var datagram = CStellar_datagram(
                    address: peer.address.rawValue,
                    port: peer.port,
                    count: bytes.count,
                    bytes: bytes.baseAddress
                )
                CStellar_send_datagrams(descriptor, &datagram, 1)
            }
        }
    }

    /// Ends ``serve(_:then:)``. Linux wakes a waiting reader also of a socket that is not connected.
    func shutDown() {
        open.withLock { if let descriptor = $0.take() { shutdown(descriptor, Int32(SHUT_RD)) } }
    }
}

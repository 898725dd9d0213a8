import CStellarLinux
import Glibc
import NIOCore
import StellarCore
import StellarSystem
import Synchronization

/// A UDP socket that receives and sends datagrams in batches. One thread receives, and any thread may send.
final class DatagramSocket: Sendable {
    /// Holds a burst of a few thousand queries. The kernel's default holds a few hundred.
    private static let receiveBufferBytes: Int32 = 1 << 20
    /// Longer datagrams are truncated. A question has at most 271 bytes, and its OPT record a few dozen.
    private static let maximumBytes = 2048
    /// How many times to poll a busy socket before sleeping, a few microseconds in total. Waking the thread costs the
    /// sender more than the query does.
    private static let polls = 20

    struct Peer: Sendable {
        var address: IPv4Address
        var port: UInt16
    }

    let port: Int
    /// The descriptor, or nil after shutdown, when the number may have been reused.
    private let open: Mutex<Int32?>
    private let descriptor: Int32

    /// Binds a socket, which ``serve(_:then:)`` closes.
    ///
    /// - Parameters:
    ///   - port: The port, or 0 for any free port.
    ///   - takesOver: See ``NameserverConfiguration/takesOver``.
    /// - Throws: `IOError`.
    init(_ address: IPv4Address, port: Int, takesOver: Bool = false) throws {
        let place = try SocketAddress(ipAddress: "\(address)", port: port)
        let descriptor = socket(AF_INET, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        func bindSocket() -> Bool { place.withSockAddr { bind(descriptor, $0, socklen_t($1)) } == 0 }
        var (bound, length) = (
            place.withSockAddr { pointer, _ in pointer.pointee }, socklen_t(MemoryLayout<sockaddr>.size)
        )
        guard takesOver ? PortHandover.takeOver(descriptor, bind: bindSocket) : bindSocket(),
            getsockname(descriptor, &bound, &length) == 0
        else {
            defer { close(descriptor) }
            throw IOError(errnoCode: errno, reason: "bind")
        }
        var room = Self.receiveBufferBytes
        setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &room, socklen_t(MemoryLayout<Int32>.size))
        // The port follows the two bytes of the family (`sockaddr_in`, ip(7)).
        self.port = withUnsafeBytes(of: bound) { Int($0[2]) << 8 | Int($0[3]) }
        self.descriptor = descriptor
        open = Mutex(descriptor)
    }

    /// Receives and answers datagrams. Blocks until ``shutDown()``.
    ///
    /// - Parameters:
    ///   - respond: Returns the immediate response to a datagram, if any.
    ///   - then: Runs after the responses to each batch have been sent.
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
                // The response reuses the query's slot in the batch.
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

    /// Sends a datagram. Drops it if the socket buffer is full, which keeps memory bounded.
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

    /// Stops ``serve(_:then:)``. On Linux, `shutdown` wakes a blocked reader even on an unconnected socket.
    func shutDown() {
        open.withLock { if let descriptor = $0.take() { shutdown(descriptor, Int32(SHUT_RD)) } }
    }
}

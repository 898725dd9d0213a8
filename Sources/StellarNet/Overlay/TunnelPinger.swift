import Glibc
package import StellarCore

/// Exchanges ICMP echo messages (RFC 792) with other nodes. Their kernels answer, so restarting a daemon changes no path.
package final class TunnelPinger: Sendable {
    /// A received echo request or reply.
    package struct Echo: Sendable, Hashable {
        package var source: IPv4Address
        package var isReply: Bool
        /// The size of the IP packet.
        package var bytes: UInt32

        /// Returns nil unless the IPv4 packet (RFC 791) is an echo message.
        init?(packet: [UInt8]) {
            let headerBytes = Int((packet.first ?? 0) & 0xf) * 4
            guard headerBytes >= 20, packet.count > headerBytes, [0, 8].contains(packet[headerBytes]),
                let source = IPv4Address(octets: packet[12..<16])
            else { return nil }
            (self.source, isReply) = (source, packet[headerBytes] == 0)
            bytes = UInt32(clamping: packet.count)
        }
    }

    /// Type 8, code 0, the checksum, and zero for the identifier and sequence number.
    private static let request: [UInt8] = [8, 0, 0xf7, 0xff, 0, 0, 0, 0]

    /// The size of a ping without data: the IP and ICMP headers.
    package static let emptyBytes: UInt32 = 28

    private let socket: Int32
    package let echoes: AsyncStream<Echo>

    /// Opens a raw socket (raw(7)) that sends from a local address, and receives only packets for that address.
    package init(address: IPv4Address) throws {
        let type = SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
        let socket = Glibc.socket(AF_INET, Int32(type), Int32(IPPROTO_ICMP))
        guard socket >= 0, Self.withSocketAddress(address, { bind(socket, $0, $1) }) == 0 else {
            defer { close(socket) }
            throw SystemCallError(errno, "open an ICMP socket on \(address)")
        }
        // Never fragment a request, and ignore the MTU of its route (ip(7)).
        var discovery = IP_PMTUDISC_PROBE
        setsockopt(socket, Int32(IPPROTO_IP), IP_MTU_DISCOVER, &discovery, socklen_t(MemoryLayout<Int32>.size))
        self.socket = socket
        let reader = fcntl(socket, F_DUPFD_CLOEXEC, 0)
        echoes = DatagramStream.read([reader], buffering: 2 * IPv4Subnet.maximumNodes) { Echo(packet: $0) }
    }

    deinit { close(socket) }

    /// Sends an echo request. An error counts as a lost packet.
    ///
    /// - Parameter bytes: The size of the IP packet.
    package func ping(_ address: IPv4Address, bytes: UInt32 = emptyBytes) {
        // Zeros do not change the checksum.
        let request = Self.request + [UInt8](repeating: 0, count: max(Int(bytes) - Int(Self.emptyBytes), 0))
        _ = Self.withSocketAddress(address) { sendto(socket, request, request.count, 0, $0, $1) }
    }

    private static func withSocketAddress<Result>(
        _ address: IPv4Address,
        _ body: (UnsafePointer<sockaddr>, socklen_t) -> Result
    ) -> Result {
        // The layout of `sockaddr_in` (ip(7)).
        let fields = (sa_family_t(AF_INET), UInt16(0), address.rawValue.bigEndian, UInt64(0))
        return withUnsafePointer(to: fields) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                body($0, socklen_t(MemoryLayout<sockaddr>.size))
            }
        }
    }
}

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

        /// Returns nil unless the IPv4 packet (RFC 791) is an echo request, or a reply that repeats `token`.
        init?(packet: [UInt8], token: [UInt8]) {
            let headerBytes = Int((packet.first ?? 0) & 0xf) * 4
            guard headerBytes >= 20, packet.count > headerBytes, [0, 8].contains(packet[headerBytes]),
                let source = IPv4Address(octets: packet[12..<16])
            else { return nil }
            (self.source, isReply) = (source, packet[headerBytes] == 0)
            bytes = UInt32(clamping: packet.count)
            guard !isReply || packet.dropFirst(headerBytes + 4).starts(with: token) else { return nil }
        }
    }

    /// Type 8, code 0, the checksum (RFC 1071), and the four bytes of `token` as the identifier and sequence number.
    static func request(token: [UInt8]) -> [UInt8] {
        let high = 8 + Int(token[0]) + Int(token[2])
        let low = Int(token[1]) + Int(token[3])
        let checksum = 0xffff - (high * 256 + low) % 0xffff
        return [8, 0, UInt8(checksum / 256), UInt8(checksum % 256)] + token
    }

    /// The size of a ping without data: the IP and ICMP headers.
    package static let emptyBytes: UInt32 = 28

    private let socket: Int32
    private let header: [UInt8]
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
        // Keeps a host that does not see the requests from forging replies.
        var random = SystemRandomNumberGenerator()
        let token = (0..<4).map { _ in UInt8.random(in: .min ... .max, using: &random) }
        header = Self.request(token: token)
        let reader = fcntl(socket, F_DUPFD_CLOEXEC, 0)
        echoes = DatagramStream.read([reader], buffering: 2 * IPv4Subnet.maximumNodes) {
            Echo(packet: $0, token: token)
        }
    }

    deinit { close(socket) }

    /// Sends an echo request. An error counts as a lost packet.
    ///
    /// - Parameter bytes: The size of the IP packet.
    package func ping(_ address: IPv4Address, bytes: UInt32 = emptyBytes) {
        // Zeros do not change the checksum.
        let request = header + [UInt8](repeating: 0, count: max(Int(bytes) - Int(Self.emptyBytes), 0))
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

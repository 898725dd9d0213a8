import CStellarLinux
import Glibc
import StellarCore

/// Lists and closes TCP connections of the host's processes, like `ss --kill` (sock_diag(7), linux/inet_diag.h).
enum HostConnections {
    struct Connection: Sendable {
        var family: Int32
        /// A `struct inet_diag_sockid`.
        var id: [UInt8]
        var localPort: Int
        var peer: ProxyClient
        /// The time since data last arrived.
        var silence = Duration.zero
        /// How many more bytes were received than sent.
        var unansweredBytes = 0
    }

    /// `SOCK_DESTROY` in linux/sock_diag.h.
    private static let destroy = 21
    /// The size of `struct inet_diag_sockid`.
    private static let socketIDBytes = 48
    /// A bit for each TCP state in which a peer can keep a connection, including the half-closed ones (linux/net/tcp_states.h).
    /// `TCP_SYN_RECV` is left out, because its address can be forged.
    private static let openStates: UInt32 = 0b1011_0011_0110
    /// The size of `struct inet_diag_msg`.
    private static let headerBytes = 72

    /// Closes all connections to these subnets. Pending reads and writes fail with `ECONNABORTED`. Blocks.
    ///
    /// - Throws: `EOPNOTSUPP` if the kernel was built without `CONFIG_INET_DIAG_DESTROY`.
    static func close(to subnets: [IPv4Subnet]) throws {
        try close(
            list(families: [AF_INET]).filter { connection in
                connection.peer.ipv4.map { peer in subnets.contains { $0.contains(peer) } } ?? false
            }
        )
    }

    /// Lists the open connections of sockets with these address families. Blocks.
    static func list(families: [Int32]) throws -> [Connection] {
        var session = NetlinkSession(try KernelNetlinkSocket(protocol: Int32(NETLINK_SOCK_DIAG)))
        return try families.flatMap { family in
            let list = request(
                type: Int(SOCK_DIAG_BY_FAMILY),
                family: family,
                socketID: repeatElement(0, count: socketIDBytes)
            )
            return try session.dump(list, "list TCP connections").compactMap { socket(in: $0.payload) }
        }
    }

    /// Closes these connections, like ``close(to:)``.
    static func close(_ connections: [Connection]) throws {
        var session = NetlinkSession(try KernelNetlinkSocket(protocol: Int32(NETLINK_SOCK_DIAG)))
        for connection in connections {
            let message = request(type: destroy, family: connection.family, socketID: connection.id)
            try session.execute(message, "close a TCP connection", ignoring: ENOENT, ESTALE)
        }
    }

    /// Reads a `struct inet_diag_msg`.
    static func socket(in payload: ArraySlice<UInt8>) -> Connection? {
        let id = Array(payload.dropFirst(4).prefix(socketIDBytes))
        guard id.count == socketIDBytes, let family = payload.first.map({ Int32($0) }) else { return nil }
        // The remote address follows the two ports and the 16-byte local address.
        let peer = ProxyClient(octets: id.dropFirst(20).prefix(family == AF_INET ? 4 : 16))
        var connection = Connection(family: family, id: id, localPort: Int(id[0]) << 8 | Int(id[1]), peer: peer)
        // A socket that only waits for its timeout has no INET_DIAG_INFO, and costs next to nothing.
        guard let info = try? NetlinkParser.attributes(in: payload.dropFirst(headerBytes))[2] else { return nil }
        // The offsets of tcpi_last_data_recv, tcpi_bytes_acked and tcpi_bytes_received in struct tcp_info (linux/tcp.h).
        connection.silence = .milliseconds(NetlinkParser.number(info.dropFirst(52).prefix(4), as: UInt32.self) ?? 0)
        let sent = NetlinkParser.number(info.dropFirst(120).prefix(8), as: UInt64.self) ?? 0
        let received = NetlinkParser.number(info.dropFirst(128).prefix(8), as: UInt64.self) ?? 0
        connection.unansweredBytes = Int(clamping: received - min(sent, received))
        return connection
    }

    /// Builds a `struct inet_diag_req_v2`.
    private static func request(type: Int, family: Int32, socketID: some Sequence<UInt8>) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: type)
        message.append(UInt8(family))
        message.append(UInt8(IPPROTO_TCP))
        message.append(UInt8(0b10))  // INET_DIAG_INFO
        message.append(UInt8(0))  // padding
        message.append(openStates)
        for byte in socketID { message.append(byte) }
        return message
    }
}

import CStellarLinux
import Glibc

/// Looks up the user who owns the other end of a local TCP connection (sock_diag(7), linux/inet_diag.h).
package enum SocketOwner {
    /// Returns the ID of the user who created the socket at `local` that is connected to `remote`.
    ///
    /// - Parameters:
    ///   - local: The client's end, such as `10.0.1.33:41200`.
    ///   - remote: The server's end.
    /// - Returns: Nil if this network namespace has no such socket, as for a client on another host or in a container.
    /// - Throws: An error if the netlink request fails.
    package static func user(of local: String, connectedTo remote: String) throws -> UInt32? {
        guard let ends = SocketEnds(local: local, remote: remote) else { return nil }
        let socket = try KernelNetlinkSocket(protocol: Int32(NETLINK_SOCK_DIAG))
        try socket.send(request(for: ends).finished(sequence: 1))
        return owner(of: ends, in: try socket.receive().bytes[...])
    }

    /// A `struct inet_diag_req_v2` for exactly one socket.
    static func request(for ends: SocketEnds) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: Int(SOCK_DIAG_BY_FAMILY))
        message.append(ends.family)
        message.append(UInt8(IPPROTO_TCP))
        message.append(UInt16(0))  // extensions, padding
        message.append(UInt32.max)  // all states
        for byte in ends.bytes { message.append(byte) }
        message.append(UInt32(0))  // interface
        message.append(UInt64.max)  // INET_DIAG_NOCOOKIE, twice
        return message
    }

    /// Reads the response, a `struct inet_diag_msg`.
    ///
    /// The kernel falls back to a listening socket if it finds no connected one, and reports user 0 for a closed
    /// socket. Either would let an unauthenticated client pass as root, so the socket must match both ends exactly and
    /// have an inode.
    static func owner(of ends: SocketEnds, in response: ArraySlice<UInt8>) -> UInt32? {
        guard let messages = try? NetlinkParser.messages(in: response), let message = messages.first,
            message.header.type == UInt16(SOCK_DIAG_BY_FAMILY)
        else { return nil }
        var reader = NetlinkReader(message.payload)
        do {
            let family = try reader.next(UInt8.self)
            try reader.skip(3)  // state, timer, retransmissions
            let found = Array(reader.rest.prefix(SocketEnds.byteCount))
            try reader.skip(SocketEnds.byteCount + 4 + 8)  // the ends, interface, cookie
            try reader.skip(12)  // expiry, both queues
            let user = try reader.next(UInt32.self)
            let inode = try reader.next(UInt32.self)
            return SocketEnds(family: family, bytes: found).unmapped == ends && inode != 0 ? user : nil
        } catch {
            return nil
        }
    }
}

/// Both ends of a TCP connection, encoded as the start of `struct inet_diag_sockid`.
struct SocketEnds: Hashable {
    /// Two ports and two addresses of 16 bytes.
    static let byteCount = 36

    var family: UInt8
    /// In network order.
    var bytes: [UInt8]

    /// The prefix of an IPv4 address in IPv6 form (RFC 4291, section 2.5.5.2).
    private static let mappedPrefix: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff]

    init(family: UInt8, bytes: [UInt8]) {
        self.family = family
        self.bytes = bytes
    }

    /// The ends of a dual-stack socket that carries IPv4, as those of an IPv4 socket. Other ends are unchanged.
    var unmapped: SocketEnds {
        guard family == UInt8(AF_INET6), bytes.count == Self.byteCount else { return self }
        let addresses = [bytes[4..<20], bytes[20..<36]]
        guard addresses.allSatisfy({ $0.starts(with: Self.mappedPrefix) }) else { return self }
        var result = Array(bytes.prefix(4))
        for address in addresses { result += Array(address.suffix(4)) + [UInt8](repeating: 0, count: 12) }
        return SocketEnds(family: UInt8(AF_INET), bytes: result)
    }

    /// Returns nil unless both ends are `HOST:PORT` in the same address family.
    init?(local: String, remote: String) {
        guard let local = Self.end(local), let remote = Self.end(remote), local.address.count == remote.address.count
        else { return nil }
        family = UInt8(local.address.count == 4 ? AF_INET : AF_INET6)
        let padding = [UInt8](repeating: 0, count: 16 - local.address.count)
        bytes = local.port + remote.port + local.address + padding + remote.address + padding
    }

    /// Parses `HOST:PORT`. An IPv4-mapped address is returned as IPv4.
    private static func end(_ text: String) -> (address: [UInt8], port: [UInt8])? {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]) else {
            return nil
        }
        let host = text[..<colon].filter { $0 != "[" && $0 != "]" }
        var bytes = [UInt8](repeating: 0, count: 16)
        let ports = [UInt8(port >> 8), UInt8(port & 0xff)]
        if inet_pton(AF_INET, host, &bytes) == 1 { return (Array(bytes.prefix(4)), ports) }
        guard inet_pton(AF_INET6, host, &bytes) == 1 else { return nil }
        let isMapped = bytes.starts(with: mappedPrefix)
        return (isMapped ? Array(bytes.suffix(4)) : bytes, ports)
    }
}

import Glibc
import StellarCore

/// Reads the kernel's lists of sockets: `/proc/net/tcp`, `udp`, `tcp6` and `udp6` (proc_pid_net(5)).
package enum SocketTable {
    struct Row {
        /// The local address, in the table's hexadecimal format.
        var address: Substring
        var port: UInt16
        var state: Substring
        var inode: UInt64

        var isLoopback: Bool {
            IPv4Address(table: address).map { $0.rawValue >> 24 == 127 }
                ?? (IPv4Address.words(table: address) == [0, 0, 0, 1])
        }
    }

    /// TCP_LISTEN from linux/net/tcp_states.h.
    static let listening: Substring = "0A"
    /// The state of an unconnected UDP socket (TCP_CLOSE).
    static let unconnected: Substring = "07"
    /// TCP_FIN_WAIT2 and TCP_TIME_WAIT: the peer has acknowledged everything that this side will ever send.
    private static let answered: Set<Substring> = ["05", "06"]
    /// By default, outgoing connections get no lower port (`ip_local_port_range` in ip(7)).
    private static let firstEphemeralPort: UInt16 = 32768

    /// After a heading, each line has an index, the local and remote address and port in hexadecimal, and the state. The
    /// tenth field is the inode.
    static func rows(in table: String) -> [Row] {
        table.split(separator: "\n").dropFirst().compactMap { line in
            let fields: [Substring] = line.split(separator: " ")
            guard fields.count > 9, let colon = fields[1].lastIndex(of: ":"),
                let port = UInt16(fields[1][fields[1].index(after: colon)...], radix: 16),
                let inode = UInt64(fields[9])
            else { return nil }
            return Row(address: fields[1][..<colon], port: port, state: fields[3], inode: inode)
        }
    }

    /// Whether a client may be waiting for a response from the network namespace of a process. That is assumed if the
    /// tables cannot be read. Blocks.
    package static func mayHaveClients(ofProcess pid: UInt32) -> Bool {
        func table(_ name: String) -> String? {
            let path: String = "/proc/\(pid)/net/\(name)"
            // A kernel without IPv6 has no tables for it.
            return name.hasSuffix("6") && access(path, F_OK) != 0 ? "" : ProcFile.read(path)
        }
        guard let tcp = table("tcp"), let tcp6 = table("tcp6"), let udp = table("udp"), let udp6 = table("udp6") else {
            return true
        }
        return mayHaveClients(tcp: [tcp, tcp6], udp: [udp, udp6])
    }

    /// Whether the tables have an incoming TCP connection, or a UDP server, whose clients leave no trace.
    package static func mayHaveClients(tcp: [String], udp: [String]) -> Bool {
        if udp.flatMap(rows).contains(where: { $0.state == unconnected && !$0.isLoopback }) { return true }
        let sockets: [Row] = tcp.flatMap(rows).filter { !$0.isLoopback }
        let ports: Set<UInt16> = Set(sockets.filter { $0.state == listening }.map(\.port))
        return sockets.contains { socket in
            guard socket.state != listening, !answered.contains(socket.state) else { return false }
            // Some servers close their listener while they answer.
            return ports.contains(socket.port) || socket.port < firstEphemeralPort
        }
    }
}

extension IPv4Address {
    /// Parses an address from `/proc/net/tcp` or `tcp6`: one or four 32-bit words in host byte order. The only IPv6
    /// addresses accepted are `::` and `::ffff:a.b.c.d` (RFC 4291, section 2.5.5.2).
    init?(table text: Substring) {
        let words = Self.words(table: text)
        guard let last = words.last ?? nil,
            words.count == 1 || words == [0, 0, 0, 0] || words == [0, 0, 0xFFFF, last]
        else { return nil }
        self.init(rawValue: last)
    }

    static func words(table text: Substring) -> [UInt32?] {
        stride(from: 0, to: text.count, by: 8).map { start in
            UInt32(text.dropFirst(start).prefix(8), radix: 16).map(UInt32.init(bigEndian:))
        }
    }
}

import Glibc
package import StellarCore

/// The process that is listening on a host port. It is named in port conflict errors.
package struct PortHolder: Sendable, Hashable, CustomStringConvertible {
    /// 0 for a socket without a process, such as that of a WireGuard device.
    package var pid: Int32
    /// The process name, at most 15 bytes long (proc_pid_comm(5)).
    package var program: String

    package var description: String { pid == 0 ? program : "\(program) (process \(pid))" }

    /// The size limit for reading a socket table. Each connection takes about 150 bytes.
    private static let maximumTableBytes = 16 << 20

    /// Returns the first process with a listening TCP socket on the port. Returns nil if there is none, or if it is in
    /// another PID namespace.
    package static func ofTCP(port: Int) -> PortHolder? {
        holder(of: port, tables: ["/proc/net/tcp", "/proc/net/tcp6"], state: SocketTable.listening)
    }

    /// Returns the process that is using the port for TCP or UDP. Gossip needs both.
    package static func ofGossip(port: Int) -> PortHolder? {
        ofTCP(port: port)
            ?? holder(of: port, tables: ["/proc/net/udp", "/proc/net/udp6"], state: SocketTable.unconnected)
    }

    /// Returns the process whose connections would be diverted by publishing the port.
    ///
    /// - Parameter gateway: This node's gateway address. The nameserver listens there, and ports are not published on
    ///   it.
    package static func of(_ port: PublishedPort, gateway: IPv4Address?) -> PortHolder? {
        let isTCP = port.transport == .tcp
        // An IPv6 socket also accepts IPv4 if it is bound to `::` or to an IPv4-mapped address.
        let tables = isTCP ? ["/proc/net/tcp", "/proc/net/tcp6"] : ["/proc/net/udp", "/proc/net/udp6"]
        return holder(tables: tables, state: isTCP ? SocketTable.listening : SocketTable.unconnected) {
            address,
            number in
            guard port.ports.contains(number) else { return false }
            guard let address = IPv4Address(table: address) else { return false }
            return port.place.takes(address) && address != gateway
        }
    }

    /// The listening TCP sockets in the network namespace of a process.
    package static func listeners(ofProcess pid: UInt32) -> [Listener] {
        ["tcp", "tcp6"].flatMap { listeners(table: ProcFile.read("/proc/\(pid)/net/\($0)") ?? "") }
    }

    /// The listening sockets in the content of `/proc/net/tcp` or `tcp6`.
    package static func listeners(table: String) -> [Listener] {
        rows(table: table, state: SocketTable.listening).map { row in
            let words = IPv4Address.words(table: row.address)
            let isIPv6 = words.count > 1 && words.dropLast() != [0, 0, 0xFFFF]
            guard isIPv6 else {
                return Listener(host: IPv4Address(table: row.address)?.description ?? "?", port: row.port)
            }
            let groups = words.flatMap { [($0 ?? 0) >> 16, ($0 ?? 0) & 0xFFFF] }
            let rest = groups.drop { $0 == 0 }.map { String($0, radix: 16) }
            return Listener(
                host: "[\(rest.count < groups.count ? "::" : "")\(rest.joined(separator: ":"))]",
                port: row.port
            )
        }
    }

    private static func holder(of port: Int, tables: [String], state: Substring) -> PortHolder? {
        holder(tables: tables, state: state) { $1 == port }
    }

    private static func holder(
        tables: [String],
        state: Substring,
        where matches: (Substring, UInt16) -> Bool
    ) -> PortHolder? {
        func listed() -> Set<UInt64> {
            Set(
                tables.flatMap {
                    sockets(table: ProcFile.read($0, limit: maximumTableBytes) ?? "", state: state, where: matches)
                }
            )
        }
        let inodes = listed()
        guard !inodes.isEmpty else { return nil }
        let processes = ((try? Disk.names(in: "/proc")) ?? []).compactMap { Int32($0) }.sorted()
        var keeper: PortHolder?
        for pid in processes where !inodes.isDisjoint(with: sockets(ofProcess: pid)) {
            let program = ProcFile.read("/proc/\(pid)/comm") ?? "?"
            let holder = PortHolder(pid: pid, program: String(program.prefix { !$0.isNewline }))
            // The daemon and the nameserver keep copies of Caddy's sockets. Prefer the process that serves.
            guard holder.program == "stellar" else { return holder }
            if keeper == nil || pid != getpid() { keeper = holder }
        }
        // The socket may also have been closed during the search.
        guard keeper == nil, state == SocketTable.unconnected, !inodes.isDisjoint(with: listed()) else { return keeper }
        return PortHolder(pid: 0, program: "the kernel (a tunnel, for example)")
    }

    /// Returns the inodes of a process's sockets; none if it has exited.
    package static func sockets(ofProcess pid: Int32) -> [UInt64] {
        let directory = "/proc/\(pid)/fd"
        return ((try? Disk.names(in: directory)) ?? []).compactMap { name in
            let target = Disk.linkTarget("\(directory)/\(name)")
            return target.hasPrefix("socket:[") ? UInt64(target.dropFirst("socket:[".count).dropLast()) : nil
        }
    }

    /// Returns the ports of the sockets that accept clients at one of the host's addresses, by inode.
    package static func listeningPorts(at address: IPv4Address) -> [UInt64: ListeningPort] {
        var ports: [UInt64: ListeningPort] = [:]
        let marker = Array(" \(SocketTable.listening) ".utf8)
        for name in ["tcp", "tcp6", "udp", "udp6"] {
            let isTCP = name.hasPrefix("tcp")
            // Listeners come first, so the connections of a busy host need not be read.
            let bytes = ProcFile.bytes("/proc/net/\(name)") { isTCP && $0.firstRange(of: marker) == nil }
            for row in rows(
                table: String(decoding: bytes ?? [], as: UTF8.self),
                state: isTCP ? SocketTable.listening : SocketTable.unconnected
            ) {
                guard let bound = IPv4Address(table: row.address), bound == address || bound.rawValue == 0 else {
                    continue
                }
                ports[row.inode] = ListeningPort(row.port, transport: isTCP ? .tcp : .udp)
            }
        }
        return ports
    }

    /// Returns the inodes of the matching sockets.
    ///
    /// - Parameters:
    ///   - table: The content of a ``SocketTable``.
    ///   - matches: Called with the local address, in the table's hexadecimal format, and the port.
    package static func sockets(
        table: String,
        state: Substring = SocketTable.listening,
        where matches: (Substring, UInt16) -> Bool
    ) -> [UInt64] {
        rows(table: table, state: state).filter { matches($0.address, $0.port) }.map(\.inode)
    }

    private static func rows(table: String, state: Substring) -> [SocketTable.Row] {
        SocketTable.rows(in: table).filter { $0.state == state }
    }
}

extension PublishedPort.Place {
    /// Whether a published port would intercept connections to a socket bound to `address`. 0.0.0.0 means all
    /// addresses.
    fileprivate func takes(_ address: IPv4Address) -> Bool {
        switch self {
        case .everywhere, .interface: true
        case .subnet(let subnet): address.rawValue == 0 || subnet.contains(address)
        }
    }
}

/// A listening TCP socket in a container.
package struct Listener: Sendable, Hashable, CustomStringConvertible {
    /// The local address, such as `127.0.0.1` or `[::]`.
    package var host: String
    package var port: UInt16

    package init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    package var description: String { "\(host):\(port)" }
}

/// A TCP or UDP port on which a server accepts clients.
package struct ListeningPort: Sendable, Hashable {
    package var number: UInt16
    package var transport: PublishedPort.Transport

    package init(_ number: UInt16, transport: PublishedPort.Transport) {
        self.number = number
        self.transport = transport
    }
}

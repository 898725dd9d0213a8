import NIOCore
import StellarPlatform
import StellarRPC

/// A symbolic link that leads from a daemon's TCP address to its Unix socket.
///
/// TCP needs a login, so a client on the node uses the link to reach the same daemon without one. The daemon cannot simply be
/// asked for its socket: the answer could come through a forwarded port, and name the socket of another cluster.
///
/// A second link leads to the daemon's ``NodeCertificate``, with which root reaches the other nodes.
package enum SocketLink {
    /// Only root on the host can create files here.
    private static let directory = "/run"
    private static let name = "stellar-api"

    /// The start of the names of all links in this network namespace. An address is unique only within a namespace.
    private static var namespacePrefix: String {
        var namespace = stat()
        _ = stat("/proc/self/ns/net", &namespace)
        return "\(name).\(namespace.st_ino)."
    }

    /// The start of a link's name, which ends with the host.
    private static func prefix(port: Int) -> String { "\(namespacePrefix)\(port)." }

    private static var identityPrefix: String { "\(namespacePrefix)pki." }

    private static func names(startingWith prefix: String) -> [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []).filter { $0.hasPrefix(prefix) }
    }

    /// Creates the links of a daemon that has bound an address, and returns their paths.
    package static func create(host: String, port: Int, socket: String, identity: String) throws -> [String] {
        let links = [
            "\(directory)/\(prefix(port: port))\(host)": socket,
            "\(directory)/\(identityPrefix)\(port).\(host)": identity,
        ]
        // Killed daemons leave their links behind.
        for old in names(startingWith: "\(name).").map({ "\(directory)/\($0)" }) {
            let target = try? FileManager.default.destinationOfSymbolicLink(atPath: old)
            if links[old] != nil || target == socket || target == identity || access(old, F_OK) != 0 { unlink(old) }
        }
        for (link, target) in links {
            try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: target)
        }
        return Array(links.keys)
    }

    /// The links to the certificate directories of the daemons on this host. Only root can open those directories.
    static func identityDirectories() -> [String] {
        names(startingWith: identityPrefix).sorted().map { "\(directory)/\($0)" }
    }

    /// Replaces the links for the addresses that a NAT forwards to `host`.
    package static func setAliases(_ aliases: [String], of host: String, port: Int, to socket: String) {
        let prefix = prefix(port: port)
        let kept = (aliases + [host]).map { prefix + $0 }
        for old in names(startingWith: prefix) where !kept.contains(old) {
            let path = "\(directory)/\(old)"
            if (try? FileManager.default.destinationOfSymbolicLink(atPath: path)) == socket { unlink(path) }
        }
        for alias in aliases { _ = symlink(socket, "\(directory)/\(prefix)\(alias)") }
    }

    /// The socket of the daemon at `address`; nil unless it runs on this host and this user may connect.
    static func socket(for address: RPCAddress) -> RPCAddress? {
        guard case .tcp(let host, let port) = address else { return nil }
        let prefix = prefix(port: port)
        let link = names(startingWith: prefix).first { name in
            guard access("\(directory)/\(name)", R_OK | W_OK) == 0 else { return false }
            let bound = String(name.dropFirst(prefix.count))
            return bound == host || !addresses(servedBy: bound).isDisjoint(with: resolve(host))
        }
        return link.map { .unix(path: "\(directory)/\($0)") }
    }

    private static func addresses(servedBy bound: String) -> Set<String> {
        guard ["", "0.0.0.0", "::"].contains(bound) else { return resolve(bound) }
        // Debian gives the host name the address 127.0.1.1, which no interface has.
        return Set(((try? System.enumerateDevices()) ?? []).compactMap { $0.address?.ipAddress } + ["127.0.1.1"])
    }

    /// The IP addresses of a host name; empty if it has none. Blocks.
    package static func resolve(_ host: String, includesIPv6: Bool = true) -> Set<String> {
        var hints = addrinfo()
        hints.ai_family = includesIPv6 ? AF_UNSPEC : AF_INET
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(host, nil, &hints, &list) == 0, let list else { return [] }
        defer { freeaddrinfo(list) }
        let addresses = sequence(first: list.pointee) { $0.ai_next?.pointee }.map { entry in
            var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
            getnameinfo(entry.ai_addr, entry.ai_addrlen, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST)
            return String(decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        }
        // An IPv4 address can be written as an IPv6 one (RFC 4291, section 2.5.5.2).
        return Set(addresses.map { $0.hasPrefix("::ffff:") ? String($0.dropFirst(7)) : $0 })
    }
}

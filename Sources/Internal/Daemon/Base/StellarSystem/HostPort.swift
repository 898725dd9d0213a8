import Glibc
import StellarCore

/// A network address: `host:port`, `[v6]:port`, or a bare host if there is a default port.
package struct HostPort: Sendable, Hashable, CustomStringConvertible {
    package var host: String
    package var port: Int

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    package init?(_ text: String, defaultPort: Int? = nil) {
        var host = text[...]
        var port = defaultPort
        let afterBracket = text.lastIndex(of: "]")
        if let colon = text.lastIndex(of: ":"), afterBracket.map({ $0 < colon }) ?? true {
            guard let number = Int(text[text.index(after: colon)...]),
                String(number) == text[text.index(after: colon)...]
            else { return nil }
            host = text[..<colon]
            port = number
        }
        if host.first == "[", host.last == "]" {
            host = host.dropFirst().dropLast()
            // A dual-stack socket reports IPv4 peers as `::ffff:1.2.3.4`. Strip the prefix to get the plain IPv4 address.
            if host.hasPrefix("::ffff:"), IPv4Address(String(host.dropFirst(7))) != nil { host = host.dropFirst(7) }
        } else if host.contains(":") {
            return nil
        }
        guard !host.isEmpty, let port, (1...65_535).contains(port) else { return nil }
        self.init(host: String(host), port: port)
    }

    package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Whether the host is an IPv4 or IPv6 address instead of a host name.
    package var isNumeric: Bool { isIPv4 || isIPv6 }

    /// Whether the host is 0.0.0.0 or ::, which a server can listen on but clients cannot connect to.
    package var isEveryAddress: Bool {
        isIPv4 ? host == "0.0.0.0" : bytes(AF_INET6)?.allSatisfy { $0 == 0 } ?? false
    }

    /// Whether the host is a loopback address, reachable only from this machine.
    package var isLoopback: Bool { isIPv4 && host.hasPrefix("127.") || host == "::1" || host == "localhost" }

    private var isIPv4: Bool { bytes(AF_INET) != nil }
    private var isIPv6: Bool { bytes(AF_INET6) != nil }

    /// Parses the host as an address of this family into a 16-byte buffer; nil if it is not one.
    private func bytes(_ family: Int32) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: 16)
        return inet_pton(family, host, &bytes) == 1 ? bytes : nil
    }
}

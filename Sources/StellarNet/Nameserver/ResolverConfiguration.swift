package import StellarCore
import StellarSystem
import Synchronization

/// A DNS server that a ``Nameserver`` forwards queries to.
public struct DNSUpstream: Sendable, Hashable, LosslessStringConvertible {
    /// An IPv4 or IPv6 address, not a name.
    package var host: String
    package var port: Int

    package init(host: String, port: Int = 53) {
        self.host = host
        self.port = port
    }

    /// Parses `1.1.1.1`, `1.1.1.1:53`, `::1` or `[::1]:53`. Returns nil for anything else, including host names.
    ///
    /// The port is from 1 to 65535, and 53 by default.
    public init?(_ text: String) {
        if let close = text.firstIndex(of: "]"), text.first == "[" {
            let rest = text[text.index(after: close)...]
            let host = String(text[text.index(after: text.startIndex)..<close])
            guard Self.isIPv6(host) else { return nil }
            self.init(host: host)
            guard !rest.isEmpty else { return }
            guard rest.first == ":", let port = Self.port(rest.dropFirst()) else { return nil }
            self.port = port
        } else if Self.isIPv6(text) {
            self.init(host: text)
        } else {
            let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            guard let first = parts.first, IPv4Address(String(first)) != nil else { return nil }
            self.init(host: String(first))
            guard parts.count == 2 else { return }
            guard let port = Self.port(parts[1]) else { return nil }
            self.port = port
        }
    }

    /// The address and the port, such as `1.1.1.1:53`.
    public var description: String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// Whether the text looks like an IPv6 address rather than a name. It is fully validated only when used.
    private static func isIPv6(_ text: String) -> Bool {
        let parts = text.split(separator: "%", maxSplits: 1, omittingEmptySubsequences: false)
        guard let address = parts.first, address.utf8.count(where: { $0 == UInt8(ascii: ":") }) >= 2 else {
            return false
        }
        // The zone after the percent sign names an interface, and must not contain delimiters.
        let isZone = parts.count == 1 || !parts[1].isEmpty && parts[1].allSatisfy { $0.isASCII && isNamePart($0) }
        return isZone && address.allSatisfy { $0.isASCII && ($0.isHexDigit || $0 == ":" || $0 == ".") }
    }

    private static func isNamePart(_ character: Character) -> Bool {
        character.isLetter || character.isNumber || character == "." || character == "_" || character == "-"
    }

    private static func port(_ text: Substring) -> Int? {
        guard let port = Int(text), (1...65535).contains(port) else { return nil }
        return port
    }
}

/// A host's resolver settings (resolv.conf(5)).
package struct HostResolution: Sendable, Hashable {
    /// The upstream server to use if the host configures none.
    package static let fallback = DNSUpstream(host: "1.1.1.1")
    /// resolv.conf(5) reads three (`MAXNS`).
    private static let maximumServers = 3
    /// glibc has no limit and musl allows 256 bytes, but each extra domain slows down lookups of unknown names.
    private static let maximumDomains = 6

    /// The upstream servers, in order. Never empty.
    package var servers: [DNSUpstream]
    /// The search domains for names without a dot.
    package var domains: [String] = []
    /// ``domains``, parsed and lowercased.
    var search: [DNSName] = []

    package init(servers: [DNSUpstream], domains: [String] = []) {
        self.servers = servers
        for domain in domains.prefix(Self.maximumDomains) {
            guard let name = DNSName(domain)?.lowercased, name != .root else { continue }
            self.domains.append(domain.hasSuffix(".") ? String(domain.dropLast()) : domain)
            search.append(name)
        }
    }

    /// Parses a resolv.conf file. Skips `ownAddress`, which would cause a forwarding loop, and falls back to 1.1.1.1 if
    /// no server is left.
    package init(resolvConf text: String, excluding ownAddress: IPv4Address? = nil) {
        var servers: [DNSUpstream] = []
        var domains: [String] = []
        for line in text.split(whereSeparator: \.isNewline) {
            let words = line.split(whereSeparator: { $0 == " " || $0 == "\t" }).map(String.init)
            guard words.count >= 2 else { continue }
            switch words[0] {
            case "nameserver":
                let server = DNSUpstream(host: words[1])
                guard DNSUpstream(server.host) == server, server.host != ownAddress?.description else { continue }
                if !servers.contains(server) { servers.append(server) }
            // The last `search` or `domain` line wins.
            case "search": domains = Array(words.dropFirst())
            case "domain": domains = [words[1]]
            default: continue
            }
        }
        self.init(
            servers: servers.isEmpty ? [Self.fallback] : Array(servers.prefix(Self.maximumServers)),
            domains: domains
        )
    }
}

/// A container's own DNS settings. For an empty list, the host's setting applies.
package struct ClientResolution: Sendable, Hashable, Codable {
    /// The IP addresses of the upstream servers.
    package var servers: [String]
    /// The search domains.
    package var domains: [String]
    /// The path of the network namespace from which ``servers`` are queried; nil for the host's. The container's firewall rules
    /// then apply, so that it cannot use the nameserver to reach a server that it could not reach itself.
    package var namespace: String?

    package init(servers: [String], domains: [String], namespace: String? = nil) {
        self.namespace = namespace
        self.servers = servers
        self.domains = domains
    }
}

/// Provides the host's current resolver settings, which DHCP or a VPN can change at any time.
package final class HostResolvers: Sendable {
    /// How long the settings are cached. Reading the file takes a few microseconds.
    static let maximumAge = Duration.seconds(2)

    private let path: String
    private let ownAddress: IPv4Address?
    private let known = Mutex<(time: ContinuousClock.Instant, resolution: HostResolution)?>(nil)

    /// - Parameter ownAddress: as in ``HostResolution/init(resolvConf:excluding:)``.
    package init(path: String = "/etc/resolv.conf", excluding ownAddress: IPv4Address? = nil) {
        self.path = path
        self.ownAddress = ownAddress
    }

    /// Returns the current settings. A missing file is treated as empty.
    package func current(now: ContinuousClock.Instant = .now) -> HostResolution {
        known.withLock { known in
            if let known, now - known.time < Self.maximumAge { return known.resolution }
            let resolution = HostResolution(resolvConf: ProcFile.read(path) ?? "", excluding: ownAddress)
            known = (now, resolution)
            return resolution
        }
    }
}

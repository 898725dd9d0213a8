import Glibc
import StellarCore
import StellarSystem

/// An IPv6 address without a zone.
struct IPv6Address: Sendable, Hashable, CustomStringConvertible {
    var rawValue: UInt128

    static let loopback = IPv6Address(rawValue: 1)
    /// The containers' router, fe80::1. It exists only in their neighbour tables.
    static let gateway = IPv6Address(rawValue: 0xfe80 << 112 | 1)
    /// The unique local /96 (RFC 4193) of all containers. Their addresses never leave a node, so clusters can share it.
    static let containers = IPv6Address(rawValue: 0xfd73_9c4e_51a7 << 80)

    /// Whether this is the loopback address, a unique local address (fc00::/7) or a link-local one (fe80::/10).
    var isPrivate: Bool { self == .loopback || rawValue >> 121 == 0x7e || rawValue >> 118 == 0x3fa }

    var octets: [UInt8] { withUnsafeBytes(of: rawValue.bigEndian) { Array($0) } }

    /// The canonical form (RFC 5952), which ip6tables-save also prints.
    var description: String {
        var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        inet_ntop(AF_INET6, octets, &text, socklen_t(text.count))
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8($0) }, as: UTF8.self)
    }
}

extension IPv6Address {
    init?(_ text: String) {
        var value: UInt128 = 0
        guard inet_pton(AF_INET6, text, &value) == 1 else { return nil }
        self.init(rawValue: UInt128(bigEndian: value))
    }

    /// The address of the container with this IPv4 address.
    init(container: IPv4Address) { self.init(rawValue: Self.containers.rawValue | UInt128(container.rawValue)) }

    /// Returns the usable addresses of global scope, which includes unique local addresses.
    ///
    /// - Parameter table: The content of `/proc/net/if_inet6`.
    static func global(in table: String) -> Set<IPv6Address> {
        Set(AddressDetection.ipv6Candidates(table: table, onlyLasting: false).compactMap { IPv6Address($0.address) })
    }
}

extension IPv4Subnet {
    /// The IPv6 addresses of this subnet's containers, in CIDR notation.
    var ipv6Range: String { "\(IPv6Address(container: network))/\(96 + prefixLength)" }
}

import StellarCore

/// The address of a client of the proxy. IPv4 addresses are mapped to IPv6 (RFC 4291, section 2.5.5.2).
struct ProxyClient: Sendable, Hashable, CustomStringConvertible {
    /// One customer can have a whole /48 (RFC 6177).
    static let ipv6Mask = UInt128.max << 80
    private static let mapped: UInt128 = 0xffff

    var rawValue: UInt128

    var ipv4: IPv4Address? {
        rawValue >> 32 == Self.mapped ? IPv4Address(rawValue: UInt32(truncatingIfNeeded: rawValue)) : nil
    }

    /// The IPv4 address or IPv6 prefix under which the client's connections are counted.
    var group: Self { ipv4 == nil ? Self(rawValue: rawValue & Self.ipv6Mask) : self }

    var description: String { ipv4?.description ?? IPv6Address(rawValue: rawValue).description }
}

extension ProxyClient {
    /// - Parameter octets: 4 or 16 bytes.
    init(octets: some Collection<UInt8>) {
        rawValue = octets.reduce(octets.count == 4 ? Self.mapped : 0) { $0 << 8 | UInt128($1) }
    }

    init?(_ text: String) {
        guard let octets = IPv4Address(text)?.octets ?? IPv6Address(text)?.octets else { return nil }
        self.init(octets: octets)
    }

    /// Returns the raw values in a CIDR range.
    static func range(_ text: String) -> ClosedRange<UInt128>? {
        let parts = text.pathParts
        guard parts.count == 2, let base = Self(String(parts[0])), let length = UInt8(parts[1]) else { return nil }
        let hostBits = UInt128.max >> (Int(length) + (text.contains(":") ? 0 : 96))
        return (base.rawValue & ~hostBits)...(base.rawValue | hostBits)
    }
}

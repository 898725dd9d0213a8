/// An IPv4 subnet in CIDR notation (RFC 4632), such as `172.16.0.0/12`.
public struct IPv4Subnet: Sendable, Hashable, LosslessStringConvertible {
    /// The network address: the subnet's first address, in which all host bits are 0.
    public let network: IPv4Address
    /// The number of network bits, 0 to 32.
    public let prefixLength: Int

    /// Creates the subnet that contains `address`. Returns `nil` if `prefixLength` is not from 0 to 32.
    public init?(containing address: IPv4Address, prefixLength: Int) {
        guard (0...32).contains(prefixLength) else { return nil }
        self.prefixLength = prefixLength
        network = IPv4Address(rawValue: address.rawValue & Self.mask(prefixLength))
    }

    /// Parses a subnet in CIDR notation, or returns `nil`. Use ``parse(_:)`` to get an error message.
    public init?(_ description: String) {
        guard let subnet = try? Self.parse(description) else { return nil }
        self = subnet
    }

    /// An error for an invalid subnet, or for one that is too small to divide among nodes.
    public struct ParseError: Error, Sendable, Hashable, CustomStringConvertible {
        /// A message that quotes the input and explains how to fix it.
        public let description: String
    }

    /// Parses a subnet in CIDR notation, `a.b.c.d/n`.
    ///
    /// Leading zeros are rejected. So are nonzero host bits, which usually mean a mistake in the address or the prefix
    /// length.
    ///
    /// - Throws: ``ParseError`` if `text` is not a valid subnet.
    public static func parse(_ text: String) throws(ParseError) -> IPv4Subnet {
        guard let (address, subnet) = parseInterface(text) else {
            throw ParseError(description: "invalid subnet \(quoted(text)): use IPv4 CIDR, such as 172.16.0.0/12")
        }
        guard subnet.network == address else {
            throw ParseError(description: "\(quoted(text)) has host bits set; the subnet is \(subnet)")
        }
        return subnet
    }

    /// Parses an interface address with a prefix length, such as `172.16.0.1/22` in a CNI result. Returns `nil` if
    /// invalid.
    package static func parseInterface(_ text: String) -> (address: IPv4Address, subnet: IPv4Subnet)? {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, let address = IPv4Address(String(parts[0])), let length = Int(parts[1]),
            String(length) == parts[1], let subnet = IPv4Subnet(containing: address, prefixLength: length)
        else { return nil }
        return (address, subnet)
    }

    /// The network mask of a prefix length, as a number.
    private static func mask(_ length: Int) -> UInt32 { length == 0 ? 0 : ~UInt32(0) << UInt32(32 - length) }

    /// The network mask, e.g. `255.255.252.0`.
    public var netmask: IPv4Address { IPv4Address(rawValue: Self.mask(prefixLength)) }
    /// The broadcast address: the subnet's last address.
    public var broadcast: IPv4Address { IPv4Address(rawValue: network.rawValue | ~Self.mask(prefixLength)) }
    /// The number of addresses, including the network and broadcast addresses.
    public var count: Int { 1 << (32 - prefixLength) }
    /// The subnet in CIDR notation, such as `172.16.0.0/12`.
    public var description: String { "\(network)/\(prefixLength)" }

    /// Returns whether the subnet contains `address`.
    public func contains(_ address: IPv4Address) -> Bool {
        address.rawValue & Self.mask(prefixLength) == network.rawValue
    }

    /// Returns whether the subnet contains every address of `other`.
    public func contains(_ other: IPv4Subnet) -> Bool {
        other.prefixLength >= prefixLength && contains(other.network)
    }

    /// Returns whether the two subnets have any address in common.
    public func overlaps(_ other: IPv4Subnet) -> Bool {
        contains(other) || other.contains(self)
    }

    /// Divides the subnet into equal subnets with the given prefix length.
    ///
    /// - Returns: The subnets in ascending order, or `nil` if `length` is less than ``prefixLength``, is greater than
    ///   32, or would produce more than 65,536 subnets.
    public func divided(prefixLength length: Int) -> [IPv4Subnet]? {
        guard (prefixLength...min(32, prefixLength + Self.maximumDivisionBits)).contains(length) else { return nil }
        return (0..<(1 << (length - prefixLength))).compactMap { index in
            IPv4Subnet(
                containing: IPv4Address(rawValue: network.rawValue | UInt32(index) << UInt32(32 - length)),
                prefixLength: length
            )
        }
    }

    /// Limits the result to 2^16 subnets, so that a mistyped prefix length cannot exhaust memory.
    private static let maximumDivisionBits = 16
}

extension IPv4Subnet {
    /// The gateway address, used by the node's bridge: the network address plus one. It is `nil` for a /32.
    public var gateway: IPv4Address? { prefixLength == 32 ? nil : network.advanced(by: 1) }

    /// The addresses available to containers: all but the network, gateway and broadcast addresses. It is `nil` for a
    /// /31 or /32.
    public var containerAddresses: ClosedRange<IPv4Address>? {
        guard prefixLength <= 30, let first = network.advanced(by: 2), let last = broadcast.advanced(by: -1) else {
            return nil
        }
        return first...last
    }

    /// The number of ``containerAddresses``.
    public var containerAddressCount: Int { max(0, count - 3) }

    /// The cluster network is always divided into 2^10 node subnets.
    package static let nodeBits = 10
    /// The maximum number of nodes in a cluster: 1024, one for each node subnet.
    public static let maximumNodes = 1 << nodeBits
    /// The maximum prefix length of a cluster network that ``nodeSubnets()`` can divide.
    public static let maximumClusterPrefixLength = 21

    /// Divides a cluster network into its 1024 node subnets, in ascending order.
    ///
    /// For example, a /12 is divided into /22 subnets, and a /16 into /26 subnets.
    ///
    /// - Throws: ``ParseError`` if the prefix is longer than ``maximumClusterPrefixLength``.
    public func nodeSubnets() throws(ParseError) -> [IPv4Subnet] {
        guard prefixLength <= Self.maximumClusterPrefixLength,
            let all = divided(prefixLength: prefixLength + Self.nodeBits)
        else {
            throw ParseError(
                description: "cannot divide \(self) into \(Self.maximumNodes) node subnets; "
                    + "use a prefix of at most /\(Self.maximumClusterPrefixLength)"
            )
        }
        return all
    }
}

extension IPv4Subnet: Comparable {
    /// Orders subnets by network address, then by prefix length.
    public static func < (a: Self, b: Self) -> Bool {
        (a.network, a.prefixLength) < (b.network, b.prefixLength)
    }
}

extension IPv4Subnet: Codable {
    /// Decodes a subnet from a string in CIDR notation. Throws `DecodingError` if the string is invalid.
    public init(from decoder: any Decoder) throws {
        self = try decoder.value(of: "an IPv4 subnet such as 172.16.0.0/12") { Self($0) }
    }

    /// Encodes the subnet as a string in CIDR notation.
    public func encode(to encoder: any Encoder) throws {
        try description.encode(to: encoder)
    }
}

extension IPv4Address {
    private static let privateNetworks = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "127.0.0.0/8"]
        .compactMap { IPv4Subnet($0) }

    /// Whether this is an RFC 1918 or loopback address.
    package var isPrivate: Bool { Self.privateNetworks.contains { $0.contains(self) } }
}

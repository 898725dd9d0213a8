/// Recognizes the internet's addresses, for both the installer and the daemon. The ranges for documentation count as public.
package enum PublicIP {
    /// Carrier-grade NAT (RFC 6598), IPv4 over IPv6 (RFC 7335), link-local, multicast and reserved addresses.
    private static let unroutable = ["0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/29", "169.254.0.0/16", "224.0.0.0/3"]
        .compactMap { IPv4Subnet($0) }

    /// Whether an IPv4 or IPv6 address is public.
    package static func contains(_ text: String) -> Bool {
        if let address = IPv4Address(text) {
            return !address.isPrivate && !unroutable.contains { $0.contains(address) }
        }
        // Global unicast addresses are in 2000::/3 (RFC 3587).
        guard text.contains(":"), let group = UInt16(text.prefix(while: { $0 != ":" }), radix: 16) else { return false }
        return group >> 13 == 1
    }

    /// The addresses that a host with these interface addresses announces by default.
    ///
    /// A router that translates IPv4 usually also blocks inbound IPv6, so a host behind one has none.
    package static func detected(among local: [String]) -> [String] {
        let ipv4 = local.filter { IPv4Address($0) != nil }
        return ipv4.isEmpty || ipv4.contains(where: Self.contains) ? local.filter(Self.contains) : []
    }
}

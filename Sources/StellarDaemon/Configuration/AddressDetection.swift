import Glibc
package import StellarCore

/// Which of this host's addresses the others should use.
package enum AddressDetection {
    /// One address of one interface.
    package struct Candidate: Sendable, Hashable {
        /// The interface's name.
        package var interface: String
        /// Its address.
        package var address: IPv4Address
        /// The leading bits that the neighbours share.
        package var prefixLength: Int
        /// The interface is up.
        package var isUp: Bool

        /// A candidate.
        package init(interface: String, address: IPv4Address, prefixLength: Int = 32, isUp: Bool = true) {
            self.interface = interface
            self.address = address
            self.prefixLength = prefixLength
            self.isUp = isUp
        }

        /// The network of the link.
        var subnet: IPv4Subnet? { IPv4Subnet(containing: address, prefixLength: prefixLength) }

        /// Whether container engines made the interface, by its name.
        var isForContainers: Bool { AddressDetection.virtualPrefixes.contains { interface.hasPrefix($0) } }
    }

    /// Used when no interface has an address that others could reach.
    package static let fallback = "127.0.0.1"

    /// The first address, in the kernel's order of interfaces, that others can reach: of an interface that is up, not
    /// loopback (127/8) nor link-local (169.254/16, RFC 3927), and not of a bridge or pair that containers hang on.
    ///
    /// - Parameters:
    ///   - interface: Only of this interface.
    ///   - excluding: Names of interfaces to pass over, such as the daemon's own bridge.
    package static func choose(
        from candidates: [Candidate],
        interface: String? = nil,
        excluding: Set<String> = []
    ) -> String {
        let found = candidates.first { candidate in
            if let interface { return candidate.interface == interface }
            return candidate.isUp && isGlobal(candidate.address) && !excluding.contains(candidate.interface)
                && !candidate.isForContainers
        }
        return found.map { $0.address.description } ?? fallback
    }

    /// Names that container engines give to the host's side of their networks.
    fileprivate static let virtualPrefixes = [
        "docker", "br-", "cni", "veth", "virbr", "flannel", "stellar", "podman", "nerdctl", "lxcbr", "lxdbr", "incusbr",
    ]

    private static func isGlobal(_ address: IPv4Address) -> Bool {
        let octets = address.octets
        return octets[0] != 127 && octets[0] != 0 && !(octets[0] == 169 && octets[1] == 254)
    }

    /// Of the address in a `sockaddr_in`: family and port come before it (ip(7)).
    private static let addressOffset = 4

    /// This host's IPv4 addresses, in the kernel's order (getifaddrs(3)).
    package static func candidates() -> [Candidate] {
        var head: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&head) == 0 else { return [] }
        defer { freeifaddrs(head) }
        var candidates: [Candidate] = []
        var next = head
        while let entry = next?.pointee {
            next = entry.ifa_next
            guard let address = rawAddress(entry.ifa_addr) else { continue }
            let mask = rawAddress(entry.ifa_netmask) ?? .max
            candidates.append(
                Candidate(
                    interface: String(cString: entry.ifa_name),
                    address: IPv4Address(rawValue: address),
                    prefixLength: mask.nonzeroBitCount,
                    isUp: entry.ifa_flags & UInt32(IFF_UP) != 0
                )
            )
        }
        return candidates
    }

    /// - Returns: nil for another family.
    private static func rawAddress(_ address: UnsafeMutablePointer<sockaddr>?) -> UInt32? {
        // The family is the first member; its name belongs to one of several C modules, depending on the order of imports.
        guard let address, UnsafeRawPointer(address).load(as: sa_family_t.self) == sa_family_t(AF_INET) else {
            return nil
        }
        let raw = UnsafeRawPointer(address).loadUnaligned(fromByteOffset: Self.addressOffset, as: UInt32.self)
        return UInt32(bigEndian: raw)
    }

    /// The host name (gethostname(2)), or `localhost` where there is none.
    package static func hostName() -> String {
        var buffer = [CChar](repeating: 0, count: 256)
        guard gethostname(&buffer, buffer.count - 1) == 0 else { return "localhost" }
        let bytes = buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
        let name = String(decoding: bytes, as: UTF8.self)
        return name.isEmpty ? "localhost" : name
    }
}

import Glibc
package import StellarCore

/// Detects the IP address at which other nodes can reach this host.
package enum AddressDetection {
    /// An IPv4 address of a network interface.
    package struct Candidate: Sendable, Hashable {
        /// The interface's name.
        package var interface: String
        package var address: IPv4Address
        /// The prefix length of the address's subnet.
        package var prefixLength: Int
        package var isUp: Bool

        package init(interface: String, address: IPv4Address, prefixLength: Int = 32, isUp: Bool = true) {
            self.interface = interface
            self.address = address
            self.prefixLength = prefixLength
            self.isUp = isUp
        }

        /// The subnet that the interface is connected to.
        package var subnet: IPv4Subnet? { IPv4Subnet(containing: address, prefixLength: prefixLength) }

        /// Whether the interface's name suggests that a container engine created it.
        package var isForContainers: Bool { ContainerInterfaces.namePrefixes.contains { interface.hasPrefix($0) } }

        /// Whether other hosts could reach this one at the address.
        package var isUsable: Bool { isUp && !isForContainers && AddressDetection.isGlobal(address) }
    }

    /// The address to use if no interface has one that other nodes could reach.
    package static let fallback = "127.0.0.1"

    /// Returns the first address that other nodes could reach, or ``fallback``.
    ///
    /// Skips interfaces that are down, container bridges and veth pairs, loopback addresses (127/8) and link-local
    /// addresses (169.254/16, RFC 3927).
    ///
    /// - Parameter interface: If set, returns the first address of this interface, without those checks.
    package static func choose(from candidates: [Candidate], interface: String? = nil) -> String {
        let found = candidates.first { interface == nil ? $0.isUsable : $0.interface == interface }
        return found.map { $0.address.description } ?? fallback
    }

    private static func isGlobal(_ address: IPv4Address) -> Bool {
        let octets = address.octets
        return octets[0] != 127 && octets[0] != 0 && !(octets[0] == 169 && octets[1] == 254)
            && !IPv4Subnet.tunnels.contains(address)
    }

    /// The offset of the address in a `sockaddr_in`, after the family and the port (ip(7)).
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

    /// Returns the IPv4 address in host byte order, or nil for another address family.
    private static func rawAddress(_ address: UnsafeMutablePointer<sockaddr>?) -> UInt32? {
        // The family is the first member; its name belongs to one of several C modules, depending on the order of imports.
        guard let address, UnsafeRawPointer(address).load(as: sa_family_t.self) == sa_family_t(AF_INET) else {
            return nil
        }
        let raw = UnsafeRawPointer(address).loadUnaligned(fromByteOffset: Self.addressOffset, as: UInt32.self)
        return UInt32(bigEndian: raw)
    }

    /// Returns the host name (gethostname(2)), or `localhost` if it is not set.
    package static func hostName() -> String {
        var buffer = [CChar](repeating: 0, count: 256)
        guard gethostname(&buffer, buffer.count - 1) == 0 else { return "localhost" }
        let bytes = buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
        let name = String(decoding: bytes, as: UTF8.self)
        return name.isEmpty ? "localhost" : name
    }
}

import Glibc
import StellarCore

extension AddressDetection {
    /// An IPv6 address of a network interface.
    package struct IPv6Candidate: Sendable, Hashable {
        package var interface: String
        package var address: String

        /// Whether other hosts could reach this one at the address.
        package var isUsable: Bool { !ContainerInterfaces.namePrefixes.contains { interface.hasPrefix($0) } }
    }

    /// IFA_F_TENTATIVE (linux/if_addr.h).
    private static let tentativeFlag: UInt32 = 0x40
    /// IFA_F_TEMPORARY, IFA_F_DADFAILED and IFA_F_DEPRECATED.
    private static let unstableFlags: UInt32 = 0x01 | 0x08 | 0x20

    /// This host's IPv6 addresses, except for loopback, link-local and tentative ones.
    ///
    /// - Parameter onlyLasting: Whether to also omit temporary and deprecated addresses.
    package static func ipv6Candidates(
        table: String? = ProcFile.read("/proc/net/if_inet6"),
        onlyLasting: Bool = true
    ) -> [IPv6Candidate] {
        let excluded = onlyLasting ? tentativeFlag | unstableFlags : tentativeFlag
        let found = (table ?? "").split(whereSeparator: \.isNewline).compactMap { line -> IPv6Candidate? in
            // The columns are the address, interface index, prefix length, scope, flags and interface name.
            let columns = line.split(whereSeparator: \.isWhitespace)
            guard columns.count == 6, columns[3] == "00", let number = UInt128(columns[0], radix: 16),
                let flags = UInt32(columns[4], radix: 16), flags & excluded == 0
            else { return nil }
            let bytes = withUnsafeBytes(of: number.bigEndian) { Array($0) }
            var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
            inet_ntop(AF_INET6, bytes, &text, socklen_t(INET6_ADDRSTRLEN))
            let address = text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }
            return IPv6Candidate(interface: String(columns[5]), address: String(decoding: address, as: UTF8.self))
        }
        return found.sorted { $0.address < $1.address }
    }

    /// Whether a socket that listens on `::` accepts both IPv6 and IPv4 (ipv6(7)).
    package static var hasDualStack: Bool { ProcFile.read("/proc/sys/net/ipv6/bindv6only")?.first == "0" }
}

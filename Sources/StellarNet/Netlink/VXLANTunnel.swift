import CStellarLinux
package import StellarCore

/// The settings of a VXLAN device (RFC 7348; `IFLA_VXLAN_*`, linux/if_link.h).
package struct VXLANTunnel: Sendable, Hashable {
    /// The 24-bit VXLAN network identifier (VNI). Frames with a different VNI are dropped.
    package var networkID: UInt32
    /// The UDP port, the same on all hosts.
    package var port: UInt16
    /// This host's tunnel address.
    package var local: IPv4Address
    /// Whether the device learns addresses from incoming frames. Stellar disables this, so that a frame cannot change
    /// the forwarding table.
    package var learns: Bool

    package init(networkID: UInt32, port: UInt16, local: IPv4Address, learns: Bool = false) {
        self.networkID = networkID
        self.port = port
        self.local = local
        self.learns = learns
    }

    /// The largest number that 24 bits hold.
    package static let maximumNetworkID: UInt32 = 1 << 24 - 1
    /// The encapsulation overhead: the outer IPv4 (20), UDP (8), VXLAN (8) and inner Ethernet (14) headers.
    package static let overheadBytes: UInt32 = 50

    /// Returns nil for an IPv6 tunnel, or if the required attributes are missing.
    init?(_ data: ArraySlice<UInt8>) throws(NetlinkFormatError) {
        let attributes = try NetlinkParser.attributes(in: data)
        guard let networkID: UInt32 = NetlinkParser.number(attributes[Int(IFLA_VXLAN_ID)]),
            let port: UInt16 = NetlinkParser.number(attributes[Int(IFLA_VXLAN_PORT)])
        else { return nil }
        self.networkID = networkID
        self.port = UInt16(bigEndian: port)
        local = attributes[Int(IFLA_VXLAN_LOCAL)].flatMap(IPv4Address.init(octets:)) ?? IPv4Address(rawValue: 0)
        learns = attributes[Int(IFLA_VXLAN_LEARNING)]?.first != 0
    }

    /// Appends the attributes. The port is in network byte order, and the other numbers are in host order.
    func write(to message: inout NetlinkMessageBuilder) {
        message.attribute(Int(IFLA_VXLAN_ID), number: networkID)
        message.attribute(Int(IFLA_VXLAN_LOCAL), local.octets)
        message.attribute(Int(IFLA_VXLAN_LEARNING), number: UInt8(learns ? 1 : 0))
        message.attribute(Int(IFLA_VXLAN_PORT), number: port.bigEndian)
    }
}

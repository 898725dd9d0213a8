import CStellarLinux
import Glibc
package import StellarCore

/// An entry of the IPv4 neighbour (ARP) table (`struct ndmsg` and its `NDA_*` attributes, linux/neighbour.h).
package struct Neighbour: Sendable, Hashable {
    /// The interface's index.
    package var link: Int32
    package var address: IPv4Address
    /// The link layer's address; empty while the kernel resolves it.
    package var hardwareAddress: [UInt8]
    /// `NUD_*` bits: 2 reachable, 4 stale, 128 permanent.
    package var state: UInt16

    init?(_ message: NetlinkMessage) throws(NetlinkFormatError) {
        guard message.header.type == RTM_NEWNEIGH else { return nil }
        var reader = NetlinkReader(message.payload)
        guard try reader.next(UInt8.self) == UInt8(AF_INET) else { return nil }
        try reader.skip(3)  // padding
        link = try reader.next()
        state = try reader.next()
        try reader.skip(2)  // flags, type
        let attributes = try NetlinkParser.attributes(in: reader.rest)
        guard let address = attributes[Int(NDA_DST)].flatMap(IPv4Address.init(octets:)) else { return nil }
        self.address = address
        hardwareAddress = attributes[Int(NDA_LLADDR)].map(Array.init) ?? []
    }

    /// A permanent entry: it stays until it is deleted, and the kernel does not resolve it.
    package init(link: Int32, address: IPv4Address, hardwareAddress: [UInt8]) {
        self.link = link
        self.address = address
        self.hardwareAddress = hardwareAddress
        state = Self.permanent
    }

    /// `NUD_PERMANENT`
    package static let permanent: UInt16 = 0x80

    /// `ip -4 neighbour show`
    static func list() -> NetlinkMessageBuilder {
        NeighbourRequest.message(Int(RTM_GETNEIGH), family: UInt8(AF_INET), link: 0, state: 0)
    }
}

/// An entry in a VXLAN device's forwarding table, which maps a MAC address to a remote host (`struct ndmsg` with family
/// `AF_BRIDGE`).
package struct ForwardingEntry: Sendable, Hashable {
    /// The device's index.
    package var link: Int32
    package var hardwareAddress: [UInt8]
    package var remote: IPv4Address

    package init(link: Int32, hardwareAddress: [UInt8], remote: IPv4Address) {
        self.link = link
        self.hardwareAddress = hardwareAddress
        self.remote = remote
    }

    /// Returns nil for other families, and for entries without a remote host, such as those of bridges.
    init?(_ message: NetlinkMessage) throws(NetlinkFormatError) {
        guard message.header.type == RTM_NEWNEIGH else { return nil }
        var reader = NetlinkReader(message.payload)
        guard try reader.next(UInt8.self) == UInt8(AF_BRIDGE) else { return nil }
        try reader.skip(3)  // padding
        link = try reader.next()
        try reader.skip(4)  // state, flags, type
        let attributes = try NetlinkParser.attributes(in: reader.rest)
        guard let remote = attributes[Int(NDA_DST)].flatMap(IPv4Address.init(octets:)) else { return nil }
        self.remote = remote
        hardwareAddress = attributes[Int(NDA_LLADDR)].map(Array.init) ?? []
    }
}

/// Builds netlink requests for neighbours and forwarding entries.
enum NeighbourRequest {
    /// `ip neighbour replace ADDRESS lladdr HARDWARE dev LINK nud permanent`
    static func set(_ neighbour: Neighbour) -> NetlinkMessageBuilder {
        var message = message(
            Int(RTM_NEWNEIGH),
            family: UInt8(AF_INET),
            link: neighbour.link,
            state: Neighbour.permanent,
            flags: NLM_F_CREATE | NLM_F_REPLACE
        )
        message.attribute(Int(NDA_DST), neighbour.address.octets)
        message.attribute(Int(NDA_LLADDR), neighbour.hardwareAddress)
        return message
    }

    /// `ip neighbour del ADDRESS dev LINK`
    static func delete(_ neighbour: Neighbour) -> NetlinkMessageBuilder {
        var message = message(Int(RTM_DELNEIGH), family: UInt8(AF_INET), link: neighbour.link, state: 0)
        message.attribute(Int(NDA_DST), neighbour.address.octets)
        return message
    }

    /// `bridge fdb show`
    static func forwardingTable() -> NetlinkMessageBuilder {
        message(Int(RTM_GETNEIGH), family: UInt8(AF_BRIDGE), link: 0, state: 0)
    }

    /// `bridge fdb replace HARDWARE dev LINK dst REMOTE self permanent`
    static func set(_ entry: ForwardingEntry) -> NetlinkMessageBuilder {
        forwarding(Int(RTM_NEWNEIGH), entry, flags: NLM_F_CREATE | NLM_F_REPLACE)
    }

    /// `bridge fdb del HARDWARE dev LINK dst REMOTE self`
    static func delete(_ entry: ForwardingEntry) -> NetlinkMessageBuilder {
        forwarding(Int(RTM_DELNEIGH), entry, flags: 0)
    }

    private static func forwarding(_ type: Int, _ entry: ForwardingEntry, flags: Int32) -> NetlinkMessageBuilder {
        var message = message(
            type,
            family: UInt8(AF_BRIDGE),
            link: entry.link,
            state: Neighbour.permanent,
            isSelf: true,
            flags: flags
        )
        message.attribute(Int(NDA_DST), entry.remote.octets)
        message.attribute(Int(NDA_LLADDR), entry.hardwareAddress)
        return message
    }

    /// - Parameter isSelf: Whether to use the device's own table instead of its bridge's (`NTF_SELF`).
    static func message(
        _ type: Int,
        family: UInt8,
        link: Int32,
        state: UInt16,
        isSelf: Bool = false,
        flags: Int32 = 0
    ) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: type, flags: flags)
        message.append(family)  // ndm_family
        message.append(UInt8(0))
        message.append(UInt16(0))
        message.append(link)  // ndm_ifindex
        message.append(state)  // ndm_state
        message.append(UInt8(isSelf ? NTF_SELF : 0))  // ndm_flags
        message.append(UInt8(0))  // ndm_type
        return message
    }
}

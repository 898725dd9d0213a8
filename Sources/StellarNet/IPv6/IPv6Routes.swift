import CStellarLinux
import Glibc
import StellarCore

/// Sets the IPv6 addresses, routes and neighbours of a node's containers. All methods are idempotent, and block.
///
/// Neighbour entries are permanent on both sides, so the firewall can drop all neighbour discovery. The host's entries outlive
/// their containers. They stay correct, because an IP address always has the same MAC address.
struct IPv6Routes {
    var bridge: String

    /// Routes the addresses of the node's containers to the bridge, which needs no address of its own.
    func add(_ subnet: IPv4Subnet) throws {
        let link = try Self.link(named: bridge, in: nil)
        var route = Self.route(prefixLength: 96 + subnet.prefixLength, link: link)
        route.attribute(Int(RTA_DST.rawValue), IPv6Address(container: subnet.network).octets)
        try Self.execute([route], in: nil)
    }

    /// Gives a container its address and default route. Set its MAC address first, because that clears its neighbours.
    func connect(_ container: IPv4Address, namespace: String) throws {
        let outside = try Self.link(named: bridge, in: nil)
        let inside = try Self.link(named: ContainerNetwork.interface, in: namespace)
        let own = IPv6Address(container: container)
        try Self.execute([Self.neighbour(own, at: container.containerMAC, link: outside)], in: nil)

        var address = NetlinkMessageBuilder(type: Int(RTM_NEWADDR), flags: NLM_F_CREATE | NLM_F_EXCL)
        // struct ifaddrmsg: family, prefix length, flags, scope, interface.
        for field in [UInt8(AF_INET6), 128, UInt8(IFA_F_NODAD), 0] { address.append(field) }
        address.append(inside.index)
        address.attribute(Int(IFA_LOCAL), own.octets)
        var route = Self.route(prefixLength: 0, link: inside)
        route.attribute(Int(RTA_GATEWAY.rawValue), IPv6Address.gateway.octets)
        try Self.execute(
            [address, Self.neighbour(.gateway, at: outside.hardwareAddress, link: inside), route],
            in: namespace
        )
    }

    private static func link(named name: String, in namespace: String?) throws -> Link {
        var session = try RouteSession(namespace: namespace)
        guard let link = try session.link(named: name) else {
            throw SystemCallError(ENODEV, "look up interface \(name)")
        }
        return link
    }

    private static func route(prefixLength: Int, link: Link) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: Int(RTM_NEWROUTE), flags: NLM_F_CREATE | NLM_F_EXCL)
        // struct rtmsg: family, prefix lengths, type of service; table, protocol, scope, type; flags.
        for field in [UInt8(AF_INET6), UInt8(prefixLength), 0, 0] { message.append(field) }
        for field in [UInt8(RT_TABLE_MAIN.rawValue), UInt8(RTPROT_STATIC), 0, UInt8(RTN_UNICAST)] {
            message.append(field)
        }
        message.append(UInt32(0))
        message.attribute(Int(RTA_OIF.rawValue), number: link.index)
        return message
    }

    private static func neighbour(_ address: IPv6Address, at mac: [UInt8], link: Link) -> NetlinkMessageBuilder {
        // `NUD_PERMANENT` and `struct ndmsg` of linux/neighbour.h.
        let permanent: UInt16 = 0x80
        var message = NetlinkMessageBuilder(type: Int(RTM_NEWNEIGH), flags: NLM_F_CREATE | NLM_F_REPLACE)
        message.append(UInt8(AF_INET6))  // ndm_family
        message.append(UInt8(0))  // padding
        message.append(UInt16(0))  // padding
        message.append(link.index)  // ndm_ifindex
        message.append(permanent)  // ndm_state
        message.append(UInt8(0))  // ndm_flags
        message.append(UInt8(0))  // ndm_type
        message.attribute(Int(NDA_DST), address.octets)
        message.attribute(Int(NDA_LLADDR), mac)
        return message
    }

    private static func execute(_ requests: [NetlinkMessageBuilder], in namespace: String?) throws {
        var session = NetlinkSession(try KernelNetlinkSocket(namespace: namespace))
        for request in requests {
            try session.execute(request, "configure IPv6", ignoring: EEXIST)
        }
    }
}

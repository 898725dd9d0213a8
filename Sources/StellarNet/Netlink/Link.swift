import CStellarLinux

/// A network interface (`struct ifinfomsg` and its `IFLA_*` attributes, linux/rtnetlink.h and linux/if_link.h).
package struct Link: Sendable, Hashable {
    /// The interface's number, above 0; each namespace has its own numbers.
    package var index: Int32
    package var name: String
    /// `bridge`, `veth`, `wireguard`, …; nil for hardware and loopback (`IFLA_INFO_KIND`).
    package var kind: String?
    /// The index of the bridge that the interface is attached to (`IFLA_MASTER`).
    package var master: Int32?
    /// The MTU in bytes.
    package var mtu: UInt32
    /// Whether the interface is administratively up (`IFF_UP`), regardless of carrier.
    package var isUp: Bool
    /// Whether packets can pass: it is up and has a carrier (`IFF_RUNNING`).
    package var isRunning: Bool
    /// The link-layer address, six bytes on Ethernet.
    package var hardwareAddress: [UInt8]

    /// `IFF_UP` of `enum net_device_flags`, linux/if.h.
    static let upFlag: UInt32 = 1
    /// `IFF_RUNNING` of `enum net_device_flags`.
    static let runningFlag: UInt32 = 1 << 6
    /// `IFF_NOARP` of `enum net_device_flags`.
    static let noARPFlag: UInt32 = 1 << 7
    /// The longest name: `IFNAMSIZ` (linux/if.h) less the zero byte.
    package static let maximumNameBytes = 15

    /// Formats a hardware address as `0a:73:ac:10:00:02`.
    static func text(ofMAC bytes: [UInt8]) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined(separator: ":")
    }

    /// Returns nil unless the message is `RTM_NEWLINK` or `RTM_DELLINK`.
    init?(_ message: NetlinkMessage) throws(NetlinkFormatError) {
        guard message.header.type == RTM_NEWLINK || message.header.type == RTM_DELLINK else { return nil }
        var reader = NetlinkReader(message.payload)
        try reader.skip(4)  // family, padding, hardware type
        index = try reader.next()
        let flags = try reader.next(UInt32.self)
        (isUp, isRunning) = (flags & Self.upFlag != 0, flags & Self.runningFlag != 0)
        try reader.skip(4)  // change mask
        let attributes = try NetlinkParser.attributes(in: reader.rest)
        name = attributes[Int(IFLA_IFNAME)].map(NetlinkParser.string) ?? ""
        mtu = NetlinkParser.number(attributes[Int(IFLA_MTU)]) ?? 0
        master = NetlinkParser.number(attributes[Int(IFLA_MASTER)])
        hardwareAddress = attributes[Int(IFLA_ADDRESS)].map(Array.init) ?? []
        kind = nil
        if let information = attributes[Int(IFLA_LINKINFO)] {
            let parts = try NetlinkParser.attributes(in: information)
            kind = parts[Int(IFLA_INFO_KIND)].map(NetlinkParser.string)
        }
    }
}

/// Builds netlink requests for interfaces.
enum LinkRequest {
    /// `ip link show`
    static func list() -> NetlinkMessageBuilder {
        information(Int(RTM_GETLINK), index: 0)
    }

    /// `ip link show dev NAME`
    static func get(_ name: String) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_GETLINK), index: 0)
        message.attribute(Int(IFLA_IFNAME), string: name)
        return message
    }

    /// `ip link add NAME type bridge`. Fails if the name is in use.
    static func createBridge(_ name: String) -> NetlinkMessageBuilder {
        create(name, kind: "bridge")
    }

    private static func create(_ name: String, kind: String) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_NEWLINK), index: 0, flags: NLM_F_CREATE | NLM_F_EXCL)
        message.attribute(Int(IFLA_IFNAME), string: name)
        message.nested(Int(IFLA_LINKINFO)) { $0.attribute(Int(IFLA_INFO_KIND), string: kind) }
        return message
    }

    /// `ip link add NAME type wireguard`
    static func createWireGuard(_ name: String) -> NetlinkMessageBuilder {
        create(name, kind: "wireguard")
    }

    /// `ip link set dev INDEX type bridge no_linklocal_learn 1`
    static func disableLinkLocalLearning(_ index: Int32) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_NEWLINK), index: index)
        // struct br_boolopt_multi: the value and the mask. BR_BOOLOPT_NO_LL_LEARN is the first bit.
        let options = [UInt32(1), 1].withUnsafeBytes { Array($0) }
        message.nested(Int(IFLA_LINKINFO)) { information in
            information.attribute(Int(IFLA_INFO_KIND), string: "bridge")
            information.nested(Int(IFLA_INFO_DATA)) { $0.attribute(Int(IFLA_BR_MULTI_BOOLOPT), options) }
        }
        return message
    }

    /// `ip link set dev INDEX arp off`
    static func disableARP(_ index: Int32) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: Int(RTM_NEWLINK))
        message.appendInformation(index: index, flags: Link.noARPFlag, change: Link.noARPFlag)
        return message
    }

    /// `ip link set dev INDEX up|down`
    static func set(_ index: Int32, up: Bool) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: Int(RTM_NEWLINK))
        message.appendInformation(index: index, flags: up ? Link.upFlag : 0, change: Link.upFlag)
        return message
    }

    /// `ip link set dev INDEX mtu BYTES`
    static func set(_ index: Int32, mtu: UInt32) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_NEWLINK), index: index)
        message.attribute(Int(IFLA_MTU), number: mtu)
        return message
    }

    /// `ip link set dev INDEX group NUMBER`
    static func set(_ index: Int32, group: UInt32) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_NEWLINK), index: index)
        message.attribute(Int(IFLA_GROUP), number: group)
        return message
    }

    /// `ip link set dev INDEX address HARDWARE`
    static func set(_ index: Int32, hardwareAddress: [UInt8]) -> NetlinkMessageBuilder {
        var message = information(Int(RTM_NEWLINK), index: index)
        message.attribute(Int(IFLA_ADDRESS), hardwareAddress)
        return message
    }

    /// The values of `IPV4_DEVCONF_*` in linux/ip.h.
    enum IPv4Setting: Int {
        /// Allows packets from and to 127.0.0.0/8.
        case routeLocalnet = 26
    }

    /// `sysctl net.ipv4.conf.NAME.SETTING=1`
    static func enable(_ setting: IPv4Setting, index: Int32) -> NetlinkMessageBuilder {
        // `AF_INET`.
        let family = 2
        var message = information(Int(RTM_NEWLINK), index: index)
        message.nested(Int(IFLA_AF_SPEC)) { families in
            families.nested(family) { inet in
                inet.nested(Int(IFLA_INET_CONF)) { $0.attribute(setting.rawValue, number: UInt32(1)) }
            }
        }
        return message
    }

    /// `ip link del dev INDEX`
    static func delete(_ index: Int32) -> NetlinkMessageBuilder {
        information(Int(RTM_DELLINK), index: index)
    }

    static func information(_ type: Int, index: Int32, flags: Int32 = 0) -> NetlinkMessageBuilder {
        var message = NetlinkMessageBuilder(type: type, flags: flags)
        message.appendInformation(index: index, flags: 0, change: 0)
        return message
    }
}

extension NetlinkMessageBuilder {
    /// `struct ifinfomsg`, 16 bytes.
    mutating func appendInformation(index: Int32, flags: UInt32, change: UInt32) {
        append(UInt8(0))  // ifi_family AF_UNSPEC
        append(UInt8(0))  // padding
        append(UInt16(0))  // ifi_type
        append(index)
        append(flags)
        append(change)
    }
}

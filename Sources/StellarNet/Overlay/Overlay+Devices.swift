import CStellarLinux
import Glibc
import StellarCore

/// Manages the overlay's tunnel device and its MTU.
extension Overlay {
    /// Brings the device up with the plan's MTU, or removes the device if the plan has none.
    func ensureDevice(
        _ plan: OverlayPlan,
        in session: inout RouteSession
    ) throws -> (Link?, mtu: UInt32?, hasChanged: Bool) {
        switch plan.device {
        case nil:
            return (nil, nil, try removeDevice(in: &session))
        case .wireguard(let carrierMTU):
            let device = try wireGuardDevice(in: &session)
            let mtu = max(min(carrierMTU ?? .max, Self.ordinaryMTU), Self.minimumCarrierMTU) - Self.wireGuardOverhead
            if device.mtu != mtu { try session.setMTU(of: device, to: mtu) }
            if !device.isUp { try session.setUp(device) }
            return (device, mtu, device.mtu != mtu || !device.isUp)
        }
    }

    /// The WireGuard device, or nil.
    ///
    /// - Throws: `StellarError` if the interface has the wrong type.
    func device(in session: inout RouteSession) throws -> Link? {
        guard let link = try session.link(named: wireguardName) else { return nil }
        // A device of wireguard-go is a TUN device.
        guard link.kind == "wireguard" || link.kind == "tun" else {
            throw StellarError(
                .failedPrecondition,
                "interface \(wireguardName) exists but is not a WireGuard device "
                    + "(type: \(link.kind ?? "hardware")); rename or remove it"
            )
        }
        return link
    }

    /// Removes the device and returns whether it existed. Removing a wireguard-go device makes its process exit.
    func removeDevice(in session: inout RouteSession) throws -> Bool {
        guard let device = try device(in: &session) else { return false }
        try session.delete(device)
        return true
    }

    /// `RTNLGRP_LINK` and `RTNLGRP_IPV4_ROUTE` in linux/rtnetlink.h.
    private static let watchedGroups: [UInt32] = [1, 7]

    /// Signals when the overlay's device or routes may need to be restored.
    ///
    /// The kernel sends no notification for routes that it removes because an interface went down or lost its address. They
    /// can be added again once the interface's own route is back, so that is a signal too.
    package func losses() -> AsyncStream<Void> {
        let name = wireguardName
        return NetlinkNotifications.arrivals(family: NETLINK_ROUTE, groups: Self.watchedGroups) { datagram in
            let messages = (try? NetlinkParser.messages(in: datagram[...])) ?? []
            return messages.contains { message in
                if let link = try? Link(message) {
                    return link.name == name && (message.header.type == RTM_DELLINK || !link.isUp)
                }
                guard let route = try? Route(message) else { return false }
                let isOurs = route.origin == OverlayState.origin
                return message.header.type == RTM_DELROUTE ? isOurs : !isOurs && route.gateway == nil
            }
        }
    }

    // MARK: MTU

    /// The outer IPv6 (40), UDP (8) and WireGuard (16) headers, and the tag (16). Any tunnel may move to IPv6.
    private static let wireGuardOverhead: UInt32 = 80
    /// The Ethernet MTU.
    private static let ordinaryMTU: UInt32 = 1500
    /// Leaves containers more than the 576 bytes that every IPv4 host must take (RFC 791).
    private static let minimumCarrierMTU: UInt32 = 1000
}

import CStellarLinux
import Glibc
import StellarCore

/// Manages the overlay's tunnel device and its MTU.
extension Overlay {
    /// Creates the device that the plan needs, replaces it if its settings differ, and removes unused devices.
    func ensureDevice(
        _ plan: OverlayPlan,
        in session: inout RouteSession
    ) throws -> (Link?, mtu: UInt32?, hasChanged: Bool) {
        switch plan.device {
        case nil:
            let removed = try deviceNames.map { try removeDevice($0, in: &session) }
            return (nil, nil, removed.contains(true))
        case .vxlan(let tunnel, let hardwareAddress):
            let isReplaced = try removeDevice(wireguardName, in: &session)
            let mtu = try carrierMTU(plan, local: tunnel.local, in: &session) - VXLANTunnel.overheadBytes
            let (device, isNew) = try vxlanDevice(tunnel, hardwareAddress: hardwareAddress, mtu: mtu, in: &session)
            let isChanged = try set(device, mtu: mtu, in: &session) { session in
                try setUp(device, port: tunnel.port, in: &session)
            }
            return (device, mtu, isReplaced || isNew || isChanged)
        case .wireguard(let carrierMTU):
            let isReplaced = try removeDevice(vxlanName, in: &session)
            let device = try wireGuardDevice(in: &session)
            let mtu = max(min(carrierMTU ?? .max, Self.ordinaryMTU), Self.minimumCarrierMTU) - Self.wireGuardOverhead
            let isChanged = try set(device, mtu: mtu, in: &session) { try $0.setUp(device) }
            return (device, mtu, isReplaced || isChanged)
        }
    }

    private func set(
        _ device: Link,
        mtu: UInt32,
        in session: inout RouteSession,
        setUp: (inout RouteSession) throws -> Void
    ) throws -> Bool {
        if device.mtu != mtu { try session.setMTU(of: device, to: mtu) }
        if !device.isUp { try setUp(&session) }
        return device.mtu != mtu || !device.isUp
    }

    /// The device of this name, or nil.
    ///
    /// - Throws: `StellarError` if the interface has the wrong type.
    func device(named name: String, in session: inout RouteSession) throws -> Link? {
        guard let link = try session.link(named: name) else { return nil }
        // A device of wireguard-go is a TUN device.
        let kinds = name == vxlanName ? ["vxlan"] : ["wireguard", "tun"]
        guard let kind = link.kind, kinds.contains(kind) else {
            throw StellarError(
                .failedPrecondition,
                "interface \(name) exists but is not a \(name == vxlanName ? "VXLAN" : "WireGuard") device "
                    + "(type: \(link.kind ?? "hardware")); rename or remove it"
            )
        }
        return link
    }

    /// Removes a device and returns whether it existed. Removing a wireguard-go device makes its process exit.
    func removeDevice(_ name: String, in session: inout RouteSession) throws -> Bool {
        guard let device = try device(named: name, in: &session) else { return false }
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
        let names = Set(deviceNames)
        return NetlinkNotifications.arrivals(family: NETLINK_ROUTE, groups: Self.watchedGroups) { datagram in
            let messages = (try? NetlinkParser.messages(in: datagram[...])) ?? []
            return messages.contains { message in
                if let link = try? Link(message) {
                    return names.contains(link.name) && (message.header.type == RTM_DELLINK || !link.isUp)
                }
                guard let route = try? Route(message) else { return false }
                let isOurs = route.origin == OverlayState.origin
                return message.header.type == RTM_DELROUTE ? isOurs : !isOurs && route.gateway == nil
            }
        }
    }

    // MARK: MTU

    /// Returns the largest packet size that reaches every other node: the minimum MTU of the outgoing interfaces, their
    /// routes and the other hosts. With no other nodes, returns the MTU of the interface with this host's address.
    ///
    /// - Parameter local: The required source address.
    private func carrierMTU(
        _ plan: OverlayPlan,
        local: IPv4Address,
        in session: inout RouteSession
    ) throws -> UInt32 {
        let links = try session.links()
        let place = try session.addresses().first { $0.address == local }
        let own = links.first { $0.index == place?.link }
        guard let own else {
            throw StellarError(
                .failedPrecondition,
                "\(local) is not assigned to any interface on this host: VXLAN needs a local address "
                    + "that other nodes can reach (ClusterAddress, --bind-addr)"
            )
        }
        var narrowest: (mtu: UInt32, what: String)?
        for carrier in plan.hops {
            // Skip nodes that currently have no route.
            guard let route = try session.route(to: carrier.remote),
                let link = links.first(where: { $0.index == route.link })
            else { continue }
            let mtu = min(link.mtu, route.mtu ?? .max, carrier.mtu ?? .max)
            if mtu < narrowest?.mtu ?? .max { narrowest = (mtu, "the route to \(carrier.remote) on \(link.name)") }
        }
        let (mtu, what) = narrowest ?? (own.mtu, own.name)
        guard mtu >= Self.minimumCarrierMTU else {
            throw StellarError(
                .failedPrecondition,
                "\(what) has an MTU of \(mtu), but a tunnel needs at least \(Self.minimumCarrierMTU); raise the MTU, "
                    + "or use the overlay `routes` on all nodes"
            )
        }
        return min(mtu, Self.maximumCarrierMTU)
    }

    /// The outer IPv6 (40), UDP (8) and WireGuard (16) headers, and the tag (16). Any tunnel may move to IPv6.
    private static let wireGuardOverhead: UInt32 = 80
    /// The Ethernet MTU.
    private static let ordinaryMTU: UInt32 = 1500
    /// Leaves containers more than the 576 bytes that every IPv4 host must take (RFC 791).
    private static let minimumCarrierMTU: UInt32 = 1000
    /// The largest jumbo frame in common use. Caps loopback's MTU of 65536.
    private static let maximumCarrierMTU: UInt32 = 9216
}

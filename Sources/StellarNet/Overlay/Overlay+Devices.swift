import CStellarLinux
import Glibc
import StellarCore

/// The device that all tunnels of this host begin at, and the packets that it carries.
extension Overlay {
    /// Makes the device of the plan, replaces one with other settings, and removes those that the plan does not have.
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
        case .wireguard:
            let isReplaced = try removeDevice(vxlanName, in: &session)
            guard let device = try device(named: wireguardName, in: &session) else {
                throw NetworkError(.internalError, "interface \(wireguardName) was removed; it comes back by itself")
            }
            let mtu = try carrierMTU(plan, local: nil, in: &session) - WireGuardTunnel.overheadBytes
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
    /// - Throws: ``NetworkError`` where the interface is another program's.
    func device(named name: String, in session: inout RouteSession) throws -> Link? {
        guard let link = try session.link(named: name) else { return nil }
        // A device of wireguard-go is a TUN device.
        let kinds = name == vxlanName ? ["vxlan"] : ["wireguard", "tun"]
        guard let kind = link.kind, kinds.contains(kind) else {
            throw NetworkError(
                .failedPrecondition,
                "interface \(name) is not a \(name == vxlanName ? "VXLAN" : "WireGuard") device but "
                    + "\(link.kind ?? "hardware"); rename or remove it"
            )
        }
        return link
    }

    /// - Returns: whether there was one. A device of wireguard-go ends its process.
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
        return KernelNews.arrivals(family: NETLINK_ROUTE, groups: Self.watchedGroups) { datagram in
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

    // MARK: Packets

    /// Largest packet that arrives at every other node: the least of the interfaces that lead there, the `mtu` of those routes,
    /// and what the other hosts report. Without other nodes, that of the interface with the host's address.
    ///
    /// - Parameter local: the address that packets must come from; nil where any will do.
    private func carrierMTU(
        _ plan: OverlayPlan,
        local: IPv4Address?,
        in session: inout RouteSession
    ) throws -> UInt32 {
        let links = try session.links()
        let place = try session.addresses().first { $0.address == local }
        let own = links.first { $0.index == place?.link }
        if let local, own == nil {
            throw NetworkError(
                .failedPrecondition,
                "\(local) is on no interface of this host: VXLAN needs the address that other nodes reach it at "
                    + "(ClusterAddress, --bind-addr)"
            )
        }
        var narrowest: (mtu: UInt32, what: String)?
        for carrier in plan.carriers {
            // A node without a route at the moment does not count.
            guard let route = try session.route(to: carrier.remote),
                let link = links.first(where: { $0.index == route.link })
            else { continue }
            let mtu = min(link.mtu, route.mtu ?? .max, carrier.mtu ?? .max)
            if mtu < narrowest?.mtu ?? .max { narrowest = (mtu, "the route to \(carrier.remote), on \(link.name),") }
        }
        let (mtu, what) = narrowest ?? (own?.mtu ?? Self.ordinaryMTU, own?.name ?? "")
        guard mtu >= Self.minimumCarrierMTU else {
            throw NetworkError(
                .failedPrecondition,
                "\(what) carries packets of \(mtu) bytes; a tunnel needs \(Self.minimumCarrierMTU) or more: raise its MTU, "
                    + "or use the overlay `routes` on all nodes"
            )
        }
        return min(mtu, Self.maximumCarrierMTU)
    }

    /// Ethernet's.
    private static let ordinaryMTU: UInt32 = 1500
    /// Leaves containers more than the 576 bytes that every IPv4 host must take (RFC 791).
    private static let minimumCarrierMTU: UInt32 = 1000
    /// The largest Ethernet frames in use. Loopback's 65536 says nothing about a network.
    private static let maximumCarrierMTU: UInt32 = 9216
}

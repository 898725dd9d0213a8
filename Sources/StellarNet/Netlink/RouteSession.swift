import Glibc
package import StellarCore

/// Reads and changes the interfaces, addresses and routes of a network namespace (rtnetlink(7)).
///
/// ```swift
/// let links = try await RouteSession.open { session in try session.links() }
/// ```
/// Session methods block, so ``open(namespace:_:)`` runs the closure on one of the ``BlockingThreads``.
package struct RouteSession {
    var session: NetlinkSession

    init(_ socket: any NetlinkSocket) {
        session = NetlinkSession(socket)
    }

    /// Opens a session in the network namespace bound at `namespace`, or in the daemon's own, and runs `body` on it.
    ///
    /// - Throws: `StellarError` with the operation, the errno text and any message from the kernel.
    package static func open<Result: Sendable>(
        namespace: String? = nil,
        _ body: @escaping @Sendable (inout RouteSession) throws -> Result
    ) async throws -> Result {
        try await BlockingThreads.run {
            var session = try RouteSession(namespace: namespace)
            return try body(&session)
        }
    }

    /// A session for code on a thread of ``BlockingThreads``.
    init(namespace: String? = nil) throws(SystemCallError) {
        self.init(try KernelNetlinkSocket(namespace: namespace))
    }

    // MARK: Interfaces

    package mutating func links() throws -> [Link] {
        try session.dump(LinkRequest.list(), "list interfaces").compactMap { try Link($0) }
    }

    /// The interface of this name, or nil.
    package mutating func link(named name: String) throws -> Link? {
        try Self.checkName(name)
        do {
            return try Link(session.get(LinkRequest.get(name), "look up interface \(name)"))
        } catch let error as SystemCallError where error.number == ENODEV || error.number == ENOENT {
            return nil
        }
    }

    /// Creates and returns a bridge, which starts down.
    package mutating func createBridge(_ name: String) throws -> Link {
        try Self.checkName(name)
        try session.execute(LinkRequest.createBridge(name), "create bridge \(name)")
        guard let bridge = try link(named: name) else { throw SystemCallError(ENODEV, "look up interface \(name)") }
        return bridge
    }

    /// Creates a WireGuard device, which starts down.
    mutating func createWireGuard(_ name: String) throws {
        try Self.checkName(name)
        try session.execute(LinkRequest.createWireGuard(name), "create WireGuard device \(name)")
    }

    package mutating func setUp(_ link: Link, _ up: Bool = true) throws {
        try session.execute(LinkRequest.set(link.index, up: up), "set \(link.name) \(up ? "up" : "down")")
    }

    /// Sets the MAC address. A bridge then keeps it when its ports change.
    package mutating func setHardwareAddress(of link: Link, to address: [UInt8]) throws {
        let request = LinkRequest.set(link.index, hardwareAddress: address)
        try session.execute(request, "set the hardware address of \(link.name)")
    }

    /// Stops a bridge from learning addresses from link-local frames, which its firewall does not see.
    mutating func disableLinkLocalLearning(on bridge: Link) throws {
        try session.execute(LinkRequest.disableLinkLocalLearning(bridge.index), "configure \(bridge.name)")
    }

    mutating func enable(_ setting: LinkRequest.IPv4Setting, on link: Link) throws {
        try session.execute(LinkRequest.enable(setting, index: link.index), "enable \(setting) on \(link.name)")
    }

    package mutating func setMTU(of link: Link, to bytes: UInt32) throws {
        try session.execute(LinkRequest.set(link.index, mtu: bytes), "set the MTU of \(link.name) to \(bytes)")
    }

    /// Makes the host ignore ARP in link-local frames on a bridge port. They skip the bridge's firewall, and could fill the
    /// host's neighbour table.
    mutating func disableARP(on port: Link) throws {
        try session.execute(LinkRequest.disableARP(port.index), "configure \(port.name)")
    }

    /// Sets the interface's group, a number that firewall rules can match (`IFLA_GROUP`).
    mutating func setGroup(of link: Link, to group: UInt32) throws {
        try session.execute(LinkRequest.set(link.index, group: group), "set the group of \(link.name)")
    }

    /// Deletes the interface if it exists. Deleting one end of a veth pair deletes both.
    package mutating func delete(_ link: Link) throws {
        try session.execute(LinkRequest.delete(link.index), "delete interface \(link.name)", ignoring: ENODEV)
    }

    // MARK: Addresses

    /// The IPv4 addresses of one interface, or of all.
    package mutating func addresses(of link: Link? = nil) throws -> [InterfaceAddress] {
        let all = try session.dump(AddressRequest.list(), "list addresses").compactMap { try InterfaceAddress($0) }
        guard let link else { return all }
        return all.filter { $0.link == link.index }
    }

    /// Adds an address to the interface, unless it already has it.
    package mutating func addAddress(_ address: IPv4Address, prefixLength: Int, to link: Link) throws {
        let request = AddressRequest.add(.init(link: link.index, address: address, prefixLength: prefixLength))
        try session.execute(request, "add address \(address)/\(prefixLength) to \(link.name)", ignoring: EEXIST)
    }

    /// Removes an address if it exists.
    package mutating func deleteAddress(_ address: InterfaceAddress) throws {
        let request = AddressRequest.delete(address)
        try session.execute(
            request,
            "delete address \(address.address)/\(address.prefixLength)",
            ignoring: EADDRNOTAVAIL
        )
    }

    // MARK: Routes

    /// Returns the unicast and unreachable routes of the main table.
    package mutating func routes() throws -> [Route] {
        try session.dump(RouteRequest.list(), "list routes").compactMap { try Route($0) }
    }

    /// Returns the route to an address, or nil if there is none or the address is local.
    package mutating func route(to address: IPv4Address) throws -> Route? {
        do {
            return try Route(session.get(RouteRequest.get(address), "look up the route to \(address)"))
        } catch let error as SystemCallError where Self.noRouteErrors.contains(error.number) {
            return nil
        }
    }

    /// No route, or one of type unreachable, prohibit, blackhole (fib_props, net/ipv4/fib_semantics.c).
    private static let noRouteErrors = [ENETUNREACH, EHOSTUNREACH, EACCES, EINVAL]

    /// Adds a route. If `replacing` is true, replaces any route to the same destination.
    package mutating func addRoute(_ route: Route, replacing: Bool = true) throws {
        try session.execute(RouteRequest.add(route, replacing: replacing), "add route to \(route.destination)")
    }

    /// Deletes the route if it exists.
    package mutating func deleteRoute(_ route: Route) throws {
        try session.execute(RouteRequest.delete(route), "delete route to \(route.destination)", ignoring: ESRCH)
    }

    // MARK: Names

    /// Refuses names that the kernel would refuse with a less clear error (`dev_valid_name`, net/core/dev.c).
    static func checkName(_ name: String) throws {
        let forbidden = name.utf8.contains {
            $0 <= 0x20 || $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: ":") || $0 == 0x7f
        }
        guard !name.isEmpty, name.utf8.count <= Link.maximumNameBytes, !forbidden, name != ".", name != ".." else {
            throw StellarError(
                .invalidArgument,
                "invalid interface name \"\(name)\": use 1 to \(Link.maximumNameBytes) bytes "
                    + "without spaces, \"/\" or \":\""
            )
        }
    }
}

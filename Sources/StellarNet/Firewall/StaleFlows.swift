import CStellarLinux
import Glibc
import StellarCore

/// The UDP conntrack entries that become stale when published ports change.
///
/// The kernel translates every packet of a flow the same way as the first (linux/net/netfilter/nf_nat_core.c). A busy
/// client keeps its flow alive indefinitely, so it would keep sending to a removed container or never reach a new one.
/// TCP connections close on their own.
struct StaleFlows: Hashable {
    /// The published ports.
    var ports: [ClosedRange<UInt16>]
    /// The addresses of containers that the ports no longer forward to.
    var gone: Set<IPv4Address>
    /// Whether flows to the host itself are stale, which is the case if they started before the port was published.
    var includesHost: Bool

    /// Returns nil if the change leaves no stale flows.
    init?(from before: [PortForward], to after: [PortForward]) {
        let old = before.filter { $0.port.transport == .udp }
        let new = after.filter { $0.port.transport == .udp }
        guard old != new else { return nil }
        ports = (old + new).map(\.port.ports)
        gone = Set(old.flatMap(\.targets)).subtracting(new.flatMap(\.targets))
        includesHost = !Set(new.filter { !$0.targets.isEmpty }.map(\.port))
            .isSubset(of: old.filter { !$0.targets.isEmpty }.map(\.port))
        guard includesHost || !gone.isEmpty else { return nil }
    }

    /// The flows to replicas that a service address no longer leads to; nil if there are no such replicas.
    init?(servicesFrom before: [ServiceForward], to after: [ServiceForward]) {
        ports = [0...UInt16.max]
        gone = Set(before.flatMap(\.targets)).subtracting(after.flatMap(\.targets))
        includesHost = false
        guard !gone.isEmpty else { return nil }
    }

    /// Deletes the conntrack entries, so that the kernel evaluates the rules again. Blocks.
    func end() throws {
        var session = NetlinkSession(try KernelNetlinkSocket(protocol: NETLINK_NETFILTER))
        var gone = gone
        if includesHost {
            var routes = try RouteSession()
            gone.formUnion(try routes.addresses().map(\.address))
        }
        for flow in try session.dump(ConnectionTracking.request(.get), "list connections") {
            guard let tuples = try ConnectionTracking.Flow(flow.payload), tuples.isUDP, gone.contains(tuples.responder),
                ports.contains(where: { $0.contains(tuples.port) })
            else { continue }
            var request = ConnectionTracking.request(.delete)
            request.attribute(ConnectionTracking.original, tuples.original)
            // The entry may have expired in the meantime.
            try? session.execute(request, "end a connection")
        }
    }
}

/// Netlink access to the kernel's conntrack table (linux/netfilter/nfnetlink_conntrack.h).
enum ConnectionTracking {
    /// `enum cntl_msg_types`.
    enum Message: Int {
        case get = 1
        case delete = 2
    }

    /// `NFNL_SUBSYS_CTNETLINK` of linux/netfilter/nfnetlink.h.
    private static let subsystem = 1
    /// `CTA_TUPLE_ORIG` and `CTA_TUPLE_REPLY`, both as nested attributes.
    static let original = 1 | nested
    private static let reply = 2
    private static let nested = 0x8000

    static func request(_ message: Message) -> NetlinkMessageBuilder {
        var request = NetlinkMessageBuilder(type: subsystem << 8 | message.rawValue)
        // struct nfgenmsg: family, version, resource.
        request.append(UInt8(AF_INET))
        request.append(UInt8(0))
        request.append(UInt16(0))
        return request
    }

    /// The relevant fields of a conntrack entry.
    struct Flow: Hashable {
        var isUDP: Bool
        /// The port that the client sent to.
        var port: UInt16
        /// The address that responds.
        var responder: IPv4Address
        /// The encoded tuple that names the flow.
        var original: [UInt8]

        /// Parses a message payload, including its `struct nfgenmsg`. Returns nil for a flow without ports.
        init?(_ payload: ArraySlice<UInt8>) throws(NetlinkFormatError) {
            let attributes = try NetlinkParser.attributes(in: payload.dropFirst(4))
            guard let original = attributes[1], let reply = attributes[ConnectionTracking.reply],
                // CTA_TUPLE_IP and CTA_TUPLE_PROTO; in them CTA_IP_V4_SRC, CTA_PROTO_NUM and CTA_PROTO_DST_PORT.
                let addresses = try NetlinkParser.attributes(in: reply)[1],
                let source: UInt32 = NetlinkParser.number(try NetlinkParser.attributes(in: addresses)[1]),
                let transport = try NetlinkParser.attributes(in: original)[2]
            else { return nil }
            let members = try NetlinkParser.attributes(in: transport)
            guard let number: UInt8 = NetlinkParser.number(members[1]),
                let port: UInt16 = NetlinkParser.number(members[3])
            else { return nil }
            isUDP = Int32(number) == Int32(IPPROTO_UDP)
            self.port = UInt16(bigEndian: port)
            responder = IPv4Address(rawValue: UInt32(bigEndian: source))
            self.original = Array(original)
        }
    }
}

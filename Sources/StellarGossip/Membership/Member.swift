package import StellarCore

/// The local view of one cluster member.
///
/// A simulation holds millions of these values, so the layout matters: the fields compared for every message come
/// first, and rarely used state is boxed.
package struct Member: Sendable, Hashable {
    /// The node's name, unique in the cluster.
    package var name: String
    /// The bytes that the node announced; see ``WireAddress``.
    package var address: WireAddress
    package var port: UInt16
    package var versions: ProtocolVersions
    /// The version of the node's state (SWIM section 4.2). Only the node itself increments it.
    package var incarnation: UInt32
    package var state: NodeState
    /// Application metadata, at most ``WireLimits/metadata`` bytes.
    package var metadata: [UInt8]
    /// The time at which the member entered its current state.
    package var since: GossipTime
    /// The time at which the member was last seen alive. For a live member, the time at which it became alive.
    package var lastSeen: GossipTime
    /// The round-trip time estimate, or nil until a ping is acknowledged.
    package var roundTrip: RoundTrip?
    package var distance = NodeDistance()
    /// How many of its turns in the probe order a distant member still skips.
    var turnsToSkip: UInt8 = 0
    private var doubt = Doubt.none

    package init(
        name: String,
        address: WireAddress,
        port: UInt16,
        metadata: [UInt8],
        versions: ProtocolVersions,
        incarnation: UInt32,
        state: NodeState,
        since: GossipTime
    ) {
        self.name = name
        self.address = address
        self.port = port
        self.versions = versions
        self.incarnation = incarnation
        self.state = state
        self.metadata = metadata
        self.since = since
        lastSeen = since
    }

    /// Boxed, because almost no members are suspected.
    private indirect enum Doubt: Sendable, Hashable {
        case none
        case suspected(Suspicion)
    }

    /// The active suspicion, while the state is `suspect`.
    var suspicion: Suspicion? {
        get { if case .suspected(let suspicion) = doubt { suspicion } else { nil } }
        set { doubt = newValue.map { .suspected($0) } ?? .none }
    }

    package var endpoint: GossipEndpoint { GossipEndpoint(address: address, port: port) }

    /// Whether it takes part in the cluster: its state is `alive` or `suspect`.
    package var isPresent: Bool { state == .alive || state == .suspect }

    mutating func measured(_ sample: Duration) {
        if roundTrip == nil { roundTrip = RoundTrip(sample) } else { roundTrip?.add(sample) }
    }
}

/// The IP address and port on which a node accepts UDP and TCP traffic.
public struct GossipEndpoint: Sendable, Hashable, CustomStringConvertible {
    package var address: WireAddress
    /// The UDP and TCP port.
    public var port: UInt16

    /// The IP address, without brackets. IPv6 addresses use the notation of RFC 5952 section 4.
    public var host: String { address.description }

    /// Returns an endpoint on `127.0.0.1`. When a node binds port 0, it gets a free port.
    public static func loopback(port: UInt16 = 0) -> GossipEndpoint {
        GossipEndpoint(address: WireAddress([127, 0, 0, 1]) ?? .none, port: port)
    }

    package init(address: WireAddress, port: UInt16) {
        self.address = address
        self.port = port
    }

    /// The endpoint as `127.0.0.1:7946` or `[::1]:7946`.
    public var description: String {
        address.ipv4 == nil ? "[\(address)]:\(port)" : "\(address):\(port)"
    }
}

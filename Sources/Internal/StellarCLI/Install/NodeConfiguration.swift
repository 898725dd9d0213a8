import StellarCore

/// A daemon's configuration file, which keeps the settings that the installer does not know. Names match in any case.
struct NodeConfiguration: Equatable {
    static let apiPort = 9000
    static let gossipPort = 7946
    private static let maximumBytes = 1 << 20
    /// The settings that a new node does not inherit from the cluster.
    private static let perNode = [
        "NodeID", "NodeLabels", "GRPCAddress", "ClusterAddress", "AdvertiseAddress", "Peers", "JoinToken", "DataDir",
        "StateDir", "GatewayAddress", "EventsAddress", "EventsClusterAddress", "EventsHTTPAddress",
    ]

    private var members: [JSONNode.Member] = []

    /// Returns nil unless the text is empty or a JSON object.
    init?(_ text: String) {
        guard !text.isEmpty else { return }
        guard let members = (try? JSONReader.read(Array(text.utf8), maximumSize: Self.maximumBytes))?.objectMembers
        else { return nil }
        self.members = members
    }

    var text: String { JSONNode(.object(members)).text(indented: true) }

    subscript(name: String) -> String? {
        get { index(of: name).flatMap { members[$0].node.scalar } }
        set { set(name, to: newValue.map { JSONNode(.string($0)) }) }
    }

    /// The address at which other nodes reach this one, if the file has it.
    var address: IPv4Address? {
        (self["AdvertiseAddress"] ?? self["ClusterAddress"]).flatMap { IPv4Address(ignoringPort: $0) }
    }

    /// - Parameter local: The address to listen on, which differs from `advertised` behind NAT.
    mutating func setAddresses(advertised: IPv4Address, local: IPv4Address) {
        self["GRPCAddress"] = "\(local):\(Self.apiPort)"
        self["ClusterAddress"] = "\(local):\(Self.gossipPort)"
        self["AdvertiseAddress"] = "\(advertised):\(Self.gossipPort)"
    }

    mutating func setPeer(_ address: IPv4Address?) {
        set("Peers", to: address.map { JSONNode(.array([JSONNode(.string("\($0):\(Self.gossipPort)"))])) })
    }

    /// Copies another node's settings, except the node-specific ones.
    mutating func inherit(from other: NodeConfiguration) {
        var shared = other
        for name in Self.perNode { shared.set(name, to: nil) }
        for member in shared.members { set(member.name, to: member.node) }
    }

    private func index(of name: String) -> Int? { members.firstIndex { $0.name.lowercased() == name.lowercased() } }

    private mutating func set(_ name: String, to node: JSONNode?) {
        let range = index(of: name).map { $0..<$0 + 1 } ?? members.endIndex..<members.endIndex
        members.replaceSubrange(range, with: node.map { [JSONNode.Member(name, $0)] } ?? [])
    }

    static func == (a: Self, b: Self) -> Bool { a.text == b.text }
}

extension IPv4Address {
    /// Parses `ADDRESS` or `ADDRESS:PORT`.
    init?(ignoringPort text: String) { self.init(String(text.prefix { $0 != ":" })) }
}

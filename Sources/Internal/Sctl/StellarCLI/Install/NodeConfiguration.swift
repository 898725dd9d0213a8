import StellarCore

/// A daemon's configuration file, which keeps the settings that the installer does not know. Names match in any case.
struct NodeConfiguration: Equatable {
    static let gossipPort = 7946
    private static let maximumBytes = 1 << 20
    /// The settings that a new node does not inherit from the cluster.
    private static let perNode = [
        "NodeID", "NodeLabels", "GRPCAddress", "ClusterAddress", "AdvertiseAddress", "Peers", "JoinToken", "DataDir",
        "StateDir", "GatewayAddress", "EventsAddress", "EventsClusterAddress", "EventsHTTPAddress", "PublicAddress",
        "PeerCredential", "MayCreateCluster",
    ]

    private var members: [JSONNode.Member] = []

    /// Returns nil unless the text is empty or a JSON object.
    init?(_ text: String) {
        guard !text.isEmpty else { return }
        guard
            let members =
                (try? JSONReader.read(TextFile(Array(text.utf8)).validated(), maximumSize: Self.maximumBytes))?
                .objectMembers
        else { return nil }
        self.members = members
    }

    var text: String { JSONNode(.object(members)).text(indented: true) }

    subscript(name: String) -> String? {
        get { index(of: name).flatMap { members[$0].node.scalar } }
        set { set(name, to: newValue.map { JSONNode(.string($0)) }) }
    }

    mutating func setMayCreateCluster(_ may: Bool) { set("MayCreateCluster", to: may ? nil : JSONNode(.bool(false))) }

    var apiPort: Int { self["GRPCAddress"]?.split(separator: ":").last.flatMap { Int($0) } ?? 9000 }
    var wireguardPort: Int { self["WireGuardPort"].flatMap { Int($0) } ?? ClusterListener.defaultWireGuardPort }
    /// The ports at which the node accepts WireGuard tunnels.
    var tunnelPorts: [String] { ["\(apiPort)/tcp", "\(wireguardPort)/udp"] }
    private var addressBesideForward: String { "127.0.0.2:\(apiPort)" }

    /// The daemon's ports and their purposes, for the user.
    var portSummary: String {
        let gateway =
            self["GatewayAddress"]?.split(separator: ":").last.map { "\($0)/tcp (HTTP API), " } ?? ""
        return "\(apiPort)/tcp (API), \(gateway)and \(Self.gossipPort) or \(wireguardPort)/udp (between nodes)"
    }

    /// Takes the ports of a node in the cluster that this one joins.
    mutating func usePorts(of other: NodeConfiguration) {
        self["GRPCAddress"] = "0.0.0.0:\(other.apiPort)"
        if let index = other.index(of: "WireGuardPort") { set("WireGuardPort", to: other.members[index].node) }
    }

    /// The address at which other nodes reach this one, if the file has it.
    var address: IPv4Address? {
        (self["AdvertiseAddress"] ?? self["ClusterAddress"]).flatMap { IPv4Address(ignoringPort: $0) }
    }

    /// Sets the address at which other nodes reach this one. An address that the daemon detects is left out unless the user
    /// chose it, so that it may change.
    mutating func setAddress(_ address: IPv4Address?, isChosen: Bool, on network: ServerNetwork) {
        self["GRPCAddress"] = "0.0.0.0:\(apiPort)"
        self["ClusterAddress"] = nil
        self["AdvertiseAddress"] = nil
        guard let address, isChosen || address != network.detected else { return }
        self["AdvertiseAddress"] = "\(address):\(Self.gossipPort)"
        // Behind NAT, no interface has the advertised address.
        let local = network.addresses.contains("\(address)") ? address : network.source
        if let local, local != network.detected { self["ClusterAddress"] = "\(local):\(Self.gossipPort)" }
    }

    /// The `PublicAddress` setting, if it is a DNS name.
    var publicName: String? {
        guard let text = self["PublicAddress"], text.contains("."), !text.contains(":") else { return nil }
        return IPv4Address(text) == nil ? text : nil
    }

    /// - Parameter name: The peer's DNS name, which still leads to it after its address has changed.
    mutating func setPeer(_ address: String?, name: String? = nil) {
        let hosts: [String] = [address, name].compactMap { $0 }.map { $0.contains(":") ? "[\($0)]" : $0 }
        let peers = hosts.map { JSONNode(.string("\($0):\(Self.gossipPort)")) }
        set("Peers", to: address.map { _ in JSONNode(.array(peers)) })
    }

    /// Like ``setPeer(_:name:)``, but keeps the other peers.
    mutating func addPeer(_ address: String, name: String? = nil) {
        let old = peers
        setPeer(address, name: name)
        let new = peers
        peers = new + old.filter { !new.contains($0) }
    }

    private(set) var peers: [String] {
        get { index(of: "Peers").flatMap { members[$0].node.arrayElements }?.compactMap { $0.scalar } ?? [] }
        set { self.set("Peers", to: JSONNode(.array(newValue.map { JSONNode(.string($0)) }))) }
    }

    /// Makes the daemon call the forward of ``RemoteHost/forwardAPI(to:port:)``. A daemon calls its peers on its own API port,
    /// so its API has to move to another address. It still answers inside the tunnel.
    mutating func useForward() {
        self["GRPCAddress"] = addressBesideForward
        addPeer("127.0.0.1")
    }

    /// Undoes the ``useForward()`` of an interrupted command.
    mutating func stopUsingForward() {
        guard self["GRPCAddress"] == addressBesideForward else { return }
        self["GRPCAddress"] = "0.0.0.0:\(apiPort)"
        peers = peers.filter { !$0.hasPrefix("127.0.0.1:") }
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

import FoundationEssentials
package import StellarCore
package import StellarStore

/// What each node reports of itself, in the replicated store, under keys that begin with its name: `<node>/info` is
/// its machine, `<node>/network` where its containers are reached, `<node>/proxy` that it has a proxy,
/// `<node>/slots/<container id>` what one of its slots does, `<node>/volumes/<volume id>` that it has a volume,
/// `<node>/commands/<app>` a command that it is preparing, `<node>/trouble` why it cannot run containers. Other nodes write only
/// `<node>/schedule`, whether it gets containers, and the deletes of `cluster forget`.
package enum NodeStatusKeys {
    private static let info = "info"
    private static let network = "network"
    private static let proxy = "proxy"

    /// The beginning of all keys of a node.
    package static func prefix(_ node: String) -> String { escaped(node) + "/" }

    package static func infoKey(_ node: String) -> StoreKey {
        StoreKey(StoreBucket.nodes, prefix(node) + info)
    }

    package static func networkKey(_ node: String) -> StoreKey {
        StoreKey(StoreBucket.nodes, prefix(node) + network)
    }

    /// There while the node's proxy runs, or could run (``SharedCertificates/Ability``).
    package static func proxyKey(_ node: String) -> StoreKey {
        StoreKey(StoreBucket.nodes, prefix(node) + proxy)
    }

    package static func scheduleKey(_ node: String) -> StoreKey {
        StoreKey(StoreBucket.nodes, prefix(node) + "schedule")
    }

    package static func troubleKey(_ node: String) -> StoreKey {
        StoreKey(StoreBucket.nodes, prefix(node) + "trouble")
    }

    package static func slotKey(_ node: String, _ id: ContainerID) -> StoreKey {
        StoreKey(StoreBucket.nodes, "\(prefix(node))slots/\(id)")
    }

    static func volumePrefix(_ node: String) -> String { prefix(node) + "volumes/" }

    package static func volumeKey(_ node: String, _ id: VolumeID) -> StoreKey {
        StoreKey(StoreBucket.nodes, volumePrefix(node) + id.description)
    }

    /// The node and the volume of a key; nil where the key is no volume's.
    package static func volume(_ key: String) -> (node: String, id: VolumeID)? {
        let parts = key.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 3, parts[1] == "volumes", let id = VolumeID(String(parts[2])) else { return nil }
        return (unescaped(parts[0]), id)
    }

    package static func commandPrefix(_ node: String) -> String { prefix(node) + "commands/" }

    package static func commandKey(_ node: String, _ app: String) -> StoreKey {
        StoreKey(StoreBucket.nodes, commandPrefix(node) + app)
    }

    /// The node of a key; nil where the key is no command's.
    package static func node(ofCommand key: String) -> String? {
        let parts = key.split(separator: "/", omittingEmptySubsequences: false)
        return parts.count == 3 && parts[1] == "commands" ? unescaped(parts[0]) : nil
    }

    /// The node and the slot of a key; nil where the key is no slot's.
    package static func slot(_ key: String) -> (node: String, id: ContainerID)? {
        let parts = key.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 3, parts[1] == "slots", let id = ContainerID(String(parts[2])) else { return nil }
        return (unescaped(parts[0]), id)
    }

    /// The node of a key; nil where it is no node's machine.
    package static func node(ofInfo key: String) -> String? { node(of: key, info) }

    /// The node of a key; nil where it is no node's network.
    package static func node(ofNetwork key: String) -> String? { node(of: key, network) }

    private static func node(of key: String, _ fact: String) -> String? {
        guard key.hasSuffix(fact) else { return nil }
        let parts = key.split(separator: "/", omittingEmptySubsequences: false)
        return parts.count == 2 && parts[1] == fact ? unescaped(parts[0]) : nil
    }

    /// A node may be named anything; a slash would end its name.
    private static func escaped(_ node: String) -> String {
        guard node.utf8.contains(where: { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "/") }) else { return node }
        return node.replacing("%", with: "%25").replacing("/", with: "%2F")
    }

    private static func unescaped(_ text: Substring) -> String {
        guard text.utf8.contains(UInt8(ascii: "%")) else { return String(text) }
        return String(text).replacing("%2F", with: "/").replacing("%25", with: "%")
    }
}

/// A fact as it is stored: JSON, in which the same fact has the same bytes.
package protocol StoredValue: Codable, Sendable, Hashable {}

extension StoredValue {
    /// - Throws: `DecodingError`.
    package init(decoding bytes: [UInt8]) throws { self = try JSONDecoder().decode(Self.self, from: Data(bytes)) }

    package var encoded: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return Array((try? encoder.encode(self)) ?? Data())
    }

    /// nil for what cannot be decoded: another version's, or nonsense.
    package init?(_ bytes: [UInt8]) {
        guard let fact = try? JSONDecoder().decode(Self.self, from: Data(bytes)) else { return nil }
        self = fact
    }
}

/// A node's machine.
extension NodeCapacity: StoredValue {}

/// What a slot does, as its node reports it.
package struct ReplicaStatus: StoredValue {
    package struct Port: Sendable, Hashable, Codable {
        package var service: String
        package var `protocol`: String
        package var port: UInt16

        package init(_ endpoint: Endpoint) {
            (service, `protocol`, port) = (endpoint.service, endpoint.protocol.rawValue, endpoint.port)
        }
    }

    package var state: Reported<SlotState>
    package var address: String?
    package var pid: UInt32 = 0
    /// Seconds since 1970.
    package var startedAt: Int64 = 0
    package var restarts = 0
    /// For the next start of the daemon; nil is 0.
    package var restartsInARow: Int?
    /// For the next start of the daemon: the id of the process that ended last; nil if no process has ended.
    package var endedPID: UInt32?
    /// For the next start of the daemon: its process ended for good; nil is false.
    package var isOver: Bool?
    package var reason = ""
    /// The last lines that its process printed before it ended; nil is none.
    package var output: [String]?
    /// When it is started again, in seconds since 1970; nil if that is not planned.
    package var nextTry: Int64?
    /// What checks show; nil where nothing checks it.
    package var health: Reported<Health>?
    /// What the checks say that failed; nil is nothing.
    package var healthReason: String?
    package var endpoints: [Port] = []
    /// What it is, or is about to be, made from.
    package var specification: SpecificationHash?

    package init(_ status: SlotStatus, endpoints: [Endpoint], specification: SpecificationHash? = nil) {
        state = .known(status.state)
        address = status.address?.description
        (pid, startedAt, restarts, reason) = (status.pid, status.startedAt, status.restarts, status.reason)
        if status.restartsInARow > 0 { restartsInARow = status.restartsInARow }
        if status.endedPID > 0 { endedPID = status.endedPID }
        if status.isOver { isOver = true }
        if !status.output.isEmpty { output = status.output }
        if status.nextTry > 0 { nextTry = status.nextTry }
        health = status.health.map { .known($0) }
        if !status.healthReason.isEmpty { healthReason = status.healthReason }
        self.endpoints = endpoints.map(Port.init)
        self.specification = specification
    }

    /// As others find it; nil unless it runs.
    package var replica: Replica? {
        guard state == .known(.running), let address = address.flatMap({ IPv4Address($0) }) else { return nil }
        var replica = Replica(address: address, endpoints: endpoints, startedAt: startedAt, pid: pid)
        replica.isServing = health.map { $0 == .known(.healthy) } ?? true
        return replica
    }
}

extension StorePort {
    /// The nodes that have reported facts, and were not forgotten.
    package var machines: [String] {
        entries(StoreBucket.nodes).compactMap { NodeStatusKeys.node(ofInfo: $0.key.key) }
    }

    /// What a node reports of its machine.
    package func capacity(of node: String) -> NodeCapacity? {
        entry(StoreBucket.nodes, NodeStatusKeys.infoKey(node).key)?.value.flatMap { NodeCapacity($0) }
    }

    /// What a node reports of its network.
    package func network(of node: String) -> NetworkStatus? {
        entry(StoreBucket.nodes, NodeStatusKeys.networkKey(node).key)?.value.flatMap { NetworkStatus($0) }
    }

    /// What a node reports of one of its slots.
    package func fact(of id: ContainerID, on node: String) -> ReplicaStatus? { report(of: id, on: node)?.fact }

    /// The same, and when it was reported, in seconds since 1970.
    package func report(of id: ContainerID, on node: String) -> (fact: ReplicaStatus, time: Int64)? {
        guard let entry = entry(StoreBucket.nodes, NodeStatusKeys.slotKey(node, id).key),
            let fact = entry.value.flatMap({ ReplicaStatus($0) })
        else { return nil }
        return (fact, AppVersion.Write(entry).time)
    }
}

extension ReplicaStatus {
    /// The state and its reason: `failed: it ended with status 1`.
    package var summary: String { reason.isEmpty ? state.rawValue : "\(state.rawValue): \(reason)" }
}

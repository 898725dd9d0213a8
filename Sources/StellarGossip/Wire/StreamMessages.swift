// Messages that are sent only over TCP (memberlist, `net.go`): push/pull and error responses.

/// The state of a node as its peers see it (memberlist's `NodeStateType`).
public enum NodeState: UInt8, Sendable, Hashable, CaseIterable {
    /// The node responds to probes.
    case alive = 0
    /// The node missed a probe. It is declared dead unless it refutes the suspicion in time (SWIM section 4.2).
    case suspect = 1
    /// The node stopped responding.
    case dead = 2
    /// The node announced that it was leaving.
    case left = 3
}

/// The header of a push/pull, which gives the size of the state that follows.
package struct PushPullHeader: Sendable, Hashable {
    package var nodes: Int
    /// Bytes of the application's state, which follows the nodes.
    package var userStateLength: Int
    /// Whether the sender joins with this push/pull.
    package var isJoin: Bool
}

/// One node of a push/pull.
package struct PushPullNode: Sendable, Hashable {
    package var name: String
    package var address: WireAddress
    package var port: UInt16
    package var metadata: [UInt8]
    package var incarnation: UInt32
    package var state: NodeState
    package var versions: ProtocolVersions?

    package init(
        name: String,
        address: WireAddress,
        port: UInt16,
        metadata: [UInt8] = [],
        incarnation: UInt32,
        state: NodeState,
        versions: ProtocolVersions? = .ours
    ) {
        self.name = name
        self.address = address
        self.port = port
        self.metadata = metadata
        self.incarnation = incarnation
        self.state = state
        self.versions = versions
    }
}

/// The response of a peer that could not decode the message of a stream.
package struct RemoteFailure: Sendable, Hashable {
    package var text: String

    package init(_ text: String) {
        self.text = text
    }
}

extension PushPullHeader {
    func encode(to writer: inout MessagePackWriter) {
        writer.map(3)
        writer.key("Join")
        writer.bool(isJoin)
        writer.key("Nodes")
        writer.signed(nodes)
        writer.key("UserStateLen")
        writer.signed(userStateLength)
    }

    init(from reader: inout MessagePackReader) throws(WireError) {
        self.init(nodes: 0, userStateLength: 0, isJoin: false)
        try reader.fields { (reader, key) throws(WireError) in
            switch key {
            case "Nodes": nodes = Int(try reader.unsigned(maximum: UInt64(WireLimits.nodesPerPushPull)))
            case "UserStateLen":
                userStateLength = Int(try reader.unsigned(maximum: UInt64(WireLimits.streamState)))
            case "Join": isJoin = try reader.bool()
            default: return false
            }
            return true
        }
    }
}

extension PushPullNode {
    func encode(to writer: inout MessagePackWriter) {
        writer.map(7)
        writer.key("Addr")
        writer.byteArray(address.bytes)
        writer.key("Incarnation")
        writer.unsigned(incarnation)
        writer.key("Meta")
        writer.byteArray(metadata)
        writer.key("Name")
        writer.string(name)
        writer.key("Port")
        writer.unsigned(port)
        writer.key("State")
        writer.signed(Int(state.rawValue))
        writer.key("Vsn")
        writer.byteArray(versions?.bytes ?? [])
    }

    init(from reader: inout MessagePackReader) throws(WireError) {
        var message = PushPullNode(name: "", address: .none, port: 0, incarnation: 0, state: .alive, versions: nil)
        try reader.fields { (reader, key) throws(WireError) in
            switch key {
            case "Addr": message.address = try reader.address()
            case "Incarnation": message.incarnation = try reader.uint32()
            case "Meta": message.metadata = try reader.metadata()
            case "Name": message.name = try reader.nodeName()
            case "Port": message.port = try reader.uint16()
            case "State":
                let value = UInt8(truncatingIfNeeded: try reader.unsigned(maximum: 255))
                guard let state = NodeState(rawValue: value) else { throw .outOfRange }
                message.state = state
            case "Vsn": message.versions = ProtocolVersions(try reader.byteSlice(maximum: 6))
            default: return false
            }
            return true
        }
        self = message
    }
}

/// The whole state of a node, as each side of a push/pull sends it.
package struct PushPull: Sendable, Hashable {
    package var nodes: [PushPullNode]
    package var isJoin: Bool
    /// Opaque application state. Serf uses it for its clocks.
    package var userState: [UInt8] = []
    /// Errors for received nodes that were omitted from ``nodes``. An invalid node does not affect the others.
    package var refused: [WireError] = []

    package init(nodes: [PushPullNode], isJoin: Bool, userState: [UInt8] = []) {
        self.nodes = nodes
        self.isJoin = isJoin
        self.userState = userState
    }

    func encoded() -> [UInt8] {
        var writer = MessagePackWriter(.pushPull)
        PushPullHeader(nodes: nodes.count, userStateLength: userState.count, isJoin: isJoin).encode(to: &writer)
        for node in nodes { node.encode(to: &writer) }
        return writer.bytes + userState
    }

    /// Decodes the bytes after the type byte.
    ///
    /// - Throws: `truncated` while it is incomplete.
    init(from reader: inout MessagePackReader) throws(WireError) {
        let header = try PushPullHeader(from: &reader)
        var nodes: [PushPullNode] = []
        var refused: [WireError] = []
        for _ in 0..<header.nodes {
            var next = reader
            do throws(WireError) {
                nodes.append(try PushPullNode(from: &next))
                reader = next
            } catch {
                guard error == .name || error == .metadata else { throw error }
                refused.append(error)
                try reader.skip()
            }
        }
        guard reader.remaining >= header.userStateLength else { throw .truncated }
        self.init(nodes: nodes, isJoin: header.isJoin, userState: Array(reader.rest.prefix(header.userStateLength)))
        self.refused = refused
    }
}

extension RemoteFailure {
    func encoded() -> [UInt8] {
        var writer = MessagePackWriter(.failure)
        writer.map(1)
        writer.key("Error")
        writer.string(text)
        return writer.bytes
    }

    init(from reader: inout MessagePackReader) throws(WireError) {
        var text = ""
        try reader.fields { (reader, key) throws(WireError) in
            guard key == "Error" else { return false }
            text = try reader.string(maximum: WireLimits.failureText)
            return true
        }
        self.init(text)
    }
}

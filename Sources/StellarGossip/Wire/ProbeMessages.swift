// The messages of the failure detector (SWIM section 3.1; Lifeguard section IV).
//
// Each type encodes its fields sorted by name, as go-msgpack encodes structs.

/// Requests an acknowledgement from a node.
package struct Ping: Sendable, Hashable {
    package var sequence: UInt32
    /// The name of the target: a node that took over the address of another must not answer in its place.
    package var node: String
    /// The address to send the acknowledgement to. If ``WireAddress/none``, the datagram's source is used.
    package var sourceAddress: WireAddress = .none
    package var sourcePort: UInt16 = 0
    package var sourceNode = ""
    /// A checksum of the sender's member list, for the target to compare with its own. memberlist ignores this field.
    package var view: UInt32?

    package init(sequence: UInt32, node: String) {
        self.sequence = sequence
        self.node = node
    }
}

/// Asks a node to ping another node and relay the acknowledgement.
package struct IndirectPing: Sendable, Hashable {
    package var sequence: UInt32
    package var target: WireAddress
    package var port: UInt16
    package var node: String
    /// Whether the sender wants a ``NegativeAcknowledgement`` if the target does not answer.
    package var wantsNack: Bool
    package var sourceAddress: WireAddress = .none
    package var sourcePort: UInt16 = 0
    package var sourceNode = ""

    package init(sequence: UInt32, target: WireAddress, port: UInt16, node: String, wantsNack: Bool) {
        self.sequence = sequence
        self.target = target
        self.port = port
        self.node = node
        self.wantsNack = wantsNack
    }
}

/// The response to a ping, from the node itself or through a helper.
package struct Acknowledgement: Sendable, Hashable {
    package var sequence: UInt32
    /// An opaque application payload. Serf uses it for network coordinates.
    package var payload: [UInt8] = []
    /// The ping's ``Ping/view``, if the target has the same member list.
    package var view: UInt32?

    package init(sequence: UInt32) {
        self.sequence = sequence
    }
}

/// A nack, sent by a helper whose relayed ping timed out (Lifeguard section IV.A).
package struct NegativeAcknowledgement: Sendable, Hashable {
    package var sequence: UInt32

    package init(sequence: UInt32) {
        self.sequence = sequence
    }
}

extension Ping {
    func encoded() -> [UInt8] {
        var writer = MessagePackWriter(.ping)
        writer.map((view == nil ? 2 : 3) + sourceFields(sourceAddress, sourcePort, sourceNode))
        writer.key("Node")
        writer.string(node)
        writer.key("SeqNo")
        writer.unsigned(sequence)
        writer.source(sourceAddress, sourcePort, sourceNode)
        writer.view(view)
        return writer.bytes
    }

    init(from reader: inout MessagePackReader) throws(WireError) {
        self.init(sequence: 0, node: "")
        try reader.fields { (reader, key) throws(WireError) in
            switch key {
            case "Node": node = try reader.nodeName()
            case "SeqNo": sequence = try reader.uint32()
            case "SourceAddr": sourceAddress = try reader.address()
            case "SourcePort": sourcePort = try reader.uint16()
            case "SourceNode": sourceNode = try reader.nodeName()
            case "View": view = try reader.uint32()
            default: return false
            }
            return true
        }
    }
}

extension IndirectPing {
    func encoded() -> [UInt8] {
        var writer = MessagePackWriter(.indirectPing)
        writer.map(5 + sourceFields(sourceAddress, sourcePort, sourceNode))
        writer.key("Nack")
        writer.bool(wantsNack)
        writer.key("Node")
        writer.string(node)
        writer.key("Port")
        writer.unsigned(port)
        writer.key("SeqNo")
        writer.unsigned(sequence)
        writer.source(sourceAddress, sourcePort, sourceNode)
        writer.key("Target")
        writer.byteArray(target.bytes)
        return writer.bytes
    }

    init(from reader: inout MessagePackReader) throws(WireError) {
        self.init(sequence: 0, target: .none, port: 0, node: "", wantsNack: false)
        try reader.fields { (reader, key) throws(WireError) in
            switch key {
            case "Nack": wantsNack = try reader.bool()
            case "Node": node = try reader.nodeName()
            case "Port": port = try reader.uint16()
            case "SeqNo": sequence = try reader.uint32()
            case "SourceAddr": sourceAddress = try reader.address()
            case "SourcePort": sourcePort = try reader.uint16()
            case "SourceNode": sourceNode = try reader.nodeName()
            case "Target": target = try reader.address()
            default: return false
            }
            return true
        }
    }
}

extension Acknowledgement {
    func encoded() -> [UInt8] {
        var writer = MessagePackWriter(.acknowledgement)
        writer.map(view == nil ? 2 : 3)
        writer.key("Payload")
        writer.byteArray(payload)
        writer.key("SeqNo")
        writer.unsigned(sequence)
        writer.view(view)
        return writer.bytes
    }

    init(from reader: inout MessagePackReader) throws(WireError) {
        self.init(sequence: 0)
        try reader.fields { (reader, key) throws(WireError) in
            switch key {
            case "Payload": payload = try reader.byteArray(maximum: WireLimits.payload)
            case "SeqNo": sequence = try reader.uint32()
            case "View": view = try reader.uint32()
            default: return false
            }
            return true
        }
    }
}

extension NegativeAcknowledgement {
    func encoded() -> [UInt8] {
        var writer = MessagePackWriter(.negativeAcknowledgement)
        writer.map(1)
        writer.key("SeqNo")
        writer.unsigned(sequence)
        return writer.bytes
    }

    init(from reader: inout MessagePackReader) throws(WireError) {
        self.init(sequence: 0)
        try reader.fields { (reader, key) throws(WireError) in
            guard key == "SeqNo" else { return false }
            sequence = try reader.uint32()
            return true
        }
    }
}

/// How many of the three fields about the sender are written: empty ones are omitted.
private func sourceFields(_ address: WireAddress, _ port: UInt16, _ node: String) -> Int {
    (address.isEmpty ? 0 : 1) + (port == 0 ? 0 : 1) + (node.isEmpty ? 0 : 1)
}

extension MessagePackWriter {
    fileprivate mutating func view(_ checksum: UInt32?) {
        guard let checksum else { return }
        key("View")
        unsigned(checksum)
    }

    fileprivate mutating func source(_ address: WireAddress, _ port: UInt16, _ node: String) {
        if !address.isEmpty {
            key("SourceAddr")
            byteArray(address.bytes)
        }
        if !node.isEmpty {
            key("SourceNode")
            string(node)
        }
        if port != 0 {
            key("SourcePort")
            unsigned(port)
        }
    }
}

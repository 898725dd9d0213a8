public import StellarCore
import StellarPlatform
import SwiftProtobuf

extension ClusterNode {
    /// Creates a protobuf message from a node's ID, address and labels.
    public init(_ node: Node) {
        self.init()
        id = node.id
        address = node.address
        labels = node.labels.dictionary
    }
}

extension Node {
    /// Creates a node from a protobuf message. Its `capacity` is `nil`.
    public init(_ message: ClusterNode) {
        self.init(id: message.id, address: message.address, labels: Labels(message.labels))
    }
}

extension NameserverRecordType {
    /// Creates the protobuf enum value for a record type.
    public init(_ kind: Record.Kind) {
        switch kind {
        case .a: self = .a
        case .cname: self = .cname
        case .mx: self = .mx
        case .txt: self = .txt
        case .srv: self = .srv
        case .aaaa: self = .aaaa
        case .caa: self = .caa
        }
    }
}

extension Record.Kind {
    /// Creates a record type from its protobuf enum value.
    ///
    /// - Throws: `RecordError` if the value is `unknown` or unrecognized.
    public init(_ type: NameserverRecordType) throws(RecordError) {
        switch type {
        case .a: self = .a
        case .cname: self = .cname
        case .mx: self = .mx
        case .txt: self = .txt
        case .srv: self = .srv
        case .aaaa: self = .aaaa
        case .caa: self = .caa
        case .unknown: throw RecordError("the record has no type; set A, AAAA, CNAME, MX, TXT, SRV or CAA")
        case .UNRECOGNIZED(let number):
            throw RecordError(
                "invalid record type \(number): use 1 (A), 2 (CNAME), 3 (MX), 4 (TXT), 5 (SRV), 6 (AAAA) or 7 (CAA)"
            )
        }
    }
}

extension NameserverRecord {
    /// Creates a protobuf message from a record.
    ///
    /// SRV options are written twice: in `srv`, and as JSON in `options` for clients of the original Stellar.
    public init(_ record: Record) {
        self.init()
        type = NameserverRecordType(record.type)
        name = record.name
        value = record.value
        ttl = record.timeToLive
        if let srv = record.options {
            options.typeURL = Record.SRVOptions.typeURL
            options.value = Data(srv.goJSON)
            (self.srv.service, self.srv.protocol) = (srv.service, srv.protocol)
            self.srv.priority = UInt32(srv.priority)
            (self.srv.weight, self.srv.port) = (UInt32(srv.weight), UInt32(srv.port))
        }
    }

    /// A copy of the record without the legacy `options` field. The `srv` field is kept.
    public var typed: NameserverRecord {
        var record = self
        record.clearOptions()
        return record
    }
}

extension Record {
    /// Creates a record from a protobuf message.
    ///
    /// The name and the value are not checked; call `validate()` for that. Options are ignored unless the type is SRV.
    ///
    /// - Throws: `RecordError` if the type or the SRV options are invalid.
    public init(_ message: NameserverRecord) throws(RecordError) {
        let kind = try Kind(message.type)
        self.init(type: kind, name: message.name, value: message.value, timeToLive: message.ttl)
        guard kind == .srv else { return }
        if message.hasSrv {
            options = try SRVOptions(message.srv)
            return
        }
        guard message.hasOptions, !message.options.typeURL.isEmpty else { return }
        guard message.options.typeURL == SRVOptions.typeURL else {
            let url = message.options.typeURL.prefix(80)
            throw RecordError(
                "the options of SRV record \(message.name) have the type \"\(url)\"; use \"\(SRVOptions.typeURL)\""
            )
        }
        options = try SRVOptions(goJSON: Array(message.options.value))
    }
}

extension Record.SRVOptions {
    fileprivate init(_ message: NameserverSRVOptions) throws(RecordError) {
        func number(_ name: String, _ value: UInt32) throws(RecordError) -> UInt16 {
            guard let number = UInt16(exactly: value) else {
                throw RecordError("srv.\(name): \(value) is not a number from 0 to 65535")
            }
            return number
        }
        self.init(
            service: message.service,
            protocol: message.protocol,
            priority: try number("priority", message.priority),
            weight: try number("weight", message.weight),
            port: try number("port", message.port)
        )
    }

    /// The type URL that the original Stellar uses for SRV options.
    public static let typeURL = "stellar.io/services/nameserver/types.SRVOptions"
    /// The maximum size of the JSON-encoded options, in bytes.
    private static let maximumSize = 4096

    /// The options as UTF-8 JSON in the original Stellar's format, such as
    /// `{"Service":"web","Protocol":"http","Priority":0,"Weight":0,"Port":80}`.
    public var goJSON: [UInt8] {
        var members = ObjectBuilder()
        members.add("Service", .string(service))
        members.add("Protocol", .string(`protocol`))
        members.add("Priority", .number("\(priority)"))
        members.add("Weight", .number("\(weight)"))
        members.add("Port", .number("\(port)"))
        return Array(members.node.text(indented: false).utf8)
    }

    /// Decodes options in the format of ``goJSON``.
    ///
    /// As in Go's `encoding/json`, names are case-insensitive, missing fields are zero, and unknown fields are ignored.
    ///
    /// - Throws: `RecordError` if `bytes` is not a JSON object of at most 4096 bytes, or a field has an invalid value.
    public init(goJSON bytes: [UInt8]) throws(RecordError) {
        guard let node = try? JSONReader.read(bytes, maximumSize: Self.maximumSize),
            case .object(let members) = node.value
        else { throw RecordError("the options of the SRV record are not a JSON object") }
        func value(_ name: String) -> JSONNode.Value {
            members.last { $0.name.lowercased() == name.lowercased() }?.node.value ?? .null
        }
        func text(_ name: String) throws(RecordError) -> String {
            switch value(name) {
            case .string(let text): return text
            case .null: return ""
            default: throw RecordError("\(name) in the options of the SRV record is not a string")
            }
        }
        func number(_ name: String) throws(RecordError) -> UInt16 {
            switch value(name) {
            case .null: return 0
            case .number(let text):
                if let number = UInt16(text) { return number }
                fallthrough
            default: throw RecordError("\(name) in the options of the SRV record is not a number from 0 to 65535")
            }
        }
        self.init(
            service: try text("Service"),
            protocol: try text("Protocol"),
            priority: try number("Priority"),
            weight: try number("Weight"),
            port: try number("Port")
        )
    }
}

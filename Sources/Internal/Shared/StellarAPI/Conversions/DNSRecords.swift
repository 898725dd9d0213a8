public import StellarCore
import SwiftProtobuf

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
    public init(_ record: Record) {
        self.init()
        type = NameserverRecordType(record.type)
        name = record.name
        value = record.value
        ttl = record.timeToLive
        if let srv = record.options {
            (self.srv.service, self.srv.protocol) = (srv.service, srv.protocol)
            self.srv.priority = UInt32(srv.priority)
            (self.srv.weight, self.srv.port) = (UInt32(srv.weight), UInt32(srv.port))
        }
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
        if kind == .srv, message.hasSrv { options = try SRVOptions(message.srv) }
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
}
